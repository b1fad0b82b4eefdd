# shellcheck shell=bash disable=SC2154,SC2034
# Part of ci/lab/lanes/storage: Longhorn's objects in a real API server, which has Longhorn's own definitions. Sourced.
#
# No program of Longhorn runs, and there are no data: these functions write what its manager would write.

LONG_AGO=2020-01-01T00:00:00Z
APPLYING=

in_longhorn() { admin --namespace longhorn-system "$@"; }

longhorn_defined() {
  awk 'BEGIN { RS = "\n---\n" } /(^|\n)kind: (Namespace|CustomResourceDefinition)\n/ { print $0 "\n---" }' \
    "$(release_file longhorn "$LONGHORN" longhorn.yaml)" | admin apply --server-side --filename - \
    && admin wait --for=condition=Established customresourcedefinitions --all
}

# longhorn_object KIND NAME SPEC STATUS: the server refuses fields and values that the definition does not have.
longhorn_object() {
  local head=("apiVersion: longhorn.io/v1beta2" "kind: $1" "metadata: { name: $2 }")
  local apply=(apply --server-side --validate=strict --filename -)
  printf '%s\n' "${head[@]}" "spec: { $3 }" | in_longhorn "${apply[@]}" \
    && printf '%s\n' "${head[@]}" "status: { $4 }" | in_longhorn "${apply[@]}" --subresource status
}

# longhorn_node POOL [READY]
longhorn_node() {
  local conditions="conditions: [{ type: Ready, status: '${2:-True}' }, { type: Schedulable, status: 'True' }]"
  longhorn_object Node "$CLUSTER-$1-1" \
    "name: $CLUSTER-$1-1, allowScheduling: true, disks: { first: { path: /var/lib/longhorn, allowScheduling: true } }" \
    "$conditions, diskStatus: { first: { diskUUID: disk-$1, $conditions } }"
}

# longhorn_replica VOLUME POOL [HEALTHY_AT]
longhorn_replica() {
  longhorn_object Replica "$1-$2" \
    "volumeName: $1, nodeID: $CLUSTER-$2-1, diskID: disk-$2, active: true, healthyAt: '${3:-}'" "currentState: running"
}

# longhorn_engine VOLUME MODES: all volumes are attached to the worker at a.
longhorn_engine() {
  longhorn_object Engine "$1-e" "volumeName: $1, nodeID: $CLUSTER-w-a-1, active: true" \
    "currentState: running, replicaModeMap: { $2 }"
}

# longhorn_volume NAME POOL...: with a good replica on the worker of each pool, and a claim of the same name.
longhorn_volume() {
  local pool modes=
  for pool in "${@:2}"; do
    longhorn_replica "$1" "$pool" "$LONG_AGO" || return 1
    modes+="$1-$pool: RW, "
  done
  longhorn_engine "$1" "$modes" \
    && longhorn_object Volume "$1" "numberOfReplicas: $(($# - 1)), size: '1073741824'" \
      "state: attached, robustness: healthy, actualSize: 1000000" && admin apply --filename - <<END
apiVersion: v1
kind: PersistentVolume
metadata: { name: $1 }
spec:
  capacity: { storage: 1Gi }
  accessModes: [ReadWriteOnce]
  csi: { driver: driver.longhorn.io, volumeHandle: $1 }
---
apiVersion: v1
kind: PersistentVolumeClaim
metadata: { name: $1, namespace: default }
spec: { volumeName: $1, accessModes: [ReadWriteOnce], resources: { requests: { storage: 1Gi } } }
END
}

longhorn_filled() {
  longhorn_node w-a && longhorn_node w-b && longhorn_node w-c \
    && longhorn_volume single w-b && longhorn_volume double w-a w-c
}

longhorn_evicts() {
  in_longhorn get "nodes.longhorn.io/$CLUSTER-$1-1" --output json \
    | jq --exit-status '.spec | ., .allowScheduling == false and .evictionRequested'
}

# Starts an `apply` that goes on during the next checks.
longhorn_eviction_requested() {
  change IN_B='# ' || return 1
  "$QUORATE" apply "$LAB/machines.yaml" --state "$STATE" --yes >>"$LAB/applies.log" 2>&1 9>&- &
  APPLYING=$!
  BACKGROUND+=("$APPLYING")
  within 120 longhorn_evicts w-b || { tail -30 "$LAB/applies.log"; return 1; }
}

longhorn_rebuild_awaited() {
  longhorn_replica single w-a && longhorn_engine single "single-w-b: RW, single-w-a: WO" || return 1
  sleep 45
  still_runs w-b "$1" && kill -0 "$APPLYING"
}

longhorn_apply_ended() { ! kill -0 "$APPLYING"; }

longhorn_rebuilt() {
  longhorn_replica single w-a "$LONG_AGO" && longhorn_engine single "single-w-a: RW" \
    && in_longhorn delete replicas.longhorn.io/single-w-b || return 1
  if ! { within 300 longhorn_apply_ended && wait "$APPLYING"; }; then
    tail -30 "$LAB/applies.log"
    return 1
  fi
  ! worker w-b && longhorn_has "node/$CLUSTER-w-"{a,c}-1 replica/{double-w-a,double-w-c,single-w-a}
}

# longhorn_has KIND/NAME...: exactly these nodes and replicas.
longhorn_has() {
  diff <(printf '%s\n' "$@") \
    <(in_longhorn get nodes.longhorn.io,replicas.longhorn.io --output name | sed 's/\.longhorn\.io//')
}

longhorn_lost() {
  stopped w-c && virsh --quiet undefine "$(worker w-c)" && longhorn_node w-c False \
    && longhorn_engine double "double-w-a: RW, double-w-c: ERR" && applied && within 120 nodes_ready 3 \
    && longhorn_has "node/$CLUSTER-w-a-1" replica/{double,single}-w-a
}

longhorn_checks() {
  local first
  first=$(identity w-b)
  check "Longhorn's definitions" longhorn_defined \
    && check "the server accepts nodes, volumes, replicas and engines" longhorn_filled \
    && check "the worker with a volume's only replica is removed: apply asks for its eviction" \
      longhorn_eviction_requested \
    && check "it stays while the new replica is rebuilt" longhorn_rebuild_awaited "$first" \
    && check "then it is deleted, with Longhorn's node" longhorn_rebuilt \
    && check "a worker with one of two replicas is lost: apply deletes the replica and the node" longhorn_lost
}

longhorn_steps() {
  check "a cluster with three workers" cluster_created 4 && longhorn_checks
  if [ -n "$APPLYING" ]; then
    kill "$APPLYING" 2>/dev/null
    wait "$APPLYING" 2>/dev/null
    unset 'BACKGROUND[-1]'
  fi
  cluster_destroyed
}
