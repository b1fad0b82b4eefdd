# The part of a peer in the rotation of a node's mesh key. Q_OWNER; Q_DO: the action; Q_OLD, Q_NEW:
# the node's public keys; Q_ENDPOINT: its endpoint, or -; Q_ALLOWED: the addresses behind it. Nothing
# is stored here: the next update of the links has the final key.

check_prepared
lock
has_peer() {
    wg show "$interface" peers | grep -qxF "$1"
}

case $Q_DO in
announce)
    has_peer "$Q_OLD" || fail 1 "this machine has no tunnel to the node"
    endpoint=
    [ "$Q_ENDPOINT" = - ] || endpoint="endpoint $Q_ENDPOINT"
    wg set "$interface" peer "$Q_NEW" $endpoint persistent-keepalive 5
    ;;
move)
    has_peer "$Q_NEW" || fail 1 "this machine does not have the new key any more"
    # An address can belong to one key only, so it moves away from the old one.
    wg set "$interface" peer "$Q_NEW" allowed-ips "$Q_ALLOWED"
    ;;
check)
    # There was no handshake with the new key before the node switched.
    at=$(wg show "$interface" latest-handshakes | awk -v key="$Q_NEW" '$1 == key { print $2 }')
    if [ "${at:-0}" != 0 ]; then
        echo "shaken"
    else
        # Turning keepalives off and on sends one at once, which starts a handshake.
        wg set "$interface" peer "$Q_NEW" persistent-keepalive off
        wg set "$interface" peer "$Q_NEW" persistent-keepalive 5
    fi
    ;;
back)
    if has_peer "$Q_NEW"; then
        wg set "$interface" peer "$Q_NEW" remove
    fi
    if has_peer "$Q_OLD"; then
        wg set "$interface" peer "$Q_OLD" allowed-ips "$Q_ALLOWED"
    fi
    ;;
drop)
    if has_peer "$Q_OLD"; then
        wg set "$interface" peer "$Q_OLD" remove
    fi
    ;;
*) fail 65 "unknown action of a key rotation: $Q_DO" ;;
esac
