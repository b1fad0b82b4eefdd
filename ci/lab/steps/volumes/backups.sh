# shellcheck shell=bash disable=SC2154,SC2034
# Part of ci/lab/lanes/volumes: scheduled backups, restores, a lost machine, and the loss of all machines. Sourced.

export BACKUP_KEY=$AWS_ACCESS_KEY_ID:$AWS_SECRET_ACCESS_KEY BACKUP_PASSWORD=the-password-of-the-lab

# backups_command SUBCOMMAND [ARGUMENT]...
backups_command() { "$QUORATE" volume "$1" "$LAB/machines.yaml" --state "$STATE" "${@:2}" 2>&1 | tee --append "$LOGS/backups.log"; }
backups_status() { "$QUORATE" status "$LAB/machines.yaml" --state "$STATE" --full "$@" | tr --squeeze-repeats '\n ' ' '; true; }
backups_recover() { "$QUORATE" recover "$LAB/machines.yaml" --state "$STATE" --yes 2>&1 | tee --append "$LOGS/backups.log"; }

# backups_refused PATTERN COMMAND...
backups_refused() {
  local output
  ! output=$("${@:2}") && says "$1" echo "$output"
}

# The commands are those of the guide. They also link the files by which the lab recognizes a complete volume, because a
# copy by BusyBox would lose their extended attributes.
backups_enabled() {
  local patch
  patch=$(jq --null-input '{spec: {template: {metadata: {annotations: {
    "quorate.dev/backup-before": "rm -rf /data/backup && pg_basebackup --checkpoint fast --pgdata /data/backup/postgres && cp -al /data/tree /data/inventory /data/backup && chmod 777 /data/backup",
    "quorate.dev/backup-directory": "backup", "quorate.dev/backup-after": "[\"rm\", \"-rf\", \"/data/backup\"]"}}}}}')
  store_start && admin patch deployment postgres --patch "$patch" && admin rollout status deployment postgres && workloads_ready || return
  edit_manifest --arg to "s3://backups/lab?endpoint=$AWS_ENDPOINT_URL" \
    '.spec.volumeBackups = { $to, credentials: { env: "BACKUP_KEY" }, password: { env: "BACKUP_PASSWORD" }, every: "24h" }' && applied
}

# Asks only the API server, so no command of Quorate can have made these backups.
backups_reported() {
  sleep 5
  admin get nodes --output json | jq --compact-output '[.items[].metadata.annotations["quorate.dev/volume-backups"] // "{}" | fromjson] | add' \
    | tee /dev/stderr | jq --exit-status --argjson claims "${#CLAIMS[@]}" 'length > $claims and all(.[]; .time and .error == null)'
}

backups_all_protected() {
  backups_status --json | jq --exit-status '.observation.cluster.Ok.data.backups | debug
    | .scheduled != [] and .unprotected == {} and .failures == {} and .lacks_etcd == false'
}

# backups_has_tree CLAIM DIRECTORY
backups_has_tree() { grep "^$1 $(tree_sum "$2") " "$LOGS/trees"; }

backups_restored_beside() {
  local directory
  backups_command restore default/data-kv-0 && within 40 volume_place data-kv-0-restored && directory=$(volume_dir data-kv-0-restored) \
    && backups_has_tree data-kv-0 "$directory" && backups_refused 'already exists' backups_command restore default/data-kv-0 \
    && admin delete persistentvolumeclaim data-kv-0-restored && within 90 test ! -e "$directory"
}

