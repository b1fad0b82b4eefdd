#!/usr/bin/env bash
# Advice of `providers test` on a mesh without a free address.
# shellcheck source=../common.sh
. "${0%/*}/../common.sh"

at_cloud "$(pool a 7)" 'mesh: { cidr: 10.88.0.0/29 }'
refused "set \`spec.mesh.cidr\` to \`10.88.0.0/28" quorate providers test shop.yaml
edit /29 /28
again
