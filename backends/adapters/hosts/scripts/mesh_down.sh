# Starts and stops the mesh agent, and removes the interface. Part of other scripts.

# Whether the agent runs without a service manager. Its process id may belong to another process by
# now, and a zombie has no command line.
agent_runs() {
    [ -e "$pidfile" ] || return 1
    read -r pid <"$pidfile" || return 1
    tr '\0' ' ' <"/proc/$pid/cmdline" 2>/dev/null | grep -q "$interface"
}

# Without a service manager, the agent is a separate process, without our lock and pipes.
start_agent() {
    # shellcheck disable=SC2046 # a list of words
    setsid $(nice_prefix 15) "$agent" mesh run --interface "$interface" --mtu "$(peer_setting mtu)" \
        </dev/null >"$var/mesh.log" 2>&1 9>&- &
    echo $! | write_file "$pidfile"
}

stop_agent() {
    if agent_runs; then
        kill "$pid" 2>/dev/null || true
        # The interface disappears with its process.
        tries=0
        while agent_runs && [ "$tries" -lt 50 ]; do
            tries=$((tries + 1))
            sleep 0.1
        done
    fi
    rm -f "$pidfile"
}

# Removes the interface and all that keeps it up.
mesh_down() {
    if systemd && [ -e "$unit" ]; then
        systemctl disable --quiet --now quorate-mesh.service || true
    fi
    stop_agent
    if ip link show dev "$interface" >/dev/null 2>&1; then
        ip link delete dev "$interface" 2>/dev/null || true
    fi
    rm -f "/run/wireguard/$interface.sock"
}
