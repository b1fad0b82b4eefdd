# The part of the node in the rotation of its mesh key. Q_OWNER; Q_DO: the action; Q_NEW: the new
# public key, if it exists; Q_RETURN: the script that restores the old key; Q_PATIENCE: after how many
# seconds. While the file key.new exists, the new key is not confirmed, and a reboot uses the old one.

check_prepared
lock
wg show "$interface" >/dev/null 2>&1 || fail 1 "the interface $interface does not exist"
now=$(wg show "$interface" public-key)
old=$(public_key "$mesh/key")
new=
[ ! -s "$mesh/key.new" ] || new=$(public_key "$mesh/key.new")

case $Q_DO in
make)
    [ "$now" = "$old" ] || fail 75 "another key rotation is running on this machine"
    wg genkey | write_file "$mesh/key.new"
    echo "key $(public_key "$mesh/key.new")"
    ;;
switch)
    [ "$new" = "$Q_NEW" ] || fail 65 "the new key does not exist any more"
    printf '%s\n' "$Q_RETURN" | write_file "$mesh/return.sh"
    # Start the dead man's switch first.
    run_later "$Q_PATIENCE" "$mesh/return.sh"
    use_key "$mesh/key.new"
    # Turning keepalives off and on sends one at once, which starts a handshake.
    for peer in $(wg show "$interface" peers); do
        wg set "$interface" peer "$peer" persistent-keepalive off
        wg set "$interface" peer "$peer" persistent-keepalive 5
    done
    ;;
ask)
    echo "key $now"
    ;;
confirm)
    if [ -z "$new" ] && [ "$old" = "$Q_NEW" ] && [ "$now" = "$Q_NEW" ]; then
        exit 0
    fi
    [ "$new" = "$Q_NEW" ] && [ "$now" = "$Q_NEW" ] || fail 65 "the old key was restored already"
    # Replaces the old key in one step.
    mv -f "$mesh/key.new" "$mesh/key"
    set_links "$mesh/links"
    ;;
return)
    use_key "$mesh/key"
    rm -f "$mesh/key.new"
    set_links "$mesh/links"
    ;;
*) fail 65 "unknown action of a key rotation: $Q_DO" ;;
esac
