# Prints the active traffic share, and for each listener with an old cluster the healthy servers, all servers
# and the connections of both sides. Q_OWNER; Q_END: `old` or `new` to first end the connections of that side.

require_old_cluster

# Prints backend, side, and both addresses of the connections that processes from before a reload have to
# servers. Those processes have no runtime API and run no health checks, so their sockets are counted.
former_connections() {
    current=$(ask_haproxy "show info" | sed -n 's/^Pid: //p')
    [ -n "$current" ] || fail 1 "HAProxy does not respond"
    former=$(proxy_workers "$(proxy_master)" | grep -vx "$current" | tr '\n' '|')
    [ -n "$former" ] || return 0
    sockets=$(ss -Htnp state established)
    echo "$sockets" | awk -v owner="pid=(${former%|})," -v mesh="$(peer_setting address 2>/dev/null)" '
        function port(address) { sub(/.*:/, "", address); return address }
        NR == FNR {
            if ($1 == "bind") listens[port($2)]
            if ($2 == "old-cluster") backends["new", $6] = backends["old", $7] = $4
            if ($1 == "server" && $4 == "id") nodes[$3]
            next
        }
        $0 ~ owner && !(port($3) in listens) {
            side = ($4 in nodes || index($3, mesh ":") == 1) ? "new" : "old"
            if ((side, port($4)) in backends) print backends[side, port($4)], side, $3, $4
        }' "$proxy_config" -
}

read_traffic() {
    leftovers=$(former_connections)
    statistics=$(ask_haproxy "show stat")
    [ -n "$statistics" ] || fail 1 "HAProxy does not respond"
}

# side_rows BACKEND SIDE: prints the statistics of one side of a listener.
side_rows() {
    [ "$2" = new ] || set -- "$1_old(_tcp)?"
    echo "$statistics" | grep -E "^$1,"
}

# side_traffic BACKEND SIDE: prints the numbers of healthy servers, of servers and of connections. Several
# servers can have the same address. The columns are 5: connections, 18: status, 74: address.
side_traffic() {
    side_rows "$1" "$2" | awk -F, -v open="$(echo "$leftovers" | grep -c "^$1 $2 ")" '
        $2 == "BACKEND" { open += $5; next }
        $1 ~ /_tcp$/ || $18 ~ /^MAINT/ || $74 == "" { next }
        { servers += !seen[$74]++; if ($18 ~ /^UP/) healthy += !up[$74]++ }
        END { print healthy + 0, servers + 0, open }'
}

# end_connections SIDE OTHER PERCENT: ends the connections of a side, if the share is still PERCENT and the
# clients can reconnect to the other side.
end_connections() {
    shifted_listeners "$proxy_config" | while read -r _ backend _; do
        [ "$(active_percent)" = "$3" ] || break
        case $(side_traffic "$backend" "$2") in "0 "*) continue ;; esac
        side_rows "$backend" "$1" | awk -F, '$2 != "BACKEND" && $5 > 0 { print $1 "/" $2 }' |
            while read -r server; do ask_haproxy "shutdown sessions server $server"; done
        # On a kernel that cannot close sockets, these connections stay until their process ends.
        echo "$leftovers" | awk -v side="$backend $1" '$1 " " $2 == side { print "or ( src", $3, "and dst", $4, ")" }' |
            xargs -r -L 100 sh -c 'shift; ss -HKtn state established "$*"' ss || true
    done >/dev/null
    read_traffic
}

read_traffic
case $Q_END in
old) end_connections old new 100 ;;
new) end_connections new old 0 ;;
esac
lock_share
echo "share $epoch $step $(active_percent)"
exec 8>&-
shifted_listeners "$proxy_config" | while read -r listener backend _; do
    echo "listener $listener $(side_traffic "$backend" old) $(side_traffic "$backend" new)"
done
