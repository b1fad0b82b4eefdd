# shellcheck shell=bash disable=SC2154,SC2034
# Part of ci/lab/lanes/volumes: one `apply` leaves a provider while clients write. Sourced.

# Two election timeouts of the application's etcd, and a few attempts of its client.
readonly QUORUM_PAUSE_MS=8000

# Sets RSYNC_MS to the time in which an rsync daemon sends the large volume to another provider over the mesh.
plain_rsync() {
  local node path address machine began code target=$CLUSTER-w-c-1
  read -r node path < <(volume_place files-data) && read -r address _ < <(mesh_interface "$node") || return
  # Quorate has to install rsync on the new machine by itself.
  for machine in "$node" "$target"; do on "$machine" 'apt-get -qq update && apt-get -qq install rsync' || return; done
  printf '%s\n' 'reverse lookup = no' '[volume]' "path = $path" 'uid = 0' 'gid = 0' 'numeric ids = yes' \
    | on "$node" 'cat >/run/plain-rsync.conf' || return
  on "$node" systemd-run --collect --unit plain-rsync rsync --daemon --no-detach --config /run/plain-rsync.conf \
    --address "$address" --port 8730 && within 10 on "$target" rsync "rsync://$address:8730/" && sync && began=$(now_ms) \
    && on "$target" rsync -aHAXS --numeric-ids "rsync://$address:8730/volume/" /opt/plain-rsync/ \
    && RSYNC_MS=$(($(now_ms) - began)) && note=$(in_seconds "$RSYNC_MS")
  code=$?
  on "$node" systemctl stop plain-rsync
  on "$target" rm -rf /opt/plain-rsync
  return "$code"
}

copy_is_fast() {
  local copying
  cat "$LOGS/phases"
  copying=$(phase_ms files-data copying) || return
  note="$(in_seconds "$copying"), which is $((100 * copying / RSYNC_MS))% of plain rsync"
  ((10 * copying <= 13 * RSYNC_MS))
}

quorum_kept() {
  local pause
  pause=$(pause_ms kv) && note="longest pause $(in_seconds "$pause")" && ((pause <= QUORUM_PAUSE_MS))
}

# The margin allows for the periods of the scheduler, the kubelet and the probes.
pause_ignores_bytes() {
  local large small postgres
  large=$(pause_ms files) && small=$(pause_ms small) && postgres=$(pause_ms postgres) || return
  note="$(in_seconds "$large") for $MEGABYTES MB, $(in_seconds "$small") for 1 MB in as many files"
  note+=", $(in_seconds "$postgres") for PostgreSQL"
  cat "$LOGS/phases"
  ((large <= small + 5000))
}

# Changes the manifest, unless an earlier run on a kept cluster has done so and has not finished the move.
leave_requested() {
  consent postgres files small || return
  if [ "$(volume_node files-data)" = "$CLUSTER-w-$(home)-1" ] && ! worker "w-$(away)" >/dev/null; then provider_swap; fi
}

provider_left() { only_machines cp-1 w-{b,c,"$(home)"}-1 && nodes_ready 4 && pods_ready && no_moves && nothing_to_do; }

data_checks() {
  check "all workloads still accept writes" load_stop
  check "no acknowledged write is lost" writes_kept
  check "etcd has kept its quorum" quorum_kept
  check "no pod has started with an empty or partial volume" starts_complete
  check "contents, owners, modes, times, links, ACLs and extended attributes are unchanged" trees_intact
  check "the sparse file still has its hole" holes_kept
  check "the claims are bound, and have kept their UIDs" claims_kept
}

helm_upgraded() { postgres_release upgrade --wait --timeout 120s && workloads_ready && claims_kept && within 20 writes_kept; }

step_leave() {
  check "clients write, and a loop reapplies the claims" load_start || return
  check "plain rsync copies $MEGABYTES MB in $FILES files" plain_rsync || return
  leave_requested
  check "one apply leaves the provider $(away)" applied || return
  check "its machine is deleted, and nothing is left to do" within 30 provider_left
  data_checks
  check "the copy takes at most 1.3 times as long as plain rsync" copy_is_fast
  check "the pause does not grow with the bytes" pause_ignores_bytes
  check "helm upgrade works" helm_upgraded
}
