# The files of the failover agent. Part of other scripts.

# Not the file of the mesh agent: a program that does not run here must not replace that one.
failover_program=$opt/bin/quorate-failover
failover_unit=/etc/systemd/system/quorate-failover.service
identity_unit=/etc/systemd/system/quorate-failover-identity.service
# The agent's own files.
failover_state=/var/lib/quorate-failover

failover_digest() {
    cat "$failover_unit" "$identity_unit" "$var/failover.json" 2>/dev/null | sha256sum | cut -d ' ' -f 1
}

# Prints the SHA-256 of the installed agent.
failover_sum() {
    sed -n 's/^# Program: //p' "$failover_unit" 2>/dev/null || true
}

# An agent of an earlier release is not confined, and uses the credentials of the cluster's administrator.
failover_is_sound() {
    systemd && systemctl -q is-active quorate-failover.service && grep -qs '^NoNewPrivileges=' "$failover_unit"
}

# The unit takes back what the agent has done.
remove_failover() {
    if [ -e "$failover_unit" ]; then
        systemctl disable --quiet --now quorate-failover.service
        rm -f "$failover_unit" "$identity_unit"
        systemctl daemon-reload
        # Forwarded ports outlast a restart of the agent.
        nft delete table ip quorate-udp 2>/dev/null || true
    fi
    rm -f "$failover_program" "$failover_program".* "$var/failover.json" "$var/failover" "$var/service-table.json" \
        "$var/withdrawn-endpoints" "$var/tainted-nodes" "$var/failover-identity.json"
    rm -rf "$failover_state" "$var/failover.previous"
}
