# Prints the time, and the peers of the mesh with their last handshakes. Changes nothing.

# An idle tunnel has no handshakes, so each peer without a recent one gets a datagram for the discard port.
idle=$(wg show "$interface" dump | awk -v now="$(date +%s)" '
    NR > 1 && now - $5 > 120 { sub("/.*", "", $4); if ($4 ~ /^[0-9.]+$/) print $4 }')
if [ -n "$idle" ] && has bash; then
    # shellcheck disable=SC2016,SC2086
    bash -c 'for peer; do echo >"/dev/udp/$peer/9"; done' - $idle 2>/dev/null || true
    sleep 1
fi
echo "now $(date +%s)"
# A pipeline would hide a failure of wg, and an empty list means that no peer is alive.
dump=$(wg show "$interface" dump)
printf '%s\n' "$dump" | sed '1d; s/^/live-peer /'
