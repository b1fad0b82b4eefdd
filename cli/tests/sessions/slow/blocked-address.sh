#!/usr/bin/env bash
# A new machine whose downloads are denied is deleted at its provider, and `apply` replaces it.
# shellcheck source=../common.sh
. "${0%/*}/../common.sh"

at_cloud "$(pool a 2)" 'protect: true'
mkdir -p machines/shop_a_2
touch machines/shop_a_2/blocked
sed -i '/^elif .*Q_PRINT/a [ ! -e blocked ] || { echo "status 403" >&2; exit 65; }' bin/ssh
refused 'status 403' apply
id=$(cloud GET /_quorate/things | jq -r '.things[] | select(.kind == "instance" and .name == "shop-a-2") | .id')
cloud POST / "Action=TerminateInstances&Version=2016-11-15&InstanceId.1=$(printf i-%017x "$id")"
rm -r machines/shop_a_2
says 'the cluster matches the manifest' apply
