# shellcheck shell=bash disable=SC2154,SC2034
# Part of ci/lab/lanes/operators: changes of the manifest while a client writes. Sourced.

# No change may stop writes for more seconds.
readonly CHANGE_LIMIT=10
SETTINGS=${SETTINGS:-tuned}

# under_writes NAME COMMAND...: the database is healthy afterwards.
under_writes() {
  local code=0 begun
  begun=$(now_ms)
  client_begins "$1" "$ADMIN_NODE" "${RATE:-50}" 2 || { clients_end; return 1; }
  { "${@:2}" && database_recovers; } || code=1
  logs_saved "$1" "$begun"
  writes_kept "$CHANGE_LIMIT" "$1" && return "$code"
}

# No pod of the database tolerates the taint, and no worker is left without it.
step_taint() {
  check "the database is healthy" database_with "$SETTINGS" || return
  change 'TAINTS={ key: dedicated, effect: NoExecute }'
  check "a NoExecute taint on all workers: the plan says that pods are evicted" plan_says 'drain|evict'
  check "apply does not finish, the taint is taken back, and writes go on" under_writes taint taint_blocked
  change TAINTS=
  check "nothing is left to do" within 60 nothing_to_do
}

# 124 means that it still waits for room.
taint_blocked() {
  local code=0
  APPLY_SECONDS=90 applied || code=$?
  [[ $code =~ ^(1|124)$ ]] || { echo "apply ends with $code"; return 1; }
  change TAINTS=
  applied
}

step_types() {
  check "the database is healthy" database_with "$SETTINGS" || return
  change TYPE_W=2x2GiB
  check "all workers get another machine type, and apply is killed once" under_writes types workers_replaced
  check "nothing is left to do" within 60 nothing_to_do
}

step_upgrade() {
  change VERSION="v$TO" PACKAGES="preinstalled: /usr/lib/kubernetes/v$TO"
  check "Kubernetes $FROM becomes $TO" under_writes upgrade upgraded
  check "nothing is left to do" within 60 nothing_to_do
}

step_leave() {
  check "the database is healthy" database_with "$SETTINGS" || return
  check "its primary is at provider a" primary_moves_to a || return
  change IN_A='# ' IN_D=
  check "provider a is left for d" under_writes leave provider_left
  check "nothing is left to do" within 60 nothing_to_do
}

# workers_change NAME=VALUE...: like `change`, but the control plane keeps its nodes.
workers_change() {
  local kept
  # shellcheck disable=SC2016 # jq's variable
  edit_manifest . && kept=$(jq '.spec.nodePools | map(select(.name | startswith("cp-")))' "$LAB/machines.yaml") && change "$@" \
    && edit_manifest --argjson kept "$kept" '.spec.nodePools |= $kept + map(select(.name | startswith("w-")))'
}

step_back() {
  local target=$CLUSTER-w-d-1
  check "the database is healthy" database_with "$SETTINGS" || return
  workers_change IN_D=
  check "provider d gets a worker" applied || return
  check "its pods cannot reach PostgreSQL" on "$target" \
    "echo 'table inet lab_clone { chain c { type filter hook forward priority 0; tcp dport 5432 drop; }; }' | nft -f -" || return
  check "a replica cannot be cloned there, and returns to provider a as the guide says" under_writes back replica_returns "$target"
  change IN_D='# '
  check "provider d is removed again" applied
  check "nothing is left to do" within 60 nothing_to_do
}

# instance_on NODE: prints the instance that has a pod there.
instance_on() {
  admin get pods --selector cnpg.io/instanceName --field-selector "spec.nodeName=$1" \
    --output 'jsonpath={.items[0].metadata.labels.cnpg\.io/instanceName}'
}

# replica_returns NODE: the node on which its successor fails.
replica_returns() {
  local instance
  workers_change IN_A='# '
  ! APPLY_SECONDS=60 applied && within 60 instance_on "$1" && instance=$(instance_on "$1") \
    && says 'is retained on' "$QUORATE" status "$LAB/machines.yaml" --state "$STATE" \
    && says 'Retain +Released' admin get persistentvolumes || return 1
  workers_change IN_A=
  admin cordon "$1" && admin delete persistentvolumeclaims,jobs,pods --selector "cnpg.io/instanceName=$instance" \
    && applied && database_recovers && instance_on "$CLUSTER-w-a-1" && applied && ! admin get persistentvolumes | grep Retain
}

step_rejoin() {
  check "the database is healthy" database_with "$SETTINGS" || return
  check "the Node of a replica is deleted: its worker joins again, with its volume" under_writes rejoin replica_rejoins
  check "nothing is left to do" within 60 nothing_to_do
}

# The client runs on $ADMIN_NODE, which is a control plane node.
replica_rejoins() {
  local pod before
  pod=$(admin get pods --selector cnpg.io/instanceRole=replica --output 'jsonpath={.items[0].metadata.name}') \
    && before=$(claims) || return 1
  admin delete node "$(node_of "$pod")" && applied && within 60 nodes_ready "$NODES" \
    && database_recovers && diff <(echo "$before") <(claims)
}

# The claims that are not being deleted.
claims() {
  admin get persistentvolumeclaims --output json | jq --raw-output '.items[].metadata | select(.deletionTimestamp | not).uid'
}

# claim_given_up UID...: one of them is.
claim_given_up() {
  local now
  sleep 1
  now=$(claims) && printf '%s\n' "$@" | grep --invert-match --line-regexp --fixed-strings "$now"
}

# The kill comes when the database has one replica fewer.
workers_replaced() {
  local before old process code=0
  mapfile -t before < <(claims)
  old=$(machines | grep -- -w-)
  "$QUORATE" apply "$LAB/machines.yaml" --state "$STATE" --yes >>"$LAB/applies.log" 2>&1 9>&- &
  process=$!
  BACKGROUND+=("$process")
  while kill -0 "$process" && ! claim_given_up "${before[@]}"; do :; done
  kill -KILL "$process" || { echo "apply ended before it gave up a replica"; tail -30 "$LAB/applies.log"; code=1; }
  wait "$process"
  echo "apply is killed" >>"$LAB/applies.log"
  [ "$code" = 0 ] && applied && within 60 nodes_ready "$NODES" && ! machines | grep --line-regexp --fixed-strings "$old"
}

upgraded() {
  applied && within 60 nodes_ready "$NODES" \
    && diff <(echo "v$TO") <(admin get nodes --output json | jq --raw-output '.items[].status.nodeInfo.kubeletVersion' | sort --unique)
}

provider_left() { applied && within 60 nodes_ready "$NODES" && ! machines | grep -- -a-; }
