# shellcheck shell=bash disable=SC2154,SC2034
# Part of ci/lab/lanes/volumes: the successor of a replica never becomes ready, and the pod gets its old volume back. Sourced.

# One member has a worker of its own, so no other volume moves. Its successor fits only on the second node.
RETIREMENT_FROM=$CLUSTER-w-old-1 RETIREMENT_TO=$CLUSTER-w-b-1

retirement_deployed() {
  local code
  pool_add w-old c && applied && within 120 nodes_ready 5 && admin cordon "$RETIREMENT_TO" || return
  admin apply --filename - <"$SOURCES/retirement.yaml" && workloads_ready
  code=$?
  admin uncordon "$RETIREMENT_TO" && return "$code"
}

# retirement_pod FIELD-SELECTOR
retirement_pod() { admin get pods --selector app=member --field-selector "$1" --output 'jsonpath={.items[0].metadata.name}'; }

# retirement_write KEY
retirement_write() { within 30 admin exec "$(retirement_pod "spec.nodeName=$CLUSTER-w-c-1")" -- etcdctl put "$1" written; }

# retirement_has_writes POD: reads the member's own copy.
retirement_has_writes() {
  [ "$(admin exec "$1" -- etcdctl get --prefix '' --consistency=s --keys-only | xargs)" = "before during" ]
}

# retirement_volumes_are POLICIES: the phases and reclaim policies of the members' volumes, with their counts.
retirement_volumes_are() {
  says "^$1\$" echo "$(admin get persistentvolumes --output json | jq --raw-output '.items[]
    | select(.spec.claimRef.name // "" | startswith("data-member-")) | "\(.status.phase)/\(.spec.persistentVolumeReclaimPolicy)"' \
    | sort | uniq --count | xargs)"
}

# retirement_old_copy_stays DIRECTORY
retirement_old_copy_stays() { retirement_volumes_are "3 Bound/Delete 1 Released/Retain" && [ -s "$1/etcd/member/snap/db" ]; }

# retirement_returned POD DIRECTORY
retirement_returned() {
  pool_add w-old c && APPLY_SECONDS=180 applied && workloads_ready && [ "$(volume_dir "data-$1")" = "$2" ]
}

retirement_removed() {
  admin delete statefulset,service,persistentvolumeclaim --selector app=member && within 60 retirement_volumes_are "" \
    && pool_remove w-old && applied
}

step_retirement() {
  local WORKLOADS=(member) CLAIMS=(data-member-{0,1,2}) pod directory cause
  check "etcd as a StatefulSet with the annotation for replicas" retirement_deployed || return
  pod=$(retirement_pod "spec.nodeName=$RETIREMENT_FROM") directory=$(volume_dir "data-$pod")
  cause="the pod $pod (is in CrashLoopBackOff|has crashed)"
  check "it accepts a write" retirement_write before || return
  pool_remove w-old && apply_start
  check "apply removes a member, and says that its successor crashes" apply_says 120 "$cause" || return
  apply_stop KILL
  check "status names the cause and the retained volume" \
    within 30 says "$cause.*is retained on" "$QUORATE" status "$LAB/machines.yaml" --state "$STATE"
  check "the old volume stays" retirement_old_copy_stays "$directory" || return
  check "the other members accept a write" retirement_write during
  check "with the machine back in the manifest, the member is ready on its old volume" retirement_returned "$pod" "$directory" || return
  check "the member has both writes" within 20 retirement_has_writes "$pod"
  check "the successor's volume is deleted, and the reclaim policy is restored" within 30 retirement_volumes_are "3 Bound/Delete"
  check "the StatefulSet and its machine can be removed" retirement_removed
}
