# Installs the failover agent, or gives it other settings, which it reads without a restart.
# Q_OWNER; Q_PRINT; Q_SETTINGS; Q_AGENT: sha256 of its program; Q_PORT: where it listens.

check_prepared
lock
systemd || fail 65 "the failover agent needs systemd"
has nft || install_packages nftables
has conntrack || install_packages conntrack

is_wanted() {
    [ -x "$1" ] && [ "$(sha256 <"$1")" = "$Q_AGENT" ]
}
if ! is_wanted "$failover_program"; then
    if ! is_wanted "$agent"; then
        echo "wants agent"
        exit 0
    fi
    ln -f "$agent" "$failover_program"
fi
if ! said=$("$failover_program" failover run --help 2>&1); then
    fail 65 "the failover agent does not run on this machine ($(uname -m)): give --agent a static quorate" \
        "of this release for it: $(echo "$said" | head -n 1)"
fi

# From here on there is something to remove.
echo 0 | write_file "$var/failover"
printf '%s\n' "$Q_SETTINGS" | write_file "$var/failover.json"
changed=
write_if_changed "$failover_unit" <<END
# Program: $Q_AGENT
[Unit]
Description=Failover agent of Quorate
After=quorate-mesh.service
StartLimitIntervalSec=0
[Service]
Nice=-10
ExecStart=$failover_program failover run
ExecStopPost=$failover_program failover undo
Restart=always
RestartSec=1
[Install]
WantedBy=multi-user.target
END
[ -z "$changed" ] || systemctl daemon-reload
enable_at_boot quorate-failover.service
systemctl "${changed:+re}start" quorate-failover.service
tries=0
until ss -Hltnp "sport = :$Q_PORT" | grep -q quorate-fail; do
    tries=$((tries + 1))
    if [ "$tries" -ge 100 ]; then
        journalctl -q --no-pager -n 10 -u quorate-failover.service >&2 || true
        fail 1 "quorate-failover.service does not start"
    fi
    sleep 0.1
done
echo "$Q_PRINT $(failover_digest)" | write_file "$var/failover"
