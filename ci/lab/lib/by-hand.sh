# shellcheck shell=bash disable=SC2034,SC2153,SC2154
# Creates a cluster of five nodes with ssh and kubeadm; quorate makes only their machines and the mesh. Sourced after
# ci/lab/lib/kubeadm.sh.

# everywhere COMMAND...: for each machine, all at once.
everywhere() {
  local machine pid bad=0 pids=()
  for machine in "${NODES[@]}"; do
    "$@" "$machine" &
    pids+=($!)
  done
  for pid in "${pids[@]}"; do wait "$pid" || bad=1; done
  return "$bad"
}

admin() { on "$FIRST" kubectl --kubeconfig /etc/kubernetes/admin.conf "$@"; }

all_ready() {
  local nodes
  nodes=$(admin get nodes --no-headers --output wide)
  echo "$nodes"
  [ "$(awk '$2 == "Ready"' <<<"$nodes" | wc -l)" = "${#NODES[@]}" ]
}

ready_since() { within 60 all_ready && took=$(since "$1") && note="$took s from nothing"; }

# Workers need nothing that control planes change when they join.
join_all() {
  local worker pid pids=()
  for worker in "${WORKERS[@]}"; do
    join "$worker" &
    pids+=($!)
  done
  join "$SECOND" && join "$THIRD" || return 1
  for pid in "${pids[@]}"; do wait "$pid" || return 1; done
}

write_machines() {
  MANIFEST=machines write_manifest COUNT_A=2 COUNT_B=2 COUNT_C=1 TYPE_A=2x2GiB TYPE_B=2x2GiB TYPE_C=2x2GiB \
    IMAGE="$(ci/lab/images/kubernetes-rootfs)"
}

machines_prepared() {
  check "machines from nothing" apply \
    && check "machines prepared" everywhere prepare \
    && check "a name for the API server" everywhere name_api \
    && check "pods' networks routed" everywhere route_pods
}

# Sets `took` to the seconds from nothing until all nodes are ready.
create_by_hand() {
  local begun
  write_machines
  begun=$EPOCHREALTIME
  machines_prepared \
    && check "the first control plane" init \
    && check "two more, and two workers" join_all \
    && check "five nodes are ready" ready_since "$begun"
}
