# Copies a compressed program from another machine, which has run offer_program.sh. It continues an unfinished copy.
# Q_OWNER; Q_FILE: the path on both machines; Q_SUM: the SHA-256 of the uncompressed program; Q_KEY: the private key;
# Q_USER, Q_HOST_KEY; Q_MESH, Q_MESH_PORT: the other machine in the mesh; Q_HOST, Q_PORT: how Quorate reaches it.

check_prepared
lock "$var/copy"
(umask 022 && mkdir -p "${Q_FILE%/*}")
partial=$Q_FILE.copy
: >>"$partial"
before=$(wc -c <"$partial")
trap 'rm -f "$var/copy/key"' EXIT
printf '%s\n' "$Q_KEY" >"$var/copy/key"
echo "source $Q_HOST_KEY" >"$var/copy/known_hosts"

# copy_from ADDRESS PORT
copy_from() {
    timeout 25 ssh -F /dev/null -T -i "$var/copy/key" -l "$Q_USER" -p "$2" -o IdentitiesOnly=yes -o BatchMode=yes \
        -o ConnectTimeout=7 -o HostKeyAlias=source -o StrictHostKeyChecking=yes -o LogLevel=ERROR \
        -o UserKnownHostsFile="$var/copy/known_hosts" -- "$1" $(($(wc -c <"$partial") + 1)) \
        >>"$partial" 2>"$var/copy/errors"
}
is_in_mesh() {
    [ -n "$Q_MESH" ] && ip -4 route get "$Q_MESH" 2>/dev/null | grep -q " dev $interface "
}

if { is_in_mesh && copy_from "$Q_MESH" "$Q_MESH_PORT"; } || copy_from "$Q_HOST" "$Q_PORT"; then
    if [ "$(gzip -dc <"$partial" | sha256)" = "$Q_SUM" ]; then
        mv -f "$partial" "$Q_FILE"
        echo "copy complete"
        exit 0
    fi
    echo "failed the copy has a wrong checksum"
    rm -f "$partial"
# A login that fails can print a message, which is no progress.
elif [ "$(wc -c <"$partial")" -gt $((before + 16384)) ]; then
    echo "copy unfinished"
else
    echo "failed $(tail -n 1 "$var/copy/errors" | tr -d '\r')"
fi
