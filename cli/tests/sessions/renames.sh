#!/usr/bin/env bash
# Advice on pools and providers that have another name than before.
# shellcheck source=common.sh
. "${0%/*}/common.sh"

# both_refuse WORDS: `apply` and the report of the change both give this advice.
both_refuse() {
  refused "$1" quorate report --change --seeds 0 applied.yaml shop.yaml
  refused "$1" apply
}
both_accept() {
  quorate report --change --seeds 0 applied.yaml shop.yaml
  says "$1" apply
}

at_cloud "$(pool a 1)"
apply
cp shop.yaml applied.yaml
at_cloud "$(pool b 1)"
both_refuse 'previousName: a` in the pool b'
said "keep the pool a with \`count: 0"
at_cloud "$(pool b 1 'previousName: a')"
both_accept 'nothing to do'
at_cloud "$(pool b 1), $(pool a 0)"
both_accept 'delete shop/a/1'
at_cloud "$(pool b 1)"
apply

cp shop.yaml applied.yaml
edit 'name: aws' 'name: amazon'
edit 'provider: aws' 'provider: amazon'
both_refuse 'previousName: aws'
edit 'name: amazon' 'name: amazon, previousName: aws'
both_accept 'nothing to do'
on_servers
sed -i s/rack/aws/g shop.yaml
refused 'add a second provider, and move the pools there' quorate report --change --seeds 0 applied.yaml shop.yaml
on_servers
both_refuse 'without pools'
edit 'providers: [' 'providers: [{ name: aws, type: aws }, '
both_accept 'delete shop/b/1'
edit '{ name: aws, type: aws }, ' ''
apply
says shop/own/1 quorate inventory shop.yaml
[[ $message != *shop/[ab]/1* ]]
