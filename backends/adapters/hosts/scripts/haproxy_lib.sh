# Helpers for Quorate's own HAProxies: load balancer, API proxy, and that for Services. Part of other scripts.

# select_proxy NAME: selects one of them and sets its paths.
select_proxy() {
    proxy=$1
    proxy_config=$etc/$proxy.cfg
    proxy_unit=/etc/systemd/system/quorate-$proxy.service
    proxy_pid=/run/quorate-$proxy.pid
    proxy_log=$var/$proxy.log
}

# needrestart would restart the proxies after an upgrade of a library, on all machines at about the same time, and
# break their connections. Ubuntu runs it after unattended upgrades.
needrestart_more=/etc/needrestart/conf.d/quorate.conf
keep_from_needrestart() {
    [ -d "${needrestart_more%/*}" ] || return 0
    # shellcheck disable=SC2016 # Perl
    echo '$nrconf{override_rc}{qr(^quorate-)} = 0;' | write_if_changed "$needrestart_more"
}

# Prints the process id of the master; nothing if it does not run. A stored id may belong to another
# process by now.
proxy_master() {
    if systemd; then
        systemctl show -p MainPID "quorate-$proxy.service" | sed 's/^MainPID=0*//'
    elif [ -e "$proxy_pid" ] && read -r pid <"$proxy_pid" &&
        tr '\0' ' ' 2>/dev/null <"/proc/$pid/cmdline" | grep -qF " $proxy_config "; then
        echo "$pid"
    fi
}

# proxy_workers PID: prints the worker processes of a master that serve. They leave the user root as
# soon as they have bound all ports. Since HAProxy 3.1 a worker reads its configuration itself, and may
# end before that.
proxy_workers() {
    for status in $(grep -l "^PPid:[[:space:]]*$1\$" /proc/[0-9]*/status 2>/dev/null); do
        ! grep -q '^Uid:[[:space:]]*[1-9]' "$status" 2>/dev/null || echo "$status"
    done | sed 's|^/proc/||; s|/status$||'
}

# Prints our block of /etc/hosts.
hosts_block() {
    [ ! -e /etc/hosts ] || sed -n '/^# Quorate: begin$/,/^# Quorate: end$/p' /etc/hosts
}

# write_hosts_block LINES: replaces our block of /etc/hosts; removes it if there are no lines.
write_hosts_block() {
    [ -e /etc/hosts ] || [ -n "$1" ] || return 0
    {
        [ ! -e /etc/hosts ] || sed '/^# Quorate: begin$/,/^# Quorate: end$/d' /etc/hosts
        [ -z "$1" ] || printf '# Quorate: begin\n%s\n# Quorate: end\n' "$1"
    } >"$var/hosts.new"
    if ! cmp -s "$var/hosts.new" /etc/hosts; then
        # In some containers the file is a mount point, which cannot be replaced.
        cp "$var/hosts.new" /etc/hosts.quorate
        chmod 0644 /etc/hosts.quorate
        mv -f /etc/hosts.quorate /etc/hosts 2>/dev/null || {
            cat "$var/hosts.new" >/etc/hosts
            rm -f /etc/hosts.quorate
        }
    fi
    rm -f "$var/hosts.new"
}

# Prints a digest of its files.
proxy_digest() {
    {
        cat "$proxy_config" "$var/$proxy.json" 2>/dev/null || true
        [ "$proxy" != api-proxy ] || hosts_block
    } | sha256sum | cut -d ' ' -f 1
}

# Whether it runs, and starts at boot if there is systemd.
proxy_works() {
    master=$(proxy_master)
    [ -n "$master" ] && [ -n "$(proxy_workers "$master")" ] || return 1
    ! systemd || systemctl -q is-enabled "quorate-$proxy.service"
}

# Whether HAProxy 3.3 and newer reject its configuration, because a frontend and a backend have one
# name. Earlier versions of Quorate wrote it so.
proxy_is_outdated() {
    awk '$1 == "frontend" { front[$2] } $1 == "backend" && $2 in front { found = 1 }
        END { exit !found }' "$proxy_config" 2>/dev/null
}

# shifted_listeners FILE: prints the listeners of a configuration that have an old cluster: name, backend,
# port, and the ports of the new and the old cluster.
shifted_listeners() {
    [ ! -e "$1" ] || sed -n 's/^ *# old-cluster //p' "$1"
}

# Sets epoch, step and percent to the stored traffic share of the new cluster.
share_map=$etc/share.map
read_share() {
    epoch=0 step=0 percent=0
    [ ! -e "$share_map" ] || { read -r _ epoch && read -r _ step && read -r _ percent; } <"$share_map"
}

# Prints the stored share and the listeners that use it, if there are any.
print_share() {
    listeners=$(shifted_listeners "$etc/balancer.cfg" | awk '{ printf " %s", $1 }')
    [ -z "$listeners" ] || ! read_share || echo "share $epoch $step $percent$listeners"
}

# Removes it.
remove_proxy() {
    if systemd; then
        if [ -e "$proxy_unit" ]; then
            systemctl disable --quiet --now "quorate-$proxy.service" || true
            rm -f "$proxy_unit"
            systemctl daemon-reload
        fi
    else
        master=$(proxy_master)
        # The workers end with the master.
        [ -z "$master" ] || kill "$master" 2>/dev/null || true
    fi
    rm -f "$proxy_config" "$proxy_config.new" "$proxy_config.before" "$proxy_pid" "$proxy_log"
    rm -f "/run/quorate-$proxy.sock" "$var/$proxy" "$var/$proxy.json"
    [ "$proxy" != balancer ] || rm -f "$share_map"
    [ "$proxy" != api-proxy ] || write_hosts_block ""
}
