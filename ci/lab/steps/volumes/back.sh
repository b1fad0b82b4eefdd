# shellcheck shell=bash disable=SC2154,SC2034
# Part of ci/lab/lanes/volumes: a pod does not become ready after its move, and returns with what it wrote meanwhile. Sourced.

# The pod has a worker of its own, so no other volume moves.
BACK_FROM=$CLUSTER-w-back-1 BACK_TO=$CLUSTER-w-b-1

back_deployed() {
  local code
  pool_add w-back c && applied && within 120 nodes_ready 5 && admin cordon "$BACK_TO" || return
  first_start file_server stuck --set 'nodes.key=quorate.dev/pool,nodes.values={w-back,w-b},publishNotReadyAddresses=true' \
    --set "command=exec python3 /scripts/files.py $BACK_FROM"
  code=$?
  admin uncordon "$BACK_TO" && return "$code"
}

back_written_elsewhere() {
  awk -v node="$BACK_TO" -v since="$LOAD_BEGAN" '$1 > since && $3 == node { count++ } END { exit count < 10 }' "$LOGS/stuck.writes"
}

back_cause_reported() { apply_says 120 "to $CLUSTER/w-b/1: the pod stuck.*[Rr]eadiness.*previous copy stays"; }

# back_old_copy_stays IDENTITY DIRECTORY CHECKSUM
back_old_copy_stays() { still_runs w-back "$1" && [ "$(tree_sum "$2")" = "$3" ]; }

# back_returned IDENTITY CHECKSUM
back_returned() {
  pool_add w-back c && applied && workloads_ready && still_runs w-back "$1" && nodes_ready 5 && no_moves \
    && [ "$(volume_node stuck-data)" = "$BACK_FROM" ] && [ "$(tree_sum "$(volume_dir stuck-data)")" = "$2" ] && load_stop
}

back_removed() {
  local volume
  volume=$(admin get persistentvolumeclaim stuck-data --output 'jsonpath={.spec.volumeName}') \
    && admin delete deployment,service,persistentvolumeclaim --selector app=stuck && rm "$LOGS/stuck.writes" \
    && admin wait --for=delete --timeout=55s "persistentvolume/$volume" && consent && pool_remove w-back && applied
}

step_back() {
  local WORKLOADS=(stuck) CLAIMS=(stuck-data) machine directory sum
  check "a pod that can be ready only on its first node" back_deployed || return
  machine=$(identity w-back) directory=$(volume_dir stuck-data) sum=$(tree_sum "$directory")
  check "a client writes, and a loop reapplies the claim" load_start || return
  consent stuck && pool_remove w-back && apply_start
  check "apply moves the volume, and the pod accepts writes on another node" within 120 back_written_elsewhere || return
  check "apply says why the pod is not ready" back_cause_reported
  apply_stop KILL
  check "the old machine and its copy stay" back_old_copy_stays "$machine" "$directory" "$sum" || return
  check "with the machine back in the manifest, apply returns the pod" back_returned "$machine" "$sum" || return
  check "the pod has the writes of both nodes" writes_kept
  check "no pod has started with an empty or partial volume" starts_complete
  check "deleting the claim deletes the moved volume, and its machine can be removed" back_removed
}
