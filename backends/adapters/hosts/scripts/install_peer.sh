# Sets up the mesh interface of a machine, also for reboots, and what reaches the machine past the mesh.
# After programs.sh, access.sh, set_access.sh, other_firewalls.sh and other_cluster.sh. Prints its public key.
# Q_OWNER; Q_PRINT; Q_ADDRESS; Q_PORT; Q_MTU; Q_UP: the script for boots.

check_prepared
# A machine that becomes no node can share the mesh with another cluster, but not a packet filter.
if [ -n "$Q_RULES" ] && [ ! -e "$mesh/peer" ]; then
    refuse_other_cluster "the host firewall would close its ports" "set \`spec.firewall.machines\` to false"
fi
lock
mkdir -p "$mesh"

# The private key is created here and never leaves the machine.
if [ ! -s "$mesh/key" ]; then
    wg genkey | write_file "$mesh/key"
fi
public=$(public_key "$mesh/key") || fail 1 "$mesh/key is not a valid key: remove the file"

# WireGuard of the kernel if it has that, else our own agent. What runs already stays.
plane=
if [ -e "$mesh/peer" ] && ip link show dev "$interface" >/dev/null 2>&1; then
    plane=$(peer_setting plane)
fi
if [ -z "$plane" ]; then
    plane=agent
    if ip link add dev quorate-try type wireguard 2>/dev/null; then
        ip link delete dev quorate-try
        plane=kernel
    fi
fi
agent_sum=
if [ $plane = agent ]; then
    [ -c /dev/net/tun ] || fail 65 "this kernel has neither WireGuard nor /dev/net/tun for the mesh agent"
    [ ! -x "$agent" ] || [ ! -e "$mesh/peer" ] || agent_sum=$(peer_setting agent)
    # A running agent stays, because update_mesh_agent.sh replaces it on one machine at a time.
    if [ -z "$agent_sum" ] || { ! wg show "$interface" >/dev/null 2>&1 && can_replace "$agent"; }; then
        stage_program "$agent"
        mv -f "$agent.next" "$agent"
        agent_sum=$desired_sum
    fi
fi

open_other_firewall

# A new machine gets its filter also after an interruption. Peers of a release without filters lack this.
[ -e "$mesh/peer" ] || mkdir -p "$access"
before=$(cat "$mesh/peer" 2>/dev/null || true)
write_file "$mesh/peer" <<END
address $Q_ADDRESS
port $Q_PORT
mtu $Q_MTU
plane $plane
agent $agent_sum
fingerprint 0
END
printf '%s\n' "$Q_UP" | write_file "$mesh/up.sh"

# Whether the running agent can stay: it restarts if its binary or the MTU has changed.
agent_can_stay() {
    echo "$before" | grep -qx "agent $agent_sum" && echo "$before" | grep -qx "mtu $Q_MTU"
}

unit_text() {
    echo "[Unit]"
    echo "Description=Mesh of Quorate"
    echo "Wants=network-online.target"
    echo "After=network-online.target"
    # Restart it without limit.
    echo "StartLimitIntervalSec=0"
    echo "[Service]"
    if [ $plane = kernel ]; then
        echo "Type=oneshot"
        echo "RemainAfterExit=yes"
        echo "ExecStart=/bin/sh $mesh/up.sh"
    else
        # All traffic between machines, etcd's included, goes through the agent.
        cpu_priority 15 3000
        echo "ExecStart=$agent mesh run --interface $interface --mtu $Q_MTU"
        echo "ExecStartPost=/bin/sh $mesh/up.sh"
        echo "Restart=always"
        echo "RestartSec=1"
    fi
    echo "[Install]"
    echo "WantedBy=multi-user.target"
}

if systemd; then
    unit_text >"$unit.new"
    if ! cmp -s "$unit.new" "$unit"; then
        mv "$unit.new" "$unit"
        chmod 0644 "$unit"
        systemctl daemon-reload
        enable_at_boot quorate-mesh.service
    fi
    rm -f "$unit.new"
    if [ $plane = agent ] && agent_can_stay && systemctl -q is-active quorate-mesh.service; then
        mesh_up
    else
        systemctl restart quorate-mesh.service || {
            journalctl -q --no-pager -n 10 -u quorate-mesh.service >&2 || true
            fail 1 "quorate-mesh.service does not start"
        }
    fi
elif [ $plane = agent ]; then
    if ! { agent_runs && agent_can_stay; }; then
        mesh_down
        start_agent
    fi
    mesh_up
else
    mesh_up
fi
set_access
if [ -n "$trial" ]; then
    echo "wants confirmation"
else
    # Last, because the fingerprint means that all of the above is done.
    sed "s/^fingerprint .*/fingerprint $Q_PRINT/" "$mesh/peer" | write_file "$mesh/peer"
fi
echo "key $public"
