#!/usr/bin/env bash
# Advice of `apply` when its test of the mesh takes too long.
# shellcheck source=../common.sh
. "${0%/*}/../common.sh"

# The test of the mesh hangs while the file `hangs` exists.
edit 'small=1 large=1' "while [ -e '$PWD/hangs' ]; do sleep 0.2; done; small=1 large=1" bin/ssh
on_servers
touch hangs
says 'the mesh test timed out' apply
rm hangs
says 'OK: 2 nodes; mesh' advised 'quorate status' status 'status shop.yaml --agent key.pub'
