# Who reaches a machine past the mesh: its packet filter, one table of nftables, and our block in the
# `authorized_keys` of the user as whom Quorate logs in. Part of other scripts.
#
# Settings in $access are confirmed ones, and those in $access/next are on trial: a timer takes them
# back. Whoever renames `next` first decides, so no lock is needed.

access=$var/access
filter_unit=/etc/systemd/system/quorate-firewall.service
filter_watch=/etc/systemd/system/quorate-firewall.path

# A file with further ports of ssh: at boot sshd does not listen yet.
known_ports=/dev/null

# Prints the TCP ports at which ssh accepts logins here: of this connection, of sshd's settings, and of
# its open sockets.
ssh_ports() {
    {
        cat "$known_ports" 2>/dev/null || true
        echo "${SSH_CONNECTION:-}" | cut -d ' ' -f 4
        cat /etc/ssh/sshd_config /etc/ssh/sshd_config.d/*.conf 2>/dev/null |
            sed -n 's/^ *[Pp][Oo][Rr][Tt][ =]*//p'
        ss -Hltnp 2>/dev/null | awk '/"(sshd|dropbear)"/ && $4 !~ /^(127\.|\[::1\])/ {
            sub(/.*:/, "", $4); print $4 }'
        ! systemd || systemctl show -p Listen ssh.socket sshd.socket 2>/dev/null |
            sed -n 's/^Listen=.*:\([0-9]*\) (Stream)$/\1/p'
    } | grep -x '[1-9][0-9]*' | sort -un | grep . || echo 22
}

# filter_text FILE: prints the text for nft that replaces our table by the chains of a file.
filter_text() {
    echo "define ssh = { $(ssh_ports | tr '\n' ',') }"
    printf 'table inet quorate\ndelete table inet quorate\n'
    cat "$1"
}

# load_filter FILE: replaces our table in one step. If there is no such file, it restores the filter of the
# first boot, or else removes the table.
load_filter() {
    if [ -e "$1" ]; then
        filter_text "$1" | nft -f -
    elif [ -e "$first_filter" ]; then
        filter_text "$first_filter" | nft -f -
    elif has nft && nft list table inet quorate >/dev/null 2>&1; then
        nft delete table inet quorate
    fi
}

# Prints our table as it is in force, or why there is none.
filter_in_force() {
    if has nft; then
        nft list table inet quorate 2>/dev/null || echo "no table with $(uname -r)"
    else
        echo "no nftables"
    fi
}

# Notes what is in force, to recognise changes by others.
note_filter() {
    ssh_ports | write_file "$access/ports"
    filter_in_force | write_file "$access/in-force"
}

# login_keys [USER]: prints the path of `authorized_keys`.
login_keys() {
    user=${1:-$(cat "$access/user")}
    home=$({ getent passwd "$user" 2>/dev/null || grep "^$user:" /etc/passwd; } | cut -d : -f 6)
    [ -n "$home" ] || fail 65 "the user $user has no home directory for authorized keys"
    echo "$home/.ssh/authorized_keys"
}

# own_keys FILE, other_keys FILE: print our block of authorized keys, and all lines around it.
own_keys() {
    [ ! -e "$1" ] ||
        awk '/^# Quorate: end$/ { ours = 0 } ours { print } /^# Quorate: begin$/ { ours = 1 }' "$1"
}
other_keys() {
    [ ! -e "$1" ] ||
        awk '/^# Quorate: begin$/ { ours = 1 } !ours { print } /^# Quorate: end$/ { ours = 0 }' "$1"
}

# write_keys FILE: replaces our block by the lines of a file; removes it if there is no such file. Where
# there never was one, nothing is touched.
write_keys() {
    [ -e "$1" ] || [ -e "$access/has-keys" ] || return 0
    : >"$access/has-keys"
    read -r user <"$access/user"
    keys=$(login_keys)
    if [ ! -e "$keys" ]; then
        mkdir -p "${keys%/*}"
        : >>"$keys"
        chown "$user" "${keys%/*}" "$keys"
    fi
    lock_keys
    # The copy has the owner and the mode of the old file.
    cp -p "$keys" "$keys.quorate"
    {
        other_keys "$keys"
        [ ! -e "$1" ] || { echo "# Quorate: begin" && cat "$1" && echo "# Quorate: end"; }
    } >"$keys.quorate"
    mv -f "$keys.quorate" "$keys"
    set_selinux_label "$keys"
    exec 8>&-
}

# Other machines copy programs while a script holds the lock of this machine, so the keys have a lock of their own.
lock_keys() {
    exec 8>"$var/keys.lock"
    flock 8
}

# set_transfer_key LINE: replaces the key with which another machine copies a program; removes it if LINE is empty.
set_transfer_key() {
    keys=$(readlink -f "$(login_keys "${SUDO_USER:-root}")") || true
    [ -n "$1" ] || grep -qs ' quorate-transfer$' "$keys" || return 0
    [ -f "$keys" ] || fail 65 "the user ${SUDO_USER:-root} has no file .ssh/authorized_keys"
    lock_keys
    cp -p "$keys" "$keys.quorate"
    awk '!/ quorate-transfer$/' "$keys" >"$keys.quorate"
    [ -z "$1" ] || printf '%s quorate-transfer\n' "$1" >>"$keys.quorate"
    sync "$keys.quorate"
    mv -f "$keys.quorate" "$keys"
    set_selinux_label "$keys"
    exec 8>&-
}

# Whether a release without packet filters has set the machine up, and it still has none.
is_unfiltered() {
    [ ! -e "$access" ] || [ -e "$access/unfiltered" ]
}

# Whether filter and keys are as they were confirmed.
access_is_sound() {
    [ -e "$access/in-force" ] && [ ! -e "$access/next" ] || return 1
    filter_in_force | cmp -s - "$access/in-force" || return 1
    for port in $(ssh_ports); do grep -qx "$port" "$access/ports" || return 1; done
    [ ! -e "$access/keys" ] || own_keys "$(login_keys)" | cmp -s - "$access/keys"
}

# revert_access TRIAL: takes the settings of a trial back, if nobody has confirmed them.
revert_access() {
    [ "$(cat "$access/next/trial" 2>/dev/null)" = "$1" ] || return 0
    rm -rf "$access/reverted"
    mv "$access/next" "$access/reverted" 2>/dev/null || return 0
    load_filter "$access/rules"
    write_keys "$access/keys"
    rm -rf "$access/reverted"
}

# Removes what loads the filter at boot.
remove_filter_units() {
    [ -e "$filter_unit" ] || return 0
    systemctl disable --quiet --now quorate-firewall.path quorate-firewall.service || true
    rm -f "$filter_unit" "$filter_watch"
    systemctl daemon-reload
}

# Removes filter and keys. The keys stay if nobody could log in without them.
remove_access() {
    [ ! -e "$var/keys.lock" ] || set_transfer_key ''
    [ -e "$access" ] || return 0
    remove_filter_units
    load_filter /nonexistent
    if [ -e "$access/has-keys" ]; then
        keys=$(login_keys)
        if other_keys "$keys" | grep -qv '^ *\(#.*\)*$'; then
            write_keys /nonexistent
        else
            note "the keys in $keys stay, because there are no others"
        fi
    fi
    rm -rf "$access"
}
