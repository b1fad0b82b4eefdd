#!/usr/bin/env bash
# Advice on command lines and local files.
# shellcheck source=common.sh
. "${0%/*}/common.sh"

init() { quorate init - --name shop "$@"; }
refused '--provider hetzner' init
again --provider hetzner
refused 'name one with' init --host 203.0.113.1 --region fsn1
again --provider hetzner
refused '--image IMAGE' init --provider libvirt
again --image debian.qcow2
refused '--host ADDRESS' init --provider static
again --host 203.0.113.1
refused '--zone ZONE' init --provider hetzner --dns-provider aws
again --zone example.com
refused 'a host for each control plane node' init --host 203.0.113.1 --control-planes 3
again --host 203.0.113.2 --host 203.0.113.3
for option in --image=a --load-balancers=1 --workers=1 --zone=example.com --libvirt=qemu:///session; do
  refused "leave out \`${option%=*}" init --host 203.0.113.1 "$option"
  "${last[@]:0:3}"
done
said '--provider libvirt'
refused '--image IMAGE' "${last[@]}" --provider libvirt
again --image debian.qcow2
refused 'choose other values' init --provider hetzner --kubernetes 1.2
init --provider hetzner --kubernetes 1.35.2

refused 'lists its fields' quorate explain spec.mesh.wallpaper
advised 'quorate explain' | grep keepalive
refused 'describes its value' quorate explain spec.mesh.port.wallpaper
advised 'quorate explain' | grep UDP
refused 'lists all fields' quorate explain wallpaper
advised 'quorate explain' | grep keepalive
for field in spec.mesh.keepalvie mesh.keepalive; do
  refused "write \`spec.mesh.keepalive" quorate explain "$field"
  quorate explain spec.mesh.keepalive
done

dump=${0%/*}/../../../scenarios/dumps/shop.yaml
refused 'use node, zone, region, provider, pool, spot or upgrade' quorate chaos "$dump" --survive rack
quorate chaos "$dump" --survive node
refused 'use node-NAME' quorate chaos "$dump" --failure a1
quorate chaos "$dump" --survive node --failure={node-a1,zone-eu-west-1a}

at_cloud "$(pool a 1 'roles: [control-plane, worker]')" 'kubernetes: { version: 1.35.2 }'
refused 'use one of overview, failures' quorate report shop.yaml --section wallpaper
quorate report shop.yaml --section failures
refused 'needs two manifests' quorate report --change --seeds 0 shop.yaml
again shop.yaml
refused '--failure NAME' quorate replay shop.yaml --seed 1
again --failure provider-aws
refused '1/10' quorate chaos shop.yaml --seeds 1 --failure provider-aws --json - --shard 1
quorate chaos shop.yaml --seeds 1 --failure provider-aws --json - --shard 1/10
cp shop.yaml other.yaml
refused 'exactly one manifest' quorate chaos --seeds 1 --failure provider-aws --md - --base shop.yaml shop.yaml other.yaml
"${last[@]:0:11}"
refused 'takes one manifest' quorate chaos --write suite shop.yaml shop.yaml
refused 'needs the manifest as a file' quorate chaos --write suite - <shop.yaml
quorate chaos --write suite shop.yaml
refused 'needs file names' quorate chaos --kubernetes image - <shop.yaml
refused 'use relative paths' quorate chaos --kubernetes image "$PWD/shop.yaml"
refused 'run the command in a directory that contains all files' env -C suite quorate chaos --kubernetes image ../shop.yaml
quorate chaos --kubernetes image shop.yaml

mkdir -p repository/.git
echo 'x-note: a' >base.yaml
ln -s ../base.yaml repository/link.yaml
refused 'the path of the manifest itself' quorate check repository/link.yaml
quorate check shop.yaml

refused 'from 0.001 to 10000' quorate sim serve --provider aws --speed 0
for speed in 0.001 10000; do
  start Ctrl-C quorate sim serve --provider aws --speed "$speed"
  stop
done
refused '--listen 127.0.0.1:0' quorate sim serve --provider aws --listen "$(<clouds)"
start Ctrl-C quorate sim serve --provider aws --listen 127.0.0.1:0
stop

dns=(quorate dns serve --listen 127.0.0.1:0)
refused 'a free port' quorate dns serve --listen "$(<clouds)" --zone example.com
refused '--zone' "${dns[@]}"
refused 'www A 192.0.2.1 300' "${dns[@]}" --zone example.com --record www
advised 'quorate dns serve --help' | grep -e --record
for record in 'www A 192.0.2.1' 'www A 192.0.2.1 300'; do
  start Ctrl-C "${dns[@]}" --zone example.com --record "$record"
  stop
done
refused 'specify a readable file' "${dns[@]}" --config zones.yaml
echo 'zones: [{ name: example.com }]' >zones.yaml
refused 'describes the format' "${last[@]}"
said 'example.com`)'
advised 'quorate schema' | grep '"zone"'
edit name zone zones.yaml
start Ctrl-C "${last[@]}"
stop

# stops_at_once SIGNAL COMMAND...: the server shuts down cleanly, even if the signal follows its advice immediately.
stops_at_once() {
  local line=
  "${@:2}" >output &
  {
    until [[ $line == *Ctrl-C* ]]; do read -r -t "$PATIENCE" line; done
    kill -s "$1" $!
    read -r -t 60 line
  } <output
  finish $! && [[ $line == 'stopped after'* ]]
}
mkfifo output
for signal in {INT,TERM}{,,,,}; do
  stops_at_once "$signal" quorate sim serve --provider aws
  stops_at_once "$signal" "${dns[@]}" --zone example.com
done

at_cloud "$(pool a 1)"
cat >rest.yaml <<END
{ apiVersion: quorate.dev/v1, kind: Scenario, name: rest, manifest: shop.yaml, seeds: 1,
  phases: [{ name: rest, for: 1s }], expect: [{ measure: replaced, atMost: 0 }] }
END
refused 'or write a scenario' quorate chaos shop.yaml
quorate chaos rest.yaml
for change in 'restore: snapshot' 'upgrade: 1.35.3'; do
  edit 1s "1s, changes: [{ $change }]" rest.yaml
  refused 'remove the change' quorate check rest.yaml
  edit ", changes: [{ $change }]" '' rest.yaml
  again
done
