# Prints the host settings of a machine, and the digests that their files have now. Changes nothing.

[ ! -e "$var/host-settings/applied" ] || sed 's/^/host-setting /' "$var/host-settings/applied"
if [ -s "$var/host-settings/files" ]; then
    xargs sha256sum <"$var/host-settings/files" 2>/dev/null | sed 's/^/host-file /'
fi
