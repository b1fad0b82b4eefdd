#!/usr/bin/env bash
# Advice on machines that no state tracks, and on those of a provider test.
# shellcheck source=../common.sh
. "${0%/*}/../common.sh"

on_servers
edit ', { address: 203.0.113.2 }' ''
apply --state first
server shop_other_1
other='{ name: other, provider: rack, hosts: [{ address: 203.0.113.2 }] }'
cp shop.yaml first.yaml
manifest '{ name: rack, type: static }' "$other"
apply --state second
cp first.yaml shop.yaml
edit 'nodePools: [' "nodePools: [$other, "
refused "choose one with \`--uid" quorate adopt shop.yaml --state chosen
uid=$(grep -oP '\w+(?= \(host 203.0.113.1)' <<<"$message")
says "$uid" "${last[@]}" --uid "$uid"
quorate plan first.yaml --state chosen

instances() { cloud GET /_quorate/things | jq '[.things[] | select(.kind == "instance" and .state == "running")] | length'; }
at_cloud "$(pool a 1)"
apply --state lost
touch machines/shop_a_1/locked
refused "which is enough for \`quorate destroy" quorate adopt shop.yaml
again --force
[ "$(instances)" = 1 ]
quorate destroy shop.yaml --yes --agent key.pub
[ "$(instances)" = 0 ]

rm -r .quorate/shop machines/shop_a_1
at_cloud "$(pool a 2)"
apply --state lost-too
touch machines/shop_a_2/locked
refused 'or delete it' quorate adopt shop.yaml
id=$(cloud GET /_quorate/things | jq -r '.things[] | select(.kind == "instance" and .name == "shop-a-2") | .id')
cloud POST / "Action=TerminateInstances&Version=2016-11-15&InstanceId.1=$(printf i-%017x "$id")"
again
rm -r machines/shop_a_2
apply
[ "$(instances)" = 2 ]
quorate destroy shop.yaml --yes --agent key.pub

# The machine of the test has a random name, so all logins are refused.
printf '#!/bin/sh\nwhile [ "$1" != -E ]; do shift; done\necho "Permission denied (publickey)." >"$2"\nexit 255\n' >bin/ssh
fault 'api-error, status: 400, code: OperationNotPermitted, requests: { path: /TerminateInstances }'
start 'Permission denied' quorate providers test shop.yaml --create --yes --agent key.pub
# Neither the creation nor the deletion is left to retry for minutes.
kill $!
await OperationNotPermitted
stop || true
says 'may still exist' cat server.log
end_faults
[ "$(instances)" = 1 ]
advised 'quorate destroy' --state '--yes --state'
[ "$(instances)" = 0 ]
