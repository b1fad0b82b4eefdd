# Sets the peers of the mesh interface. Q_OWNER; Q_LINKS: the list, with its fingerprint in the first
# line; Q_PRIVATE: the address at which neighbours in its provider's network connect, if it has any;
# Q_PUBLIC: that for clients, which may be another one after a start.

check_prepared
lock
[ -e "$mesh/peer" ] || fail 1 "the machine has no mesh peer"
wg show "$interface" >/dev/null 2>&1 || fail 1 "the interface $interface does not exist"
printf '%s\n' "$Q_LINKS" | write_file "$mesh/links.next"
set_links "$mesh/links.next"
if [ -n "$Q_PRIVATE" ] && ! ip -4 -o address | grep -qF " $Q_PRIVATE/"; then
    fail 1 "its provider gives it the private address $Q_PRIVATE, but no interface has that address, so its" \
        "neighbors cannot reach it: reboot the machine, and apply again"
fi
[ ! -e "$var/public" ] || printf '%s\n' "$Q_PUBLIC" | write_file "$var/public"
# Stored last, so that the stored list is always an applied one.
mv -f "$mesh/links.next" "$mesh/links"
