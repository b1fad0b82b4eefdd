# Removes the mesh peer from a machine: interface, unit, key. Q_OWNER.

[ -e "$mesh" ] || [ -e "$unit" ] || exit 0
check_owner
lock
remove_access
close_other_firewall
mesh_down
rm -f "$unit"
systemd && systemctl daemon-reload
rm -rf "$mesh" "${opt:?}/bin" "$opt/programs"
