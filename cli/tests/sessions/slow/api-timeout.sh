#!/usr/bin/env bash
# Advice of `etcd restore` when the API server does not start. It waits five minutes for that.
# shellcheck source=../common.sh
. "${0%/*}/../common.sh"
# shellcheck source=control-plane/cluster.sh
. "${0%/*}/control-plane/cluster.sh"

rm machines/*/running
mv api.sock stopped.sock
refused 'does not serve the API after' quorate etcd restore shop.yaml --agent key.pub --no-join --yes --survivor shop/own/1
said 'run the command again'
mv stopped.sock api.sock
says 'serves the API again' "${last[@]}"
