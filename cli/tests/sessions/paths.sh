#!/usr/bin/env bash
# Outputs that would replace a user's file, and URLs in place of a directory.
# shellcheck source=common.sh
. "${0%/*}/common.sh"

# keeps FILE ARGUMENT...: the command is refused, and the file stays as it is.
keeps() {
  cp "$1" before
  refused 'choose another path for the output' quorate "${@:2}"
  cmp "$1" before
}

# rewrites ARGUMENT...: the command replaces its own outputs.
rewrites() { quorate "$@" && quorate "$@"; }

quorate init --provider hetzner
cp cluster.yaml prod.yaml
ln -s prod.yaml link
ln prod.yaml hard
for path in prod.yaml "$PWD/bin/../prod.yaml" new/../prod.yaml link hard; do
  keeps prod.yaml report --csv new --json "$path"
done
for flag in json junit html md sarif metrics save-dump log; do
  keeps prod.yaml chaos "--$flag" prod.yaml
done
keeps key kubeconfig --to key
keeps key.pub bundle --to key.pub
keeps key drill cluster.yaml --html key
ln -s key providers-test.json
keeps key providers test --create
mkdir out
for name in cost.csv 1.json quorate.1; do ln prod.yaml out/$name; done
keeps prod.yaml report --csv out
keeps prod.yaml chaos --swarm 1 --corpus out
keeps prod.yaml man out
mkdir tables
echo provider >tables/prices.csv
keeps tables/prices.csv report --data tables --md tables/prices.csv
echo provider,price,date,source,evidence >tables/egress.csv
keeps tables/egress.csv report --csv tables

# Only the manifests show that these files are inputs.
mkdir eu
echo 'variables: {}' >eu/base
echo '# No objects yet.' >eu/objects
echo secret >token
ln token token.link
edit 'env: HCLOUD_TOKEN' 'file: token' prod.yaml
{ cat prod.yaml && printf '  workloadsFrom: [objects]\nextends: base\n'; } >eu/shop.yaml
echo '{ apiVersion: quorate.dev/v1, kind: Scenario, name: a, manifest: eu/shop.yaml, phases: [], expect: [] }' >scenario.yaml
for file in eu/base eu/objects token.link; do
  keeps $file report eu/shop.yaml --json $file
  keeps $file chaos scenario.yaml --md $file
done

rewrites report --json r.json --md r.md --html r.html --csv sheets --log r.log
rewrites chaos --failure leader-killed --seeds 1 --json r.json --md r.md --junit r.xml --sarif r.sarif --log /dev/null
quorate examples examples
for _ in 1 2; do
  refused 'workload' quorate chaos examples/dumps/shop.yaml --save-dump out/dump.json --json r.json --metrics r.prom
done
keeps out/dump.json chaos out/dump.json --save-dump out/dump.json
keeps out/dump.json chaos out --save-dump out/dump.json

on_servers
for url in gs://states/shop gs:/states/shop S3://states/shop https://example.com/shop; do
  refused 'specify a local directory' apply --state $url
done
refused 'specify a local path' quorate etcd snapshot shop.yaml --to s3://backups/shop
quorate init own.yaml --host 203.0.113.1
refused 'not a valid bucket URL' quorate recover own.yaml --identity key --from gs://backups/shop
[ -z "$(find . -name '*:')" ]

# This is the directory that earlier releases created for the URL.
state=./gs:/states/shop
apply --state $state
refused "pass \`--state $state\`" apply --state gs://states/shop
advised 'quorate state export' s3://BUCKET/PREFIX "'$(bucket states)'"
quorate plan shop.yaml --agent key.pub --state $state
quorate plan shop.yaml --agent key.pub --state "$(bucket states)"

quorate state export --state $state >export.json
for file in $state/state.db $state/lock export.json; do
  keeps "$file" report --json "$file"
done
rewrites state show --state $state --log $state/quorate.log
