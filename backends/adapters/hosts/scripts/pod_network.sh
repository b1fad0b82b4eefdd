# Routing for the built-in pod network: pods reach each other with their own addresses, and everything
# else with the address of their machine. Stored on the machine for every boot; also part of other
# scripts.

set_pod_routes() {
    read -r subnet all <"$var/pods"
    for table in nat filter; do
        iptables -w -t "$table" -N QUORATE-PODS 2>/dev/null || true
        iptables -w -t "$table" -F QUORATE-PODS
    done
    iptables -w -t nat -A QUORATE-PODS -s "$subnet" ! -d "$all" -j MASQUERADE
    # Some machines, such as those with Docker, drop forwarded packets by default. Pods are reached by
    # pods, by the mesh, by answers, and by ports that this machine forwards to them; neighbours in the
    # machine's own network get no further.
    iptables -w -A QUORATE-PODS -i quorate-pods -s "$all" -j ACCEPT
    iptables -w -A QUORATE-PODS -i quorate0 -d "$all" -j ACCEPT
    iptables -w -A QUORATE-PODS -m conntrack --ctstate ESTABLISHED,RELATED,DNAT -d "$all" -j ACCEPT
    iptables -w -A QUORATE-PODS -d "$all" -j DROP
    iptables -w -t nat -C POSTROUTING -j QUORATE-PODS 2>/dev/null ||
        iptables -w -t nat -A POSTROUTING -j QUORATE-PODS
    iptables -w -C FORWARD -j QUORATE-PODS 2>/dev/null ||
        iptables -w -A FORWARD -j QUORATE-PODS
}

remove_pod_routes() {
    has iptables || return 0
    iptables -w -t nat -D POSTROUTING -j QUORATE-PODS 2>/dev/null || true
    iptables -w -D FORWARD -j QUORATE-PODS 2>/dev/null || true
    for table in nat filter; do
        iptables -w -t "$table" -F QUORATE-PODS 2>/dev/null || true
        iptables -w -t "$table" -X QUORATE-PODS 2>/dev/null || true
    done
    # Interfaces of pods that are left over.
    for link in /sys/class/net/quorate-pods/brif/*; do
        ip link delete dev "${link##*/}" 2>/dev/null || true
    done
    ip link delete dev quorate-pods 2>/dev/null || true
    rm -rf /var/lib/cni/networks/quorate
}
