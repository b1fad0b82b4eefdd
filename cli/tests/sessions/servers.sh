#!/usr/bin/env bash
# Advice of the commands that reach the user's own servers.
# shellcheck source=common.sh
. "${0%/*}/common.sh"

on_servers
state=.quorate/shop
cat >rest.yaml <<END
{ apiVersion: quorate.dev/v1, kind: Scenario, name: rest, manifest: shop.yaml,
  phases: [{ name: rest, for: 1s }], expect: [{ measure: replaced, atMost: 0 }] }
END
touch machines/shop_own_2/locked
refused 'root@203.0.113.2` work from here' quorate providers test shop.yaml
rm machines/shop_own_2/locked
again
refused "leave out \`--create" quorate providers test shop.yaml --create
quorate providers test shop.yaml

refused 'apply` first' quorate inventory shop.yaml
refused 'apply` first' quorate drill --undo rest.yaml
refused 'apply` creates it' quorate mesh rotate shop.yaml
refused '--yes` to confirm' quorate apply shop.yaml --agent key.pub
again --yes
quorate inventory shop.yaml
quorate drill --undo rest.yaml
says 'to update the WireGuard peers' quorate mesh rotate shop.yaml
apply
grep -F "$(<machines/shop_own_1/key)" machines/shop_own_2/links
refused 'give the scenario, or the state' quorate drill --undo
again rest.yaml
again --state $state

refused 'save an observation' plan --observed rest.yaml
advised 'quorate status' MANIFEST 'shop.yaml --no-mesh' FILE seen.json
plan --observed seen.json
refused 'prints one' apply --plan seen.json
edit spec: $'spec:\n  mesh: { mtu: 1300 }'
plan --json >plan.json
edit 1300 1280
refused 'review the new plan' apply --plan plan.json
plan --json >plan.json
refused 'apply it with' plan --observed plan.json
advised 'quorate apply' MANIFEST 'shop.yaml --agent key.pub'
quorate plan shop.yaml

refused 'create this file' quorate check shop.yaml --data measured
advised 'quorate measure' MANIFEST shop.yaml DIR measured
again
edit rack,static rack,wrong measured/rtt.csv
refused 'correct these rows' quorate measure rtt shop.yaml --data measured
edit rack,wrong rack,static measured/rtt.csv
again
edit rack,static rack,wrong measured/rtt.csv
refused 'or delete the file' "${last[@]}"
rm measured/rtt.csv
says '--data measured` to check, plan, apply' "${last[@]}"
plan --data measured
apply --data measured

cp -r $state old
edit 1280 1290
apply
refused 'use only the state that has changed the cluster last' apply --state old
apply --state $state
touch machines/shop_own_2/locked
refused 'make sure that it is reachable' quorate adopt shop.yaml --state adopted
rm machines/shop_own_2/locked
again

edit hosts: hsots:
refused "see \`quorate check" quorate traffic avoid shop.yaml rack --yes --agent key.pub
avoid=("${last[@]}")
refused "write \`hosts" quorate check shop.yaml
edit hsots: hosts:
"${avoid[@]}"
edit 'avoid: true' '<<: { avoid: true }'
refused 'avoid: false` on' "${avoid[@]/avoid/restore}"
edit 'type: static' 'type: static, avoid: false'
apply

server shop_own_2
refused 'forget --host-key shop/own/2' quorate providers test shop.yaml
advised 'quorate forget --host-key' DIR $state
again
apply

forget() { quorate forget --state $state "$@"; }
refused 'lists the machines' forget shop/own/9
advised 'quorate state show' DIR $state | grep shop/own/2
refused 'forgets it anyway' forget shop/own/2
says 'to remove it from the mesh' forget shop/own/2 --force
edit ', { address: 203.0.113.2 }' ''
apply
[[ $(<machines/shop_own_1/links) != *203.0.113.2* ]]
refused 'the next apply resets it' forget shop/own/1
server shop_metal_1
edit 'name: own' 'name: metal'
refused 'first apply the manifest without them' apply
mv shop.yaml renamed.yaml
manifest '{ name: rack, type: static }' ''
apply
[ ! -e machines/shop_own_1/host ]
mv renamed.yaml shop.yaml
apply

server shop_metal_2
edit '203.0.113.1 }' 'localhost }, { address: localhost, sshPort: 2222 }'
refused 'use one of shop/metal/1, shop/metal/2' quorate ssh shop.yaml localhost -- uptime
# The stand-in for ssh ends a session with 7.
quorate ssh shop.yaml shop/metal/2 -- uptime || [ $? = 7 ]
