#!/usr/bin/env bash
# Advice of `status`, and of `apply` about the mesh.
# shellcheck source=common.sh
. "${0%/*}/common.sh"

status() { quorate status shop.yaml --agent key.pub; }

on_servers
refused 'Cluster shop has not been created yet' status
advised 'quorate plan' || [ $? = 2 ]
echo 51820 >closed-port
says 'allow UDP port 51820' advised 'quorate apply' shop.yaml 'shop.yaml --yes'
refused 'allow UDP port 51820' status
rm closed-port
says 'Cluster shop is healthy' status

echo 1300 >path-mtu
says 'large packets are lost: ' apply
said "set a smaller \`mesh.mtu\` (1280"
edit 'spec:' $'spec:\n  mesh: { mtu: 1280 }'
again
advised 'quorate status' status 'status shop.yaml --agent key.pub'

touch machines/shop_own_2/locked
refused 'accepts your SSH login' status
rm machines/shop_own_2/locked
again
