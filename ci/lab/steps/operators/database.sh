# shellcheck shell=bash disable=SC2154,SC2034
# Part of ci/lab/lanes/operators: CloudNativePG, its database, and the clients. Sourced; $cnpg is what ci/lab/images/cnpg prints.

# The logs of the clients and of the operator stay here.
LOGS=$LAB/operators
CLIENTS=()
RESULTS=()

operator() { admin --namespace cnpg-system "$@"; }

# database JSONPATH
database() { admin get clusters.postgresql.cnpg.io db --output "jsonpath=$1"; }
primary() { database '{.status.currentPrimary}'; }

# node_of POD [OPTION]...
node_of() { admin get pod "$@" --output 'jsonpath={.spec.nodeName}'; }

# provider_of NODE
provider_of() { sed 's/.*-\([a-d]\)-[0-9]*$/\1/' <<<"$1"; }

# Lines of "POD PROVIDER", by name.
instances() {
  admin get pods --selector cnpg.io/podRole=instance --no-headers --output custom-columns=:metadata.name,:spec.nodeName \
    | sed 's/ .*-\([a-d]\)-[0-9]*$/ \1/'
}

# process_of APP MACHINE: the web server of this workload on this machine, as a process of the host.
process_of() {
  pgrep --full --exact "/lab-web $1" | sed 's,.*,/proc/&/cgroup,' | xargs -r grep --files-with-matches "/$2\b" \
    | tr -cd '0-9\n' | grep --max-count=1 .
}

# in_pod_on MACHINE: sets IN_POD, which runs the command that follows in the network of a pod on this machine.
in_pod_on() {
  local process
  process=$(process_of node-local "$1") || { echo "the DaemonSet has no pod on $1"; return 1; }
  IN_POD=(nsenter --net --target "$process")
}

# Replicas find their primary by name, and with Kubernetes 1.34 both pods of CoreDNS start on one node. Since 1.35,
# Quorate runs one on each node, and keeps this Deployment at zero replicas.
cluster_dns_spread() {
  ! admin get daemonset coredns --namespace kube-system || return 0
  admin patch deployment coredns --namespace kube-system --patch '{ "spec": { "replicas": 3, "template": { "spec": {
    "topologySpreadConstraints": [{ "maxSkew": 1, "topologyKey": "quorate.dev/provider", "whenUnsatisfiable": "DoNotSchedule",
      "labelSelector": { "matchLabels": { "k8s-app": "kube-dns" } }, "matchLabelKeys": ["pod-template-hash"] }] } } } }'
}

workloads_deployed() {
  # Its last object exists in a cluster that was kept.
  ! admin get validatingwebhookconfiguration cnpg-validating-webhook-configuration || return 0
  [ -n "${SMALL:-}" ] || cluster_dns_spread || return 1
  jq --raw-input --slurp '{ apiVersion: "v1", kind: "ConfigMap", metadata: { name: "provisioner" },
    data: { "provisioner.py": . } }' ci/lab/workloads/operators/provisioner.py | admin apply --filename - \
    && admin apply --filename - <ci/lab/workloads/operators/workloads.yaml \
    && admin apply --server-side --filename - <"$cnpg/others.yaml" \
    && admin rollout status daemonset --timeout=180s
}

# database_object SETTINGS: three instances at three providers. A commit waits for one replica.
database_object() {
  jq --null-input --arg image "$(cat "$cnpg/postgres")" '{
    apiVersion: "postgresql.cnpg.io/v1", kind: "Cluster", metadata: { name: "db", namespace: "default" },
    spec: {
      instances: 3, imageName: $image, storage: { storageClass: "local", size: "1Gi" },
      affinity: { podAntiAffinityType: "required", topologyKey: "quorate.dev/provider" },
      postgresql: { synchronous: { method: "any", number: 1 } },
      bootstrap: { initdb: { postInitApplicationSQL:
        ["CREATE TABLE writes (key text PRIMARY KEY)", "ALTER TABLE writes OWNER TO app"] } } } }
    | '"${DATABASE_SETTINGS[$1]}"
}

# database_with SETTINGS: a database with other settings is made anew, because instances read some only when they start.
database_with() {
  local operator_object object sum
  cp "$LAB/machines.yaml" "$LAB/machines.before" && change "ELECTION=${ELECTION[$1]}" || return 1
  cmp --silent "$LAB/machines.yaml" "$LAB/machines.before" || applied || return 1
  operator_object=$(jq "${OPERATOR_SETTINGS[$1]}" "$cnpg/operator.json") && object=$(database_object "$1") || return 1
  admin apply --filename - <<<"$operator_object" && within 240 operator rollout status deployment --timeout=50s || return 1
  sum=$(sha256sum <<<"$object" | cut -c 1-12)
  if [ "$(database '{.metadata.labels.settings}')" != "$sum" ]; then
    admin delete clusters.postgresql.cnpg.io db --ignore-not-found \
      && admin delete pods --selector cnpg.io/cluster=db --grace-period=1 && within 120 no_volumes || return 1
    object=$(jq ".metadata.labels.settings = \"$sum\"" <<<"$object")
    within 90 database_created "$object" || return 1
  fi
  database_recovers
}

