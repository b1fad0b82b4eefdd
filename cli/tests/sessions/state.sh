#!/usr/bin/env bash
# Advice on the state and its lock.
# shellcheck source=common.sh
. "${0%/*}/common.sh"

on_servers
state=.quorate/shop
refused 'creates one' quorate state show --state $state
apply
again
refused 'selects another' quorate state show --state other
quorate state show --state $state

quorate state show --json --state $state >export.json
refused 'not an export' quorate state import export.json --state copy
advised 'quorate state export' DIR $state >export.json
again
quorate forget shop/own/2 --force --state copy
refused "not newer; \`--force" quorate state import export.json --state copy
again --force

chmod 777 $state
refused 'or use another' apply
again --state copy
advised chmod
again

mkdir other
seq 1000 >other/state.db
refused 'not a Quorate state: use another' apply --state other
apply --state $state

: >$state/state.db
refused 'Move the file away' apply
mv $state/state.db damaged
advised 'quorate state import' FILE export.json DIR $state
again

quorate state export --state $state | sed s/nodePools/pools/ >older.json
quorate state import older.json --state $state --force
refused 'or apply it again' quorate drill --undo --state $state
apply
again

service=(quorate run shop.yaml --agent key.pub --listen 127.0.0.1:0)
refused 'give it as a file' "${service[@]/shop.yaml/-}" <shop.yaml
start 'matches the manifest' "${service[@]}"
refused "in use by process $!" apply
said 'or stop it'
stop
again
start 'matches the manifest' "${service[@]}"
says 'Stop it before you run another command' quorate state unlock --force --state $state
stop || true
apply

edit 'name: shop' 'name: store'
refused 'previousName: shop' apply --state $state
edit 'name: store' 'name: store, previousName: shop'
again
cp shop.yaml first.yaml
manifest '{ name: rack, type: static }' ''
edit 'name: shop' 'name: store'
refused 'use another' apply --state $state
apply --state .quorate/store

# The stand-in for ssh ends a session with 7.
login() { quorate ssh "$@" -- uptime || [ $? = 7 ]; }
refused 'or its manifest before the node' login own/1
again --cluster shop
login first.yaml own/1
refused 'use one of shop/own/1' login --cluster shop own/9
login --cluster shop shop/own/1
refused 'use another' quorate state import export.json --state .quorate/store
quorate state import export.json --state third
mv .quorate moved
refused 'name one with' login own/1
again --state moved/shop
refused 'or name the state with' login first.yaml own/1
again --state moved/shop
cp first.yaml shop.yaml
refused 'give its state with' apply
again --state moved/shop
advised 'quorate adopt' MANIFEST shop.yaml
refused 'name the manifest before the node' login own/1
login shop.yaml own/1
refused 'forgets it without this check' quorate forget shop/own/2 --state $state
again --force
refused 'a state that was lost;' quorate state import export.json --state $state
again --force
refused --state quorate destroy --yes
again --state moved/shop
