# shellcheck shell=bash disable=SC2154,SC2034
# Part of ci/lab/lanes/storage: a StatefulSet with a volume on the disk of its node. Sourced.

LOCAL_DIRECTORY=/var/lib/lab-volume
LOCAL_CLAIM=default/data-writer-0

local_writer_runs() {
  on "$1" mkdir -p "$LOCAL_DIRECTORY" && admin apply --filename - <<END || return 1
apiVersion: v1
kind: PersistentVolume
metadata: { name: on-one-node }
spec:
  capacity: { storage: 1Gi }
  accessModes: [ReadWriteOnce]
  storageClassName: local
  local: { path: $LOCAL_DIRECTORY }
  nodeAffinity:
    required:
      nodeSelectorTerms: [{ matchExpressions: [{ key: kubernetes.io/hostname, operator: In, values: [$1] }] }]
---
apiVersion: apps/v1
kind: StatefulSet
metadata: { name: writer, namespace: default }
spec:
  selector: { matchLabels: { app: writer } }
  template:
    metadata: { labels: { app: writer } }
    spec:
      terminationGracePeriodSeconds: 0
      containers:
        - name: writer
          image: docker.io/lab/names:1
          command: [sh, -c, "while date +%s >>/data/lines; do sleep 1; done"]
          volumeMounts: [{ name: data, mountPath: /data }]
  volumeClaimTemplates:
    - metadata: { name: data }
      spec: { accessModes: [ReadWriteOnce], storageClassName: local, resources: { requests: { storage: 1Gi } } }
END
  : >"$LAB/lines"
  within 120 local_lines_grew "$1" && on "$1" cat "$LOCAL_DIRECTORY/lines" >"$LAB/lines"
}

# The file on the machine begins with all lines that were seen before, and its pod still writes.
local_lines_grew() {
  on "$1" cat "$LOCAL_DIRECTORY/lines" >"$LAB/lines.now" \
    && cmp --bytes "$(wc -c <"$LAB/lines")" "$LAB/lines" "$LAB/lines.now" \
    && [ "$(tail -1 "$LAB/lines.now")" -ge $((EPOCHSECONDS - 3)) ]
}

# local_data_kept MACHINE IDENTITY
local_data_kept() {
  still_runs w-a "$2" && within 180 local_lines_grew "$1" || return 1
  cp "$LAB/lines.now" "$LAB/lines"
  note="$(wc -l <"$LAB/lines") lines"
}

# `apply` cannot do all that the manifest asks for, so its exit code is not looked at.
local_held() {
  applied
  only_machines cp-1 w-a-1 && local_data_kept "$@"
}

local_started_by_apply() { stopped w-a && applied && local_data_kept "$@"; }

local_started_by_run() {
  local service code=0
  stopped w-a || return 1
  "$QUORATE" run "$LAB/machines.yaml" --state "$STATE" --interval 5 --listen 127.0.0.1:0 9>&- &
  service=$!
  BACKGROUND+=("$service")
  within 180 still_runs w-a "$2" && local_data_kept "$@" || code=1
  kill "$service"
  wait "$service"
  unset 'BACKGROUND[-1]'
  return "$code"
}

local_given_up() {
  applied && ! exists "$1" && within 120 nodes_ready 2
}

# The checks of a cluster with a writer. Each needs the data that the one before has kept.
local_checks() {
  local machine=$CLUSTER-w-a-1 first
  first=$(identity w-a)
  check "a StatefulSet writes to a local volume" local_writer_runs "$machine" || return
  check "its worker is switched off: apply starts it" local_started_by_apply "$machine" "$first" || return
  check "it is switched off again: run starts it" local_started_by_run "$machine" "$first" || return
  change TYPE_A=2x2GiB
  check "another machine type: the plan asks for consent to move the only pod's volume" \
    plan_says w-a/1 "$LOCAL_CLAIM" 'spec\.volumes\.mayInterrupt'
  check "without consent, apply keeps the machine and creates no other, and the pod writes" local_held "$machine" "$first" || return
  change VOLUMES="volumes: { mayLose: [w-a/1] }"
  check "the manifest gives up that machine: the plan names the claim" plan_says "$LOCAL_CLAIM"
  check "apply replaces it" local_given_up "$first"
  check "nothing is left to do" within 60 nothing_to_do
}

local_steps() {
  check "a cluster with one worker" cluster_created 2 IN_B='# ' IN_C='# ' && local_checks
  cluster_destroyed
}
