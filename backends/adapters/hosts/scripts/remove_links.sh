# Removes all peers from the mesh interface. Q_OWNER.

[ -e "$mesh/links" ] || exit 0
check_owner
lock
rm -f "$mesh/links"
if wg show "$interface" >/dev/null 2>&1; then
    set_links "$mesh/links"
fi
