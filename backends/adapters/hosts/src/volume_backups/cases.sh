#!/usr/bin/env bash
# Tests the scripts for backups with the real restic, in a directory that stands for a node. kubectl, ctr, curl and df are
# replaced. Usage: cases.sh CASE
set -Eeuo pipefail
scripts=$(cd "$(dirname "$0")/../../scripts" && pwd)
ROOT=$(mktemp -d)
export ROOT PATH=$ROOT/bin:$PATH
trap 'rm -rf "$ROOT"' EXIT
trap 'echo "line $LINENO failed: $BASH_COMMAND" >&2; cat "$ROOT/output" >&2' ERR
cd "$ROOT"
home=var/lib/quorate-backup
mkdir -p bin run etc/quorate etc/kubernetes $home "disk/the data"
ln -s "disk/the data" data
echo one >data/file
echo 'shop 0000000000000007 shop/w/1' >etc/quorate/owner
echo kubeconfig >etc/kubernetes/kubelet.conf
echo password >$home/volumes-password
printf key:secret | base64 >$home/credentials
echo "repositories=$ROOT/bucket every=1000000000 keep=2 keep_daily=0" >$home/settings
echo 900000 >available

cat >bin/kubectl <<'END'
#!/bin/sh
case $* in
*annotate* | *apply*) ;;
*/nodes*) echo '{"items": [{"metadata": {"name": "shop-w-1"}, "status": {"conditions": [{"type": "Ready", "status": "True"}]}}]}' ;;
*/persistentvolumes) jq '{items: [.]}' "$ROOT/volume.json" ;;
*/persistentvolumes/pv) cat "$ROOT/volume.json" ;;
*/persistentvolumeclaims/db) cat "$ROOT/claim.json" ;;
*/pods*) jq '{items: [.]}' "$ROOT/pod.json" ;;
*) exit 1 ;;
esac
END
printf '#!/bin/sh\n[ "$7" = abc ] && shift 7 && cd "$ROOT" && exec "$@"\n' >bin/ctr
printf '#!/bin/sh\necho && echo disk 1000000 0 "$(cat "$ROOT/available")"\n' >bin/df
chmod +x bin/*
echo '{"metadata": {}}' >claim.json
jq -n '{metadata: {name: "pv"}, status: {phase: "Bound"}, spec: {local: {path: "\(env.ROOT)/disk/the data"},
  capacity: {storage: "1Gi"}, claimRef: {namespace: "shop", name: "db", uid: "u1"}, nodeAffinity: {required:
  {nodeSelectorTerms: [{matchExpressions: [{key: "kubernetes.io/hostname", operator: "In", values: ["shop-w-1"]}]}]}}}}' >volume.json
jq -n '{metadata: {name: "db-0"}, spec: {containers: [{name: "main"}], volumes: [{persistentVolumeClaim: {claimName: "db"}}]},
  status: {containerStatuses: [{name: "main", containerID: "containerd://abc", state: {running: {}}}]}}' >pod.json

joined() { (cd "$scripts" && sed -E "s#([ =>])/(etc|var|run)/#\1$ROOT/\2/#g" common.sh restic.sh "$@"); }
joined backup_volume.sh backup_etcd.sh backup_node.sh >backup.sh
joined restore_volume.sh >restore.sh

edit() { jq "${@:2}" "$1.json" >edited && mv edited "$1.json"; }
annotate() { edit pod --arg name "quorate.dev/backup-$1" --arg text "$2" '.metadata.annotations[$name] = $text'; }
back_up() { sh backup.sh now >output 2>&1; }
succeeds() { back_up && jq -e '.[] | .time and .error == null' output >/dev/null; }
reports() { back_up && grep -q "\"error\":\".*$1" output; }
job() { Q_OWNER=$(cat etc/quorate/owner) Q_CLAIM=shop/db Q_PATH=$ROOT/disk/new Q_DO=$1 Q_SNAPSHOT=${2:-} sh restore.sh 2>output; }
count() { job list | jq length; }
newest() { job list | jq -r 'max_by(.time).id'; }
restore() { job download "$1" && job publish "$1"; }
refuses() { ! restore "$1" && grep -q "$2" output && [ ! -e disk/new ] && [ "$(cat data/file)" = one ]; }
listing() { (cd "$1" && find . -printf '%p %y %m %U %n %l %T@\n' | sort); }

restore_has_the_files_and_overwrites_nothing() {
  [ "$(count)" = 0 ]
  ln data/file data/hard
  ln -s /nowhere data/link
  chmod 2770 data/
  succeeds
  id=$(newest)
  restore "$id"
  job publish "$id"
  diff <(listing data) <(listing disk/new)
  cmp data/file disk/new/file
  echo newer >disk/new/file
  if restore "$id"; then false; fi
  grep -q 'already exists' output
  [ "$(cat disk/new/file)" = newer ]
}

wrong_password_full_disk_and_damage_restore_nothing() {
  head -c 1000000 /dev/urandom >data/large
  succeeds
  id=$(newest)
  echo another >$home/volumes-password
  refuses "$id" 'the password does not open'
  reports 'the password does not open'
  echo password >$home/volumes-password
  echo 150500 >available
  refuses "$id" 'is too full'
  echo 900000 >available
  pack=$(find bucket -type f -size +500k)
  chmod u+w "$pack"
  dd if=/dev/zero of="$pack" bs=1 seek=5000 count=64 conv=notrunc status=none
  refuses "$id" 'is damaged'
  [ -z "$(ls -A disk/.quorate-restore)" ]
}

timer_makes_one_backup_in_each_interval() {
  sh backup.sh
  mkdir -p var/lib/kubelet/pods/a/volumes/kubernetes.io~local-volume/other
  sh backup.sh
  [ "$(count)" = 1 ]
  echo every=1 >>$home/settings
  sh backup.sh
  [ "$(count)" = 2 ]
}

retention_spares_the_backups_of_an_earlier_claim() {
  echo keep=1 >>$home/settings
  succeeds
  edit volume '.spec.claimRef.uid = "u2"'
  succeeds
  succeeds
  [ "$(job list | jq -c 'map(.hostname[17:]) | sort')" = '["u1","u2"]' ]
}

commands_run_around_the_copy_of_a_directory() {
  annotate before $'mkdir data/dump\necho "it\'s $((1 + 1))" >data/dump/rows'
  annotate after '["rm", "-r", "data/dump"]'
  annotate directory dump
  succeeds
  [ ! -e data/dump ]
  restore "$(newest)"
  [ "$(cat disk/new/*)" = "it's 2" ]
}

failed_command_leaves_no_backup() {
  annotate before 'echo hunter2; exit 4'
  annotate after 'touch thawed'
  reports 'backup-before command of the pod db-0 ended with exit code 4'
  [ -e thawed ]
  if grep -q hunter2 output; then false; fi
  annotate before true
  annotate after false
  reports 'backup-after command'
  annotate after '["a", b]'
  reports 'not a valid JSON array'
  edit pod '.status = {}'
  reports 'is not running'
  [ "$(count)" = 0 ]
}

directory_outside_of_the_volume_is_refused() {
  annotate directory ..
  reports 'must name one directory'
  ln -s "$ROOT/etc" data/dump
  annotate directory dump
  reports 'is not a directory'
}

volume_that_is_released_during_the_copy_leaves_no_backup() {
  annotate after 'sed -i s/Bound/Released/ volume.json'
  reports 'changed during the copy'
  [ "$(count)" = 0 ]
}

files_that_change_during_the_copy_are_reported() {
  succeeds
  jq -e '.u1.changing == null' output >/dev/null
  printf '#!/bin/sh\n%s "$@" && echo more >>"$ROOT/data/file"\n' "$(command -v restic)" >bin/restic
  chmod +x bin/restic
  succeeds
  jq -e .u1.changing output >/dev/null
}

fenced_excluded_and_database_volumes_are_not_copied() {
  edit claim '.metadata.labels["cnpg.io/cluster"] = "db"'
  back_up
  edit claim '.metadata = {}'
  echo "exclude='a/b shop/d*'" >>$home/settings
  back_up
  echo exclude= >>$home/settings
  edit volume '.spec.nodeAffinity.required.nodeSelectorTerms[0].matchExpressions += [{key: "fence", operator: "Exists"}]'
  back_up
  [ "$(cat output)" = '{}' ]
  [ ! -e bucket ]
}

as_control_plane() {
  mkdir -p etc/kubernetes/pki/etcd
  echo key | tee $home/etcd-password etc/kubernetes/{admin.conf,pki/{{,etcd/,front-proxy-}ca.{crt,key},sa.{key,pub}}} >/dev/null
  echo "exclude=shop/db" >>$home/settings
  cat >bin/curl <<'END'
#!/bin/sh
case $* in
*/snapshot) base64 "$ROOT/snapshot" | jq -R '{result: {blob: .}}' ;;
*) echo '{"header": {"revision": "17"}, "dbSize": "1024"}' ;;
esac
END
  chmod +x bin/curl
}

etcd_is_backed_up_only_with_claims_and_a_valid_checksum() {
  as_control_plane
  head -c 1024 /dev/urandom | tee database >snapshot
  reports 'snapshot is incomplete'
  openssl dgst -sha256 -binary database >>snapshot
  succeeds
  RESTIC_PASSWORD=key restic --quiet --no-cache --repo bucket/etcd dump latest /etcd/snapshot.db | cmp - snapshot
  [ ! -e $home/etcd ]
  edit volume '{}'
  back_up
  [ "$(cat output)" = '{}' ]
}

"$1"
