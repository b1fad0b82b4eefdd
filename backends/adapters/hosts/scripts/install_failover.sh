# Installs the failover agent, or gives it other settings, which it reads without a restart.
# After programs.sh. Q_OWNER; Q_PRINT; Q_SETTINGS; Q_PORT: where it listens.
# Q_UPDATE: not empty if the binary of a working agent may be replaced.
# Q_USES_API, Q_SERVICES: not empty if it calls the API server, or configures HAProxy for Services.

check_prepared
lock
systemd || fail 65 "the failover agent needs systemd"
has nft || install_packages nftables
has conntrack || install_packages conntrack

program_sum=$(failover_sum)
needs_program() {
    [ -x "$failover_program" ] && [ -n "$program_sum" ] || return 0
    if [ -n "$Q_UPDATE" ] && [ "$program_sum" != "${desired_sum:-$program_sum}" ]; then
        can_replace "$failover_program" || fail_rejected "$failover_program" failover
    else
        ! failover_is_sound && can_replace "$failover_program" &&
            { [ "$program_sum" != "$desired_sum" ] || ! is_desired "$failover_program"; }
    fi
}
previous=$var/failover.previous
if needs_program; then
    stage_program "$failover_program"
    if ! said=$("$failover_program.next" failover run --help 2>&1); then
        rm -f "$failover_program.next"
        fail 65 "the failover agent does not run on this machine ($(uname -m)): set --agent to a static agent" \
            "of this release for that architecture: $(echo "$said" | head -n 1)"
    fi
    # The rest has to finish even if the connection breaks.
    trap '' HUP PIPE
    # A binary without a unit has never run.
    [ -e "$failover_unit" ] || rm -f "$failover_program"
    if [ -e "$failover_program" ] && [ ! -e "$failover_program.previous" ]; then
        rm -rf "$previous"
        mkdir "$previous"
        for file in "$failover_unit" "$identity_unit" "$var/failover" "$var/failover.json"; do
            [ ! -e "$file" ] || cp -p "$file" "$previous/"
        done
    fi
    replace_program "$failover_program"
    program_sum=$desired_sum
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
[ ! -e "$failover_program.previous" ] || changed=yes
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
# Program: $program_sum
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

starts_listening() {
    tries=0
    until ss -Hltnp "sport = :$Q_PORT and not src 127.0.0.1" | grep -q quorate-fail; do
        tries=$((tries + 1))
        [ "$tries" -lt 100 ] || return 1
        sleep 0.1
    done
}
# The wait also lets a witness finish its first pings before the next witness restarts.
keeps_running() {
    set -- quorate-failover.service ${wants:+quorate-failover-identity.service}
    sleep 1
    processes=$(systemctl show -p MainPID "$@")
    sleep 3
    [ "$(systemctl show -p MainPID "$@")" = "$processes" ] && ! echo "$processes" | grep -qx MainPID=0
}
restore_agent() {
    restore_program "$failover_program"
    systemctl stop quorate-failover.service || true
    for file in "$failover_unit" "$identity_unit" "$var/failover" "$var/failover.json"; do
        if [ -e "$previous/${file##*/}" ]; then cp -p "$previous/${file##*/}" "$file"; else rm -f "$file"; fi
    done
    rm -rf "$previous"
    systemctl daemon-reload
    systemctl start quorate-failover.service && starts_listening ||
        fail 1 "quorate-failover.service starts neither with the new agent nor with the previous one"
    fail_rejected "$failover_program" failover
}

systemctl "${changed:+re}start" quorate-failover.service || true
if [ -e "$failover_program.previous" ]; then
    { starts_listening && keeps_running; } || restore_agent
    accept_program "$failover_program"
    rm -rf "$previous"
elif ! starts_listening; then
    journalctl -q --no-pager -n 10 -u quorate-failover.service >&2 || true
    fail 1 "quorate-failover.service does not start"
fi
echo "$Q_PRINT $(failover_digest)" | write_file "$var/failover"
