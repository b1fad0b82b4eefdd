# shellcheck shell=bash disable=SC2154,SC2034
# Part of ci/lab/lanes/storage: with `failover.volumes` an attached volume moves only with proof. Sourced.

# The container of the pod, as the host sees it.
MOVED_WRITER="sh -c while sleep 1; do echo $CLUSTER >/data/moved; done"

moved_writer_deployed() {
  local pool root
  for pool in w-b w-c; do
    root=$(identity "$pool")
    ci/lab/workloads/csi.py "${root%@*}" "$pool" 9>&- &
    BACKGROUND+=($!)
  done
  admin apply --filename - <<END && within 120 moved_writer_on w-
apiVersion: v1
kind: List
items: [
  { apiVersion: v1, kind: PersistentVolume, metadata: { name: attached }, spec: { capacity: { storage: 1Gi },
    accessModes: [ReadWriteOnce], storageClassName: lab, csi: { driver: lab.test, volumeHandle: one } } },
  { apiVersion: apps/v1, kind: StatefulSet, metadata: { name: writer, namespace: default }, spec: {
    selector: { matchLabels: { app: writer } },
    template: { metadata: { labels: { app: writer } }, spec: { containers: [{ name: writer,
      image: "docker.io/lab/names:1", command: [sh, -c, "${MOVED_WRITER#sh -c }"],
      volumeMounts: [{ name: data, mountPath: /data }] }] } },
    volumeClaimTemplates: [{ metadata: { name: data },
      spec: { accessModes: [ReadWriteOnce], storageClassName: lab, resources: { requests: { storage: 1Gi } } } }] } } ]
END
}

# The pools of the machines on which the container really runs.
moved_writers() {
  pgrep --full --exact "$MOVED_WRITER" | sed 's,.*,/proc/&/cgroup,' \
    | xargs -r grep --no-messages --no-filename --only-matching "$CLUSTER-w-." | sed "s/^$CLUSTER-//" | sort -u
}

# moved_writer_on POOL: and nowhere else. Before that, whatever the controller asks for is attached.
moved_writer_on() {
  local wish
  for wish in $(admin get volumeattachments --output 'jsonpath={.items[?(@.status.attached==false)].metadata.name}'); do
    admin patch volumeattachment "$wish" --subresource status --type merge --patch '{"status": {"attached": true}}'
  done
  sleep 1
  moved_writers
  [[ $(moved_writers) =~ ^$1.?$ ]]
}

moved_waits() {
  local until=$((SECONDS + 130))
  ci/lab/tools/firewall isolate "$(public_address "$(worker "$1")")" || return 1
  while ((SECONDS < until)); do moved_writer_on "$1" && sleep 8 || return 1; done
  COLUMNS=600 status >"$LAB/status.log"
  grep "Volumes blocked on .*$1/1: default/data-writer-0. They cannot move until the node is fenced" "$LAB/status.log"
}

# moved_when_off FROM TO
moved_when_off() {
  local since=$SECONDS
  within 60 switched_off "$(worker "$1")" && within 120 moved_writer_on "$2" || return 1
  note="$((SECONDS - since)) s"
  ((SECONDS - since <= 120))
}

moved_all_back() { nodes_ready 3 && ! admin get nodes | grep SchedulingDisabled && moved_writer_on "$1"; }

moved_checks() {
  local first other service
  check "a StatefulSet writes to an attached volume" moved_writer_deployed || return
  first=$(moved_writers)
  other=$(tr bc cb <<<"$first")
  "$QUORATE" run "$LAB/machines.yaml" --state "$STATE" --listen 127.0.0.1:0 >"$LAB/moved.log" 2>&1 9>&- &
  service=$!
  BACKGROUND+=("$service")
  check "its worker is switched off: it runs on the other one" moved_when_off "$first" "$other"
  check "the machine is started, and takes pods again" within 180 moved_all_back "$other"
  check "its new worker is cut off: it waits, and status says for what" moved_waits "$other"
  check "that one is switched off: it moves" moved_when_off "$other" "$first"
  ci/lab/tools/firewall heal
  check "the machine returns without a second writer" within 180 moved_all_back "$first"
  kill "$service"
  wait "$service"
  unset 'BACKGROUND[-1]'
  change "IN_$(tr bc BC <<<"${other#w-}")=# "
  check "a worker is removed, and its Node after it" applied && check "two nodes are left" nodes_ready 2
}

moved_steps() {
  ci/packages python3-grpcio || exit
  check "a cluster with two workers" cluster_created 3 IN_A='# ' \
    VOLUMES='failover: { endpoints: false, detours: false, volumes: true }' && moved_checks
  cluster_destroyed
}
