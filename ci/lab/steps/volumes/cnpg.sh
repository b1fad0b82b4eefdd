# shellcheck shell=bash disable=SC2154,SC2034
# Part of ci/lab/lanes/volumes: the guide's commands back up a database of CloudNativePG, and restore it. Sourced.

# Only this node gets the images, so that the other steps do not need them.
CNPG_NODE=$CLUSTER-w-b-1 CNPG_GUIDE=docs/guides/backups.md

cnpg_built() { cnpg=$(ci/lab/images/cnpg) && barman=$(ci/lab/images/barman); }

cnpg_other_workers() { admin "$1" "$CLUSTER"-w-{c,"$(home)"}-1; }

cnpg_installed() {
  local file
  for file in "$cnpg"/images/cloudnative-pg_*.tar "$barman"/images/*.tar; do
    on "$CNPG_NODE" ctr --namespace k8s.io images import - <"$file" || return
  done
  cnpg_other_workers cordon && admin apply --server-side --filename - <"$cnpg/others.yaml" \
    && admin apply --filename - <"$cnpg/operator.json" && within 120 cnpg_admits
}

cnpg_admits() {
  sleep 2
  admin create --dry-run=server --filename - <<END
apiVersion: postgresql.cnpg.io/v1
kind: Cluster
metadata: { name: probe }
spec: { instances: 1, storage: { size: 1Gi } }
END
}

# cnpg_guide TEXT: runs the guide's block of commands that contains the text, with the lab's image. Barman refuses a path that
# another database has used, so each run has its own.
cnpg_guide() {
  local commands
  commands=$(PAGE=$CNPG_GUIDE block "$1" | sed "s|imageName: .*|imageName: $(cat "$barman/postgres")|; s|destinationPath: .*|&-$$|") \
    && cluster_enter && "${IN_CLUSTER[@]}" "PATH=${KUBECTL%/*}:$PATH" timeout 150 sh -euc "$commands" && return
  admin logs --selector cnpg.io/cluster --tail 15
  admin get pods,clusters.postgresql.cnpg.io,backups.postgresql.cnpg.io
  return 1
}

# cnpg_sql DATABASE STATEMENT
cnpg_sql() { admin exec "$1-1" --container postgres -- psql --no-align --tuples-only --command "$2" app; }

cnpg_rows() { cnpg_sql "$1" "SELECT count(*), md5(string_agg(value, '' ORDER BY id)) FROM written"; }

cnpg_rows_archived() {
  local segment
  cnpg_sql db 'CREATE TABLE written AS SELECT id, random()::text AS value FROM generate_series(1, 10000) id' \
    && CNPG_ROWS=$(cnpg_rows db) && segment=$(cnpg_sql db 'SELECT pg_walfile_name(pg_switch_wal())') \
    && within 60 says '^t$' cnpg_sql db "SELECT last_archived_wal >= '$segment' FROM pg_stat_archiver"
}

cnpg_rows_restored() { [ "$(cnpg_rows db-restored)" = "$CNPG_ROWS" ] && note="${CNPG_ROWS%|*} rows"; }

cnpg_no_volumes() { local volumes && volumes=$(admin get persistentvolumes) && ! grep default/db- <<<"$volumes"; }

cnpg_databases_deleted() {
  admin delete scheduledbackups.postgresql.cnpg.io,backups.postgresql.cnpg.io,clusters.postgresql.cnpg.io --all \
    && admin delete pods --selector cnpg.io/cluster --grace-period=1 --ignore-not-found && within 90 cnpg_no_volumes
}

cnpg_removed() {
  cnpg_other_workers uncordon && cnpg_databases_deleted && admin delete secret bucket --ignore-not-found \
    && admin delete --wait=false --filename - <"$cnpg/others.yaml"
}

step_cnpg() {
  check "an object store" store_start && check "CloudNativePG's operator runs" cnpg_installed \
    && check "the guide's commands create a database and its first backup" cnpg_guide 'kind: ScheduledBackup' \
    && check "rows that are written after the backup reach the archive" cnpg_rows_archived \
    && check "the database and its volume are deleted" cnpg_databases_deleted \
    && check "the guide's commands restore it from the bucket" cnpg_guide 'externalClusters:' \
    && check "the restored database has the same rows" cnpg_rows_restored
  check "CloudNativePG is removed" cnpg_removed
}
