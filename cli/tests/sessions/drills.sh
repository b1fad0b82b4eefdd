#!/usr/bin/env bash
# Advice of `drill` before its first fault, and on faults that were left behind.
# shellcheck source=common.sh
. "${0%/*}/common.sh"

on_servers
state=.quorate/shop
apply
cat >rest.yaml <<END
{ apiVersion: quorate.dev/v1, kind: Scenario, name: rest, manifest: shop.yaml,
  phases: [{ name: rest, for: 1s, skipQuietTime: true }], expect: [{ measure: replaced, atMost: 0 }] }
END
# Each piece of advice leads to the next check. The last one needs a real cluster: see ci/lab/steps/cluster/drills.sh.
refused "remove \`skipQuietTime" quorate drill rest.yaml --agent key.pub
edit ', skipQuietTime: true' '' rest.yaml
refused '--on real --allow-machines FILE' "${last[@]}"
grep -o 'shop/own/[0-9]' <<<"$message" >names
refused '--kubeconfig FILE' "${last[@]}" --on real --allow-machines names

# What a drill leaves when it cannot end a network partition.
echo '{"number":0,"undo":{"do":"raze","at":{"machine":"shop/own/2","container":null},"key":"k"}}' >$state/drill-undo.jsonl
touch machines/shop_own_2/locked
refused 'could not be undone' "${last[@]}"
rm machines/shop_own_2/locked
advised 'quorate drill --undo' DIR $state
[ ! -s $state/drill-undo.jsonl ]

quorate adopt shop.yaml --state adopted
refused '--manifest FILE' quorate drill --undo --state adopted
again --manifest shop.yaml
