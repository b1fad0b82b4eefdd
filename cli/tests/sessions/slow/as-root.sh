#!/usr/bin/env bash
# Advice on a state of another user, and on the name of the mesh's interface.
# shellcheck source=../common.sh
. "${0%/*}/../common.sh"

if [ "$UID" != 0 ] || [ ! -c /dev/net/tun ] || ! unshare --net --mount true; then
  skip 'needs root, namespaces and /dev/net/tun'
fi

agent=(unshare --net --mount sh -c 'mount -t tmpfs run /run && exec "$@"' - quorate mesh run --interface)
for name in sixteen-bytes-ab 'mesh 0' mesh/0 mesh:0 mesh%d; do
  refused 'use 1 to 15 bytes' "${agent[@]}" "$name"
done
"${agent[@]}" fifteen-bytes-a &
while_it_runs test -S "/proc/$!/root/run/wireguard/fifteen-bytes-a.sock"
grep fifteen-bytes-a "/proc/$!/net/dev"
stop

on_servers
# The user may have no access to the directory of the build.
cp --remove-destination "$(readlink bin/quorate)" bin/quorate
chown -R 60001 .
install -d -m 755 -o 60002 theirs
as_user=(setpriv --reuid 60001 --regid 60001 --clear-groups quorate apply shop.yaml --yes --agent key.pub)
refused "belongs to another user: use another \`--state" "${as_user[@]}" --state theirs
"${as_user[@]}" --state mine
