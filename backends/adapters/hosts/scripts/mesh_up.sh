# Configures the mesh interface from the stored settings: key, port, address, MTU, peers, routes. It
# is stored on the machine for every boot and every start of the agent, and is part of other scripts.

# set_links FILE: sets the peers of a list (key, endpoint or -, seconds or off, addresses) and the
# routes to their addresses. Changes only what differs, so that sessions survive.
set_links() {
    list=$1
    [ -e "$list" ] || list=/dev/null
    wg show "$interface" dump | sed 1d >"$mesh/live.new"
    changes=$(awk '
        function same(a, b,    x, y, seen, i, n) {
            n = split(a, x, ",")
            if (n != split(b, y, ",")) return 0
            for (i = 1; i <= n; i++) seen[x[i]] = 1
            for (i = 1; i <= n; i++) if (!(y[i] in seen)) return 0
            return 1
        }
        FILENAME == ARGV[1] {
            if ($1 != "#") want[$1] = $2 " " $3 " " $4
            next
        }
        {
            split($0, live, "\t")
            key = live[1]
            if (!(key in want)) { print "peer " key " remove"; next }
            split(want[key], w, " ")
            delete want[key]
            change = ""
            if (live[2] != "(none)") change = change " preshared-key /dev/null"
            if (w[1] != "-" && w[1] != live[3]) change = change " endpoint " w[1]
            if (w[2] != live[8]) change = change " persistent-keepalive " w[2]
            if (!same(w[3], live[4])) change = change " allowed-ips " w[3]
            if (change != "") print "peer " key change
        }
        END {
            for (key in want) {
                split(want[key], w, " ")
                change = "peer " key " persistent-keepalive " w[2] " allowed-ips " w[3]
                if (w[1] != "-") change = change " endpoint " w[1]
                print change
            }
        }' "$list" "$mesh/live.new")
    rm -f "$mesh/live.new"
    # Has only keys, numbers and addresses, and is split into words on purpose.
    [ -z "$changes" ] || wg set "$interface" $changes

    ip -4 route show dev "$interface" >"$mesh/routes.new"
    awk -v dev="$interface" '
        FILENAME == ARGV[1] {
            if ($1 == "#") next
            n = split($4, a, ",")
            for (i = 1; i <= n; i++) { sub(/\/32$/, "", a[i]); want[a[i]] = 1 }
            next
        }
        { if ($1 in want) delete want[$1]; else print "route del " $1 " dev " dev }
        END { for (to in want) print "route replace " to " dev " dev }
        ' "$list" "$mesh/routes.new" | ip -batch -
    rm -f "$mesh/routes.new"
}

mesh_up() {
    plane=$(peer_setting plane)
    if [ "$plane" = kernel ]; then
        ip link show dev "$interface" >/dev/null 2>&1 ||
            ip link add dev "$interface" type wireguard
    else
        # The agent creates it within 10 s.
        tries=0
        until wg show "$interface" >/dev/null 2>&1; do
            tries=$((tries + 1))
            [ "$tries" -lt 100 ] || fail 1 "the mesh agent did not create $interface within 10 s"
            sleep 0.1
        done
    fi
    use_key "$mesh/key"
    port=$(peer_setting port)
    # Some implementations open a new socket even for the same port.
    if [ "$(wg show "$interface" listen-port)" != "$port" ]; then
        wg set "$interface" listen-port "$port"
    fi
    address=$(peer_setting address)
    ip -4 -o address show dev "$interface" | awk '{ print $4 }' | while read -r other; do
        [ "${other%/32}" = "$address" ] || ip address del "$other" dev "$interface"
    done
    ip -4 address replace "$address/32" dev "$interface"
    ip link set dev "$interface" mtu "$(peer_setting mtu)"
    ip link set dev "$interface" up ||
        fail 65 "$interface does not come up; check whether another program uses UDP port $port"
    # Packets through a hub have source addresses with another route back.
    (echo 2 >"/proc/sys/net/ipv4/conf/$interface/rp_filter") 2>/dev/null || true
    set_links "$mesh/links"
}
