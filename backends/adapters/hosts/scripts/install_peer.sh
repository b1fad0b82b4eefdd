# Sets up the mesh interface of a machine, also for reboots, and what reaches the machine past the mesh.
# After access.sh, set_access.sh, other_firewalls.sh and other_cluster.sh. Prints its public key.
# Q_OWNER; Q_PRINT; Q_ADDRESS; Q_PORT; Q_MTU;
# Q_UP: the script for boots; Q_AGENT: sha256 of the agent's binary, or empty where there is none.
# Q_AGENT_VERIFIED: set if the upload has just verified that checksum.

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
if [ $plane = agent ]; then
    [ -n "$Q_AGENT" ] || fail 65 "this kernel has no WireGuard, and there is no mesh agent to upload"
    [ -c /dev/net/tun ] || fail 65 "this kernel has neither WireGuard nor /dev/net/tun for the mesh agent"
    if [ ! -x "$agent" ] || { [ -z "${Q_AGENT_VERIFIED:-}" ] && [ "$(sha256 <"$agent")" != "$Q_AGENT" ]; }; then
        echo "wants agent"
        exit 0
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
agent $([ $plane = kernel ] || echo "$Q_AGENT")
fingerprint 0
END
printf '%s\n' "$Q_UP" | write_file "$mesh/up.sh"

# Whether the running agent can stay: it restarts if its binary or the MTU has changed.
agent_can_stay() {
    echo "$before" | grep -qx "agent $Q_AGENT" && echo "$before" | grep -qx "mtu $Q_MTU"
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
        # Without a service manager: as a separate process, without our lock and pipes.
        # shellcheck disable=SC2046 # a list of words
        setsid $(nice_prefix 15) "$agent" mesh run --interface "$interface" --mtu "$Q_MTU" \
            </dev/null >"$var/mesh.log" 2>&1 9>&- &
        echo $! | write_file "$pidfile"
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