database_created() { admin create --filename - <<<"$1"; }
no_volumes() { local volumes && volumes=$(admin get persistentvolumes --output name) && [ -z "$volumes" ]; }

# Three instances are ready, and PostgreSQL itself says that two of them stream from the primary.
database_healthy() {
  local state
  # Each question starts kubectl, which takes processor time from the database.
  sleep 2
  state=$(database '{.status.currentPrimary} {.status.targetPrimary} {.status.readyInstances} {.status.phase}')
  echo "$state"
  [ "${state#* }" = "${state%% *} 3 Cluster in healthy state" ] \
    && [ "$(admin exec "${state%% *}" --container postgres -- psql --no-align --tuples-only --command \
      "SELECT count(*) FROM pg_stat_replication WHERE state = 'streaming' AND sync_state = 'quorum'")" = 2 ]
}

database_recovers() { within 480 database_healthy || { admin get pods,pvc --all-namespaces --output wide; return 1; }; }

# primary_moves_to PROVIDER: a switchover.
primary_moves_to() {
  local pod
  pod=$(instances | awk -v provider="$1" '$2 == provider { print $1 }')
  [ "$pod" != "$(primary)" ] || return 0
  admin patch clusters.postgresql.cnpg.io db --subresource status --type merge --patch "{ \"status\": {
    \"targetPrimary\": \"$pod\", \"targetPrimaryTimestamp\": \"$(date --utc +%FT%T.%6NZ)\",
    \"phase\": \"Switchover in progress\" } }" && database_recovers && [ "$pod" = "$(primary)" ]
}

# client_begins LOG MACHINE RATE PATIENCE: it has written when this returns.
client_begins() {
  ADDRESS=$(admin get service db-rw --output 'jsonpath={.spec.clusterIP}') && in_pod_on "$2" || return 1
  PGPASSWORD=$(admin get secret db-app --output 'jsonpath={.data.password}' | base64 --decode)
  export PGPASSWORD
  "${IN_POD[@]}" nice -n -5 /usr/bin/python3 ci/lab/workloads/operators/writes.py write "$ADDRESS" "$3" "$4" >"$LOGS/$1.log" 9>&- &
  CLIENTS+=($!) BACKGROUND+=($!)
  within 30 written_since "$1" 0 || { tail "$LOGS/$1.log"; return 1; }
}

# written_since LOG MILLISECONDS: a write that began later was acknowledged.
written_since() { awk -v since="$2" '$3 == "ok" && $1 > since { found = 1 } END { exit !found }' "$LOGS/$1.log"; }

clients_end() {
  [ "${#CLIENTS[@]}" = 0 ] || { kill "${CLIENTS[@]}"; wait "${CLIENTS[@]}"; }
  CLIENTS=() BACKGROUND=()
}

# writes_kept SECONDS LOG...: the first client never paused for longer, and the database has what any was promised.
writes_kept() {
  local limit=$1 name=$2 pause rows code=0 logs=("${@:2}")
  clients_end
  logs=("${logs[@]/#/$LOGS/}") logs=("${logs[@]/%/.log}")
  pause=$(/usr/bin/python3 ci/lab/workloads/operators/writes.py pause "${logs[0]}") && in_pod_on "$ADMIN_NODE" || return 1
  rows=$("${IN_POD[@]}" /usr/bin/python3 ci/lab/workloads/operators/writes.py verify "$ADDRESS" "${logs[@]}") || code=1
  note="longest pause $pause s (limit $limit s), $(awk '$3 == "ok" { count++ } NR == 1 { from = $1 }
    END { printf "%.0f", 1000 * count / ($2 - from) }' "${logs[0]}") writes a second, $rows"
  RESULTS+=("$(printf '%-28s %s' "$name" "$note")")
  awk '$3 == "failed" { $1 = $2 = ""; print }' "${logs[0]}" | sort | uniq --count | sort --numeric-sort --reverse | head -5
  awk -v pause="$pause" -v limit="$limit" 'BEGIN { exit pause > limit }' && return "$code"
}

# logs_saved NAME SINCE: what the operator and the instances have logged since this time, in milliseconds.
logs_saved() {
  local options=(--prefix --tail=-1 --ignore-errors "--since-time=$(date --utc --date "@$(($2 / 1000))" +%FT%TZ)")
  {
    operator logs --selector app.kubernetes.io/name=cloudnative-pg "${options[@]}"
    admin logs --selector cnpg.io/podRole=instance --container postgres "${options[@]}"
  } >"$LOGS/$1.pods" 2>&1
}