backups_restored_by_restic() {
  ci/packages restic && rm -rf "$LOGS/restic" || return
  RESTIC_PASSWORD=$(printf 'volumes:%s' "$BACKUP_PASSWORD" | sha256sum | cut -d ' ' -f 1) restic --no-cache \
    --repo "s3:$AWS_ENDPOINT_URL/backups/lab/$CLUSTER/volumes/default/data-kv-0" restore latest --tag complete --verify --target "$LOGS/restic" \
    && backups_has_tree data-kv-0 "$LOGS"/restic/* && rm -r "$LOGS/restic"
}

# Sets BACKUP_BEGAN. A restore must have all writes before that time, and not the row that follows the backup.
backups_made_under_load() {
  load_start && BACKUP_BEGAN=$(now_ms) && backups_command backup && load_stop && sql "INSERT INTO writes VALUES ('after $BACKUP_BEGAN')"
}

# The restored directory of PostgreSQL belongs to its user, who has created it.
backups_data_is_back() {
  sed --in-place '/^postgres-data /s/ 0:0$/ 26:26/' "$LOGS/trees"
  workloads_ready && trees_intact && claims_kept && starts_complete \
    && [ "$(sql "SELECT count(*) FROM writes WHERE key = 'after $BACKUP_BEGAN'")" = 0 ] && writes_kept "$BACKUP_BEGAN" && writes_forget
}

step_backups() {
  if ! grep --quiet volumeBackups "$LAB/machines.yaml"; then
    check "status names the claims without a backup" says 'No replica and no recent backup: .*default/postgres-data' backups_status
  fi
  check "one field enables backups" backups_enabled || return
  check "the nodes back up all volumes and etcd by themselves" within 420 backups_reported || return
  check "status finds no unprotected claim" backups_all_protected
  check "the backups of a claim are listed" says '^[0-9a-f]{8}  20' backups_command backups default/postgres-data
  check "a claim is restored beside its data" backups_restored_beside
  check "restic alone restores it too" backups_restored_by_restic
  check "a claim in use is not restored in place" backups_refused 'is using it' backups_command restore default/postgres-data --in-place --yes
  check "nothing is left to do" nothing_to_do
}

# An etcd member must not return with less data than it has acknowledged, so the clients stop before this backup.
backups_machine_lost() {
  local claim node
  load_start && load_stop && BACKUP_BEGAN=$(now_ms) && backups_command backup \
    && sql "INSERT INTO writes VALUES ('after $BACKUP_BEGAN')" && node=$(volume_node postgres-data) || return
  LOST_CLAIMS=()
  for claim in $(printf '%s\n' "${CLAIMS[@]}" | sort); do [ "$(volume_node "$claim")" != "$node" ] || LOST_CLAIMS+=("default/$claim"); done
  machine_deleted "$node" && within 120 says "quorate volume restore MANIFEST ${LOST_CLAIMS[*]} --in-place" backups_status
}

step_lost() {
  check "backups are enabled" backups_enabled || return
  check "status names the claims of a deleted machine, with the command that restores them" backups_machine_lost || return
  check "apply replaces the machine" applied || return
  check "that command restores the claims" backups_command restore "${LOST_CLAIMS[@]}" --in-place --yes || return
  check "the applications have the checksums and rows of the backup" backups_data_is_back
}

backups_everything_lost() {
  local machine
  close_ssh
  for machine in $(machines); do machine_deleted "$machine" || return; done
  rm -rf "$STATE"
  provider_swap
}

backups_wrong_password() { BACKUP_PASSWORD=not-the-password-of-the-lab backups_refused 'wrong password' backups_recover && [ -z "$(machines)" ]; }

# The kubelet of the first node runs while etcd is restored, and would create this directory.
backups_host_path_create() {
  admin apply --filename - <<END || return
apiVersion: v1
kind: PersistentVolume
metadata: { name: pinned }
spec:
  accessModes: [ReadWriteOnce]
  capacity: { storage: 100Gi }
  storageClassName: local-path
  claimRef: { namespace: default, name: pinned-data }
  hostPath: { path: /opt/pinned, type: DirectoryOrCreate }
  nodeAffinity:
    required: { nodeSelectorTerms: [{ matchExpressions: [{ key: kubernetes.io/hostname, operator: In, values: [$ADMIN_NODE] }] }] }
END
  file_server pinned --set nodes.operator=NotIn --set "nodes.values={none}" \
    && admin patch deployment pinned --patch '{"spec": {"template": {"spec": {"tolerations": [{"operator": "Exists"}]}}}}'
}

# backups_of_host_path COMMAND...
backups_of_host_path() {
  local WORKLOADS=(pinned) CLAIMS=(pinned-data)
  "$@" && starts_complete
}

step_recovery() {
  check "backups are enabled" backups_enabled || return
  check "a pod has a hostPath volume on the control plane node" backups_of_host_path first_start backups_host_path_create || return
  check "a backup while clients write" backups_made_under_load || return
  check "all machines and the state are deleted, and the manifest has another provider" backups_everything_lost || return
  check "with a wrong password, recover creates no machine" backups_wrong_password
  check "one recover restores the cluster and its volumes" backups_recover || return
  check "the applications have the checksums and rows of the last backup" backups_data_is_back || return
  check "the pod on the control plane node has started only with its data" backups_of_host_path workloads_ready
  check "the recovered cluster makes backups" backups_command backup
  check "nothing is left to do" nothing_to_do
}
