# Installs the failover agent, or gives it other settings, which it reads without a restart.
# Q_OWNER; Q_PRINT; Q_SETTINGS; Q_AGENT: sha256 of its program; Q_PORT: where it listens.
# Q_USES_API, Q_SERVICES: not empty if it calls the API server, or configures HAProxy for Services.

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
    fail 65 "the failover agent does not run on this machine ($(uname -m)): set --agent to a static Quorate" \
        "binary of this release for that architecture: $(echo "$said" | head -n 1)"
fi

# From here on there is something to remove.
echo 0 | write_file "$var/failover"
printf '%s\n' "$Q_SETTINGS" | write_file "$var/failover.json"
[ -n "$Q_SERVICES" ] || { select_proxy services && remove_proxy; }
hide_from_agent "$standby_home" "$standby_data"

# An agent of an earlier release has kept these files where a confined one cannot write.
take_over() {
    [ ! -e "$1" ] || { mkdir -p "${2%/*}" && mv -f "$1" "$2"; }
}
take_over "$var/withdrawn-endpoints" "$failover_state/withdrawn-endpoints"
take_over "$var/tainted-nodes" "$failover_state/tainted-nodes"
take_over /run/quorate-detours /run/quorate-failover/detours

# The agent sees neither the keys of Kubernetes nor the sockets of systemd and containerd, and can write only its own
# files. For Services it installs a unit for HAProxy, which such limits would not allow.
confinement() {
    [ -z "$Q_SERVICES" ] || return 0
    cat <<END
CapabilityBoundingSet=CAP_NET_ADMIN CAP_NET_RAW
ProtectSystem=strict
ProtectKernelTunables=yes
ProtectControlGroups=yes
PrivateDevices=yes
RestrictNamespaces=yes
TemporaryFileSystem=/etc/kubernetes:ro /run:ro /var:ro
InaccessiblePaths=-/etc/ssh -/etc/shadow
BindReadOnlyPaths=$var -/run/wireguard -/run/wireguard:/var/run/wireguard
END
}

changed=
# It stays once it is there, because the agent may have to take back what it did.
if [ -n "$Q_USES_API" ] || [ -e "$identity_unit" ]; then
    wants=Wants=quorate-failover-identity.service
    write_if_changed "$identity_unit" <<END
[Unit]
Description=Identity and webhook of Quorate's failover agent
PartOf=quorate-failover.service
After=quorate-failover.service
StartLimitIntervalSec=0
[Service]
$(cpu_priority 10 1000)
ExecStart=$failover_program failover identity
Restart=always
RestartSec=1
NoNewPrivileges=yes
CapabilityBoundingSet=
ProtectSystem=strict
ProtectHome=yes
ReadWritePaths=$var
END
fi
write_if_changed "$failover_unit" <<END
# Program: $Q_AGENT
[Unit]
Description=Failover agent of Quorate
After=quorate-mesh.service
${wants:-}
StartLimitIntervalSec=0
[Service]
$(cpu_priority 10 1000)
ExecStart=$failover_program failover run
ExecStopPost=$failover_program failover undo
Restart=always
RestartSec=1
StateDirectory=quorate-failover
RuntimeDirectory=quorate-failover
NoNewPrivileges=yes
ProtectHome=yes
$(confinement)
[Install]
WantedBy=multi-user.target
END
[ -z "$changed" ] || systemctl daemon-reload
enable_at_boot quorate-failover.service
systemctl "${changed:+re}start" quorate-failover.service
tries=0
until ss -Hltnp "sport = :$Q_PORT and not src 127.0.0.1" | grep -q quorate-fail; do
    tries=$((tries + 1))
    if [ "$tries" -ge 100 ]; then
        journalctl -q --no-pager -n 10 -u quorate-failover.service >&2 || true
        fail 1 "quorate-failover.service does not start"
    fi
    sleep 0.1
done
echo "$Q_PRINT $(failover_digest)" | write_file "$var/failover"
