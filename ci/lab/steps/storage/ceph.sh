# shellcheck shell=bash disable=SC2154,SC2034
# Part of ci/lab/lanes/storage: real Ceph on three workers, and a client that writes all the time. Sourced.

CEPH_LOG=/var/lib/lab-client/acknowledged

in_rook() { admin --namespace rook-ceph "$@"; }

ceph() {
  in_rook exec deployment/rook-ceph-operator -- \
    ceph "$@" --connect-timeout 20 --conf /var/lib/rook/rook-ceph/rook-ceph.config
}

# Three monitors in quorum and three OSDs, no others, and every placement group has all its copies.
ceph_whole() {
  local said
  said=$(ceph status --format json) || return 1
  jq --compact-output '.quorum_names, .monmap, .osdmap, .pgmap.pgs_by_state, (.health.checks | keys)' <<<"$said"
  jq --exit-status '(.quorum | length) == 3 and .monmap.num_mons == 3
    and ([.osdmap | .num_osds, .num_up_osds, .num_in_osds] == [3, 3, 3])
    and .pgmap.num_pgs >= 8 and ([.pgmap.pgs_by_state[].state_name] == ["active+clean"])' <<<"$said"
}

# The client is on the control plane, where nothing disturbs it or its log.
ceph_client_runs() {
  in_rook apply --filename - <<END && within 120 on "$CLUSTER-cp-1" test -s "$CEPH_LOG"
apiVersion: v1
kind: Pod
metadata: { name: client }
spec:
  nodeName: $CLUSTER-cp-1
  terminationGracePeriodSeconds: 0
  containers:
    - name: client
      image: docker.io/rook/ceph:v$ROOK
      command: [client.py, write, $CEPH_LOG]
      volumeMounts: [{ name: config, mountPath: /etc/lab }, { name: log, mountPath: ${CEPH_LOG%/*} }]
  volumes:
    - { name: config, configMap: { name: rook-ceph-mon-endpoints } }
    - { name: log, hostPath: { path: ${CEPH_LOG%/*}, type: DirectoryOrCreate } }
END
}

# ceph_writes_kept SINCE: a new client finds all that was acknowledged, and the writer goes on. Notes the longest
# time without a write since that second.
ceph_writes_kept() {
  local said gap
  said=$(in_rook exec client -- timeout 180 client.py verify "$CEPH_LOG") || { echo "$said"; return 1; }
  on "$CLUSTER-cp-1" cat "$CEPH_LOG" >"$LAB/acknowledged" || return 1
  gap=$(awk -v since="${1}000" '$2 > since && last && $2 - last > most { most = $2 - last } { last = $2 }
    END { printf "%.0f", most / 1000 }' "$LAB/acknowledged")
  note="$said, longest gap $gap s"
  [ "$(tail -1 "$LAB/acknowledged" | cut -d ' ' -f 2)" -ge $(((EPOCHSECONDS - 30) * 1000)) ]
}

ceph_types() {
  local pool machine before=()
  for pool in w-{a,b,c,d}; do ! worker "$pool" || before+=("$(identity "$pool")"); done
  change TYPE_{A,B,C,D}=2x2GiB && applied || return 1
  for machine in "${before[@]}"; do ! exists "$machine" || return 1; done
}

ceph_stopped() {
  local old
  old=$(identity w-b)
  stopped w-b && applied && still_runs w-b "$old"
}

acknowledged() { on "$CLUSTER-cp-1" wc --lines "$CEPH_LOG"; }

# As in the simulated world: with two of three workers off there are no writes, and they go on after the start.
ceph_power() {
  local pool before
  local -A old
  for pool in w-{a,b,c,d}; do ! worker "$pool" || old[$pool]=$(identity "$pool"); done
  stopped w-a && stopped w-b && before=$(acknowledged) && sleep 20 || return 1
  [ "$(acknowledged)" = "$before" ] || { echo "one copy of three takes writes"; return 1; }
  for pool in w-{c,d}; do ! worker "$pool" || stopped "$pool" || return 1; done
  applied || return 1
  for pool in "${!old[@]}"; do still_runs "$pool" "${old[$pool]}" || return 1; done
}

# pool_is POOL STATE
pool_is() { ceph pg ls-by-pool "$1" --format json | jq --exit-status --arg state "$2" '.pg_stats[0].state == $state'; }

# Earlier releases of Quorate made such a pool for a provider with one worker.
pool_with_one_replica() {
  in_rook apply --server-side --field-manager quorate --filename - <<END && within 120 pool_is replicated-b active+clean
apiVersion: ceph.rook.io/v1
kind: CephBlockPool
metadata: { name: replicated-b }
spec: { crushRoot: b, failureDomain: host, replicated: { size: 1, requireSafeReplicaSize: false } }
END
}

# A manager that starts after the loss has never heard of the pool that was only on this worker. So the disk is kept
# as long as it exists.
ceph_lost() {
  local disk
  disk=$(identity w-b)
  pool_with_one_replica && stopped w-b && virsh --quiet undefine "$(worker w-b)" \
    && in_rook delete pods --selector app=rook-ceph-mgr --force --grace-period 0 \
    && within 240 pool_is replicated-b unknown \
    && within 120 plan_says "w-b/[0-9]+: cannot be replaced: the node has the last replica of Ceph's pool replicated-b" \
    && rm -rf --one-file-system "${disk%@*}" && applied
}

ceph_provider() { change IN_C='# ' IN_D= && applied && ! worker w-c; }

# ceph_step STEP: later steps make no sense if this one fails.
ceph_step() {
  local begun=$EPOCHSECONDS code=0
  local -A what=(
    [ceph-types]="all three workers get another machine type"
    [ceph-stopped]="a worker is switched off, and apply starts it"
    [ceph-power]="all workers are switched off, and apply starts them"
    [ceph-lost]="a worker is lost with its disk, and apply replaces it"
    [ceph-provider]="provider c is left for d"
  )
  check "${what[$1]}" "${1/-/_}" || code=1
  check "Ceph has three monitors and three OSDs, and is clean" within 600 ceph_whole || code=1
  check "every acknowledged write is there" ceph_writes_kept "$begun" || code=1
  check "nothing is left to do" within 90 nothing_to_do
  return "$code"
}

ceph_created() {
  local storage
  storage="storage: { engine: rook-ceph, replicas: 3, spread: provider, manifest: $(ci/lab/images/ceph)/rook.yaml }"
  check "a cluster with Ceph at three providers" cluster_created 4 STORAGE="$storage" \
    && check "Ceph has three monitors and three OSDs, and is clean" within 600 ceph_whole \
    && check "a client writes" ceph_client_runs
}

no_loop_devices() { ! losetup --list --noheadings --output BACK-FILE | grep lab-disk; }

# ceph_steps STEP...
ceph_steps() {
  local step
  if ceph_created; then
    for step; do record_step "$step" ceph_step "$step" || break; done
  fi
  cluster_destroyed
  check "its loop devices are detached" within 30 no_loop_devices
}
