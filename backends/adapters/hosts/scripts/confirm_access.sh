# Ends the trial of a machine's packet filter and keys: this script has come over a new connection, so
# they let Quorate in. Q_OWNER; Q_PRINT: fingerprint of the peer.

check_prepared
lock
rm -rf "$access/confirmed"
mv "$access/next" "$access/confirmed" 2>/dev/null ||
    fail 75 "the machine rolled back its new host firewall and keys, because they were not confirmed in time"
for setting in rules keys unfiltered; do
    if [ -e "$access/confirmed/$setting" ]; then
        mv -f "$access/confirmed/$setting" "$access/$setting"
    else
        rm -f "$access/$setting"
    fi
done
note_filter
if [ ! -e "$access/rules" ]; then
    remove_filter_units
elif systemd; then
    changed=
    write_if_changed "$filter_unit" <<END
$(filter_unit_text)
END
    write_if_changed "$filter_watch" <<END
$(filter_watch_text)
END
    [ -z "$changed" ] || systemctl daemon-reload
    enable_at_boot quorate-firewall.service
    enable_at_boot quorate-firewall.path
    systemctl start quorate-firewall.path
fi
rm -rf "$access/confirmed"
# Last, because the fingerprint means that all of the above is done.
sed "s/^fingerprint .*/fingerprint $Q_PRINT/" "$mesh/peer" | write_file "$mesh/peer"
