# Helpers for listeners that also forward to an old cluster. Part of other scripts, after haproxy_lib.sh.

balancer_socket=/run/quorate-balancer.sock

# ask_haproxy COMMAND [SOCKET]: prints the response to a command of HAProxy's runtime API.
ask_haproxy() {
    echo "$1" | socat -t 2 - "UNIX-CONNECT:${2:-$balancer_socket}"
}

# Locks and reads the share until descriptor 8 is closed. The share has its own lock, so that a long
# installation does not delay the way back.
lock_share() {
    exec 8>"$var/share.lock"
    flock -w 10 8 || fail 75 "another command is changing the traffic share"
    read_share
}

# store_share EPOCH STEP PERCENT: stores the share on disk, unless the stored one is newer.
store_share() {
    if [ -e "$share_map" ]; then
        [ $(($1 != epoch ? $1 > epoch : $2 != step ? $2 > step : $3 < percent)) = 1 ] || return 0
    fi
    printf 'epoch %s\nstep %s\npercent %s\n' "$@" >"$share_map.new"
    chmod 0644 "$share_map.new"
    sync "$share_map.new"
    mv -f "$share_map.new" "$share_map"
    sync "$etc"
    read_share
}

# Gives the stored share to the running HAProxy.
activate_share() {
    ask_haproxy "set map $share_map step $step; set map $share_map percent $percent" >/dev/null || true
    [ "$(active_percent)" = "$percent" ] ||
        fail 1 "HAProxy does not respond; it will use the share of $percent% when it starts"
}

active_percent() {
    ask_haproxy "show map $share_map" | awk '$2 == "percent" { print $3 }'
}

# config_section FILE HEADING: prints one section of a configuration.
config_section() {
    awk -v heading="$2" '/^[a-z]/ { inside = $0 == heading } inside && NF' "$1"
}

# check_old_cluster LISTENER BACKEND: runs the health checks of a backend of the new configuration in a
# temporary HAProxy, and ends the script unless a server passes.
check_old_cluster() {
    socket=/run/quorate-check.sock
    {
        printf 'global\n    maxconn 100\n    stats socket %s mode 600\n' "$socket"
        for heading in defaults "resolvers system" "backend $2"; do
            config_section "$proxy_config.new" "$heading"
        done
    } >"$var/check.cfg"
    timeout 30 haproxy -db -f "$var/check.cfg" >/dev/null 2>&1 9>&- &
    checker=$!
    for _ in $(seq 40); do
        sleep 0.2
        # The columns are the status, the HTTP status code and the description of the last check.
        results=$(ask_haproxy "show stat -1 4 -1" "$socket" 2>/dev/null |
            awk -F, 'NR > 1 && $37 != "" { sub(/^[*] /, "", $37); print $37, $66 ($38 ? " " $38 : "") }')
        case $results in *L[47]OK*) break ;; esac
    done
    kill "$checker" 2>/dev/null || true
    wait "$checker" || true
    rm -f "$socket" "$var/check.cfg"
    case $results in *L[47]OK*) return 0 ;; esac
    reason=$(echo "$results" | sed -n '1s/^[^ ]* //p')
    fail 65 "the listener $1 was not changed, because the old cluster fails its health check" \
        "(${reason:-no address was found}): correct \`oldCluster\`, or allow connections from this machine"
}

# Runs before $proxy_config.new takes effect: stores the share, and refuses changes that would send a
# listener's clients to a cluster that is not known to work.
prepare_old_cluster() {
    shifted=" $Q_SHIFTED $(shifted_listeners "$proxy_config" | awk '{ printf "%s ", $3 }')"
    wanted_listeners=$(shifted_listeners "$proxy_config.new")
    case $shifted$wanted_listeners in *[0-9]*) ;; *) return 0 ;; esac
    has socat || install_packages socat
    lock_share
    # shellcheck disable=SC2086 # three numbers
    store_share $Q_SHARE
    exec 8>&-
    for port in $Q_DIRECT; do
        case $shifted in *" $port "*) ;; *) continue ;; esac
        [ "$percent" = 100 ] || fail 65 "the old cluster still gets $((100 - percent))% of the" \
            "connections to port $port: restore \`oldCluster\`, and run \`quorate traffic shift FILE 100\`" \
            "before you remove it"
    done
    while read -r listener backend port _; do
        grep -qs "^frontend .*:$port\$" "$proxy_config" "$etc/services.cfg" || continue
        [ "$(config_section "$proxy_config" "backend ${backend}_old")" = \
            "$(config_section "$proxy_config.new" "backend ${backend}_old")" ] ||
            check_old_cluster "$listener" "${backend}_old"
    done <<END
$wanted_listeners
END
}

# Runs after a reload, during which the share may have changed.
finish_old_cluster() {
    [ -n "$(shifted_listeners "$proxy_config")" ] || return 0
    lock_share
    activate_share
    exec 8>&-
    note "listeners with \`oldCluster\` send $percent% of new connections to this cluster"
}

# Selects the load balancer, and ends the script if it has no old cluster.
require_old_cluster() {
    check_prepared
    select_proxy balancer
    [ -n "$(shifted_listeners "$proxy_config")" ] ||
        fail 65 "this machine has no listener with \`oldCluster\` yet: run \`quorate apply\`"
}
