#!/usr/bin/env bash
# Commands begin with unfinished operations, and their advice finishes them.
# shellcheck source=common.sh
. "${0%/*}/common.sh"

on_servers
state=.quorate/shop
cat >>shop.yaml <<'END'
  migration:
    commandTimeout: 3m
    dataSets:
      - name: orders
        commands:
          writable: cat $QUORATE_SIDE
          position: echo 1
          stopWrites: echo false >$QUORATE_SIDE
          promote: test ! -e broken && echo true >$QUORATE_SIDE
END
echo true >old
echo false >new
apply --no-progress
status() { quorate status shop.yaml --no-mesh "$@"; }
destroy() { quorate destroy shop.yaml --agent key.pub "$@"; }
service=(quorate run shop.yaml --agent key.pub --listen 127.0.0.1:0)
restore_record() {
  echo '{"id": "1", "cluster": "shop", "source": {"snapshot": "s.db"}, "onto": "shop/own/1",
    "planes": {"shop/own/1": "10.88.0.1"}, "gone": [], "done": '"$1}" >$state/restore.json
}

touch broken machines/shop_own_2/locked
refused 'writes may be paused' quorate traffic switchover shop.yaml --to new --yes
refused 'keeps its old key' quorate mesh rotate shop.yaml shop/own/2
rm broken machines/shop_own_2/locked
echo '{"number":0,"undo":{"do":"raze","at":{"machine":"shop/own/2","container":null},"key":"k"}}' >$state/drill-undo.jsonl
restore_record 1

names_all() { said 'a switchover (orders' && said 'the etcd restore' && said 'a drill' && said 'the mesh keys'; }
begins_with_all() { [[ $message == Unfinished:* ]] && names_all; }
refused 'needs attention' status
begins_with_all
says 'nothing to do' plan
begins_with_all
refused 'no writable copy of the data set orders' destroy --yes
begins_with_all
# None of them blocks a repair.
rm machines/shop_own_1/links
says 'the cluster matches' apply
begins_with_all
[ -e machines/shop_own_1/links ]
start 'the cluster matches' "${service[@]}"
stop
message=$(<server.log)
names_all
for command in status plan apply; do
  message=$($command --json 2>/dev/null || true)
  said '"unfinished": ['
  names_all
done

refused "delete $state/restore.json, because the cluster has worked since" status
rm $state/restore.json
advised 'quorate traffic switchover' --to '--yes --to'
advised 'quorate drill'
advised 'quorate mesh rotate'
apply
says 'is healthy' status

for file in drill-undo.jsonl mesh-rotation.json recover.json restore.json; do
  echo damaged >$state/$file
  refused 'its record cannot be read' status
  rm $state/$file
done

# This restore has stopped etcd.
restore_record 3
echo '{"snapshot": "s", "restored": false, "disconnected": ["shop-own-1"]}' >$state/recover.json
refused 'Continue it with `quorate recover' quorate etcd restore shop.yaml --yes
rm $state/recover.json
start 'changes are blocked' "${service[@]}"
stop
refused 'apply --force-quorum' apply
again --force-quorum

# A switchover also records a promotion that the user has made.
refused 'move the data back' destroy --yes
echo false >new
echo true >old
advised 'quorate traffic switchover' --to '--yes --to'
refused '--yes` to confirm' destroy
echo false >old
echo true >new
quorate traffic switchover shop.yaml --to new --yes
refused 'to delete the data instead' destroy --yes
says 'no writable copy of the data set orders' destroy --yes --confirm "$(grep -oE '[0-9a-f]{16}`' <<<"$message" | tr -d '`')"
[ ! -e $state/restore.json ]
