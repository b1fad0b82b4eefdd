# Sets the files, packages, kernel modules and sysctls of a node pool, and restores what was there before an entry
# was added. Part of other scripts. Each function can be interrupted and repeated.

host_settings=$var/host-settings
# The name sorts after 99-sysctl.conf, so that these values win at boot.
pool_sysctls=/etc/sysctl.d/zz-quorate-pool.conf
pool_modules=/etc/modules-load.d/quorate-pool.conf

# has_entry NAME: whether a line of standard input has this first word.
has_entry() {
    cut -d ' ' -f 1 | grep -Fx -- "$1" >/dev/null
}

# drop_entry NAME FILE: removes the line with this first word.
drop_entry() {
    awk -v name="$1" '$1 != name' "$2" >"$2.new"
    mv -f "$2.new" "$2"
}

exists() {
    [ -e "$1" ] || [ -L "$1" ]
}

# saved_name PATH: prints a name for a copy of this file.
saved_name() {
    printf %s "$1" | sha256sum | cut -d ' ' -f 1
}

# original_of PATH: prints where the machine's own version of a file is kept.
original_of() {
    echo "$host_settings/original-$(saved_name "$1")"
}

# put_pool_file PATH MODE: writes the file from the base64 on standard input.
put_pool_file() {
    [ ! -e "$1" ] || [ -f "$1" ] || fail 65 "$1 exists and is not a regular file: choose another path in \`files\`"
    (umask 022 && mkdir -p "${1%/*}/") || fail 65 "the directory of $1 cannot be created"
    if ! has_entry "$1" <"$host_settings/files"; then
        original=$(original_of "$1")
        rm -f "$original"
        ! exists "$1" || cp -a "$1" "$original"
        [ ! -f "$original" ] || sync "$original"
        printf '%s\n' "$1" >>"$host_settings/files"
        sync "$host_settings/files" "$host_settings"
    fi
    # Programs that read a whole directory skip hidden files.
    draft=${1%/*}/.quorate-new
    rm -f "$draft"
    (set -C && base64 -d >"$draft")
    chmod "$2" "$draft"
    if cmp -s "$draft" "$1" && [ "$(stat -c '%a %u' "$draft")" = "$(stat -c '%a %u' "$1")" ]; then
        rm "$draft"
    else
        mv -fT "$draft" "$1"
        set_selinux_label "$1"
    fi
}

# replace_or_remove PATH COPY: replaces a file by a copy, or removes it if there is no such copy.
replace_or_remove() {
    if [ -d "$1" ]; then
        note "$1 has become a directory, and is kept"
    elif exists "$2"; then
        (umask 022 && mkdir -p "${1%/*}/")
        cp -a --remove-destination "$2" "${1%/*}/.quorate-new"
        mv -fT "${1%/*}/.quorate-new" "$1"
    else
        rm -f "$1"
        # An empty directory would hide containerd's _default directory.
        case $1 in /etc/containerd/certs.d/*) rmdir "${1%/*}" 2>/dev/null || true ;; esac
    fi
}

restore_pool_file() {
    original=$(original_of "$1")
    # A package that was installed after the file has left its own version beside it.
    for shipped in "$1.dpkg-dist" "$1.rpmnew"; do
        exists "$original" || [ ! -f "$shipped" ] || cp -a "$shipped" "$original"
    done
    replace_or_remove "$1" "$original"
    drop_entry "$1" "$host_settings/files"
    rm -f "$original"
}

# set_pool_files LINES: each line has a path, a mode and the content in base64.
set_pool_files() {
    : >>"$host_settings/files"
    while read -r path; do
        printf '%s\n' "$1" | has_entry "$path" || restore_pool_file "$path"
    done <"$host_settings/files"
    printf '%s\n' "$1" | while read -r path mode content; do
        [ -z "$path" ] || printf %s "$content" | put_pool_file "$path" "$mode"
    done
}

is_installed() {
    if has dpkg-query; then
        dpkg-query -W -f '${Status}\n' "$1" 2>/dev/null | grep -q 'ok installed$'
    else
        has rpm && rpm -q --quiet --whatprovides "$1"
    fi
}

# install_pool_packages NAMES: installs those that are missing. Needs packages.sh.
install_pool_packages() {
    missing=
    for name in $1; do
        is_installed "$name" || missing="$missing $name"
    done
    # dpkg keeps the pool's configuration files without asking, and needrestart restarts no services.
    export DPKG_FORCE=security-mac,downgrade,confold NEEDRESTART_SUSPEND=1
    # apt would resolve a conflict by removing a package, even containerd.
    keeps_installed=yes
    # shellcheck disable=SC2086 # a list of words
    [ -z "$missing" ] || install_packages $missing
}

# set_boot_file FILE TEXT: writes a file that is read at boot, or removes it if the text is empty.
set_boot_file() {
    if [ -z "$2" ]; then
        rm -f "$1"
    else
        (umask 022 && mkdir -p "${1%/*}" && printf '%s\n' "$2" | write_file "$1")
    fi
}

is_loaded() {
    [ -d "/sys/module/$(echo "$1" | tr - _)" ]
}

# set_pool_modules NAMES: loads them, now and at boot. Others stay loaded, because they may be in use.
set_pool_modules() {
    for name in $1; do
        is_loaded "$name" || said=$(modprobe "$name" 2>&1) ||
            fail 65 "the kernel module $name cannot be loaded ($said): correct \`kernelModules\`, or add" \
                "the module's package to \`packages\`"
    done
    set_boot_file "$pool_modules" "$(echo "$1" | tr ' ' '\n')"
}

sysctl_path() {
    echo "/proc/sys/$(echo "$1" | tr ./ /.)"
}

# write_sysctl NAME VALUE: fails if the kernel has another value and refuses this one.
write_sysctl() {
    [ "$(tr '\t' ' ' 2>/dev/null <"$(sysctl_path "$1")")" = "$2" ] ||
        (printf '%s\n' "$2" >"$(sysctl_path "$1")") 2>/dev/null
}

# set_pool_sysctls LINES: each line has a name and a value. Only values that the kernel accepts are set at boot.
set_pool_sysctls() {
    originals=$host_settings/sysctls
    : >>"$originals"
    # shellcheck disable=SC2094 # drop_entry replaces the file, and the loop keeps the old one
    while read -r name value; do
        ! printf '%s\n' "$1" | has_entry "$name" || continue
        write_sysctl "$name" "$value" || note "$name keeps its value until the next reboot"
        drop_entry "$name" "$originals"
    done <"$originals"
    # All are read first, because setting one can change another.
    printf '%s\n' "$1" | while read -r name value; do
        if [ -z "$name" ] || has_entry "$name" <"$originals"; then continue; fi
        value=$(cat "$(sysctl_path "$name")" 2>/dev/null) ||
            fail 65 "this kernel has no sysctl $name: correct \`sysctls\`, or add its module to \`kernelModules\`"
        printf '%s %s\n' "$name" "$value" >>"$originals"
    done
    printf '%s\n' "$1" | while read -r name value; do
        [ -z "$name" ] || write_sysctl "$name" "$value" ||
            fail 65 "the kernel refuses \`$name: $value\`: the value is invalid, or the sysctl is read-only here"
    done
    set_boot_file "$pool_sysctls" "$(printf '%s\n' "$1" | sed 's/ / = /')"
}

# Starts the timer of volume backups if the machine has their script, and removes it otherwise.
set_backup_timer() {
    systemd || return 0
    backup_unit=/etc/systemd/system/quorate-backup
    if [ -e /var/lib/quorate-backup/backup.sh ]; then
        printf '%s\n' '[Unit]' 'Description=Volume backups of Quorate' '[Service]' 'Type=oneshot' \
            'ExecStart=/bin/sh /var/lib/quorate-backup/backup.sh' 'CPUWeight=20' 'IOWeight=20' 'OOMScoreAdjust=1000' |
            write_if_changed "$backup_unit.service"
        printf '%s\n' '[Timer]' 'OnCalendar=minutely' 'AccuracySec=1s' '[Install]' 'WantedBy=timers.target' |
            write_if_changed "$backup_unit.timer"
        systemctl enable --quiet --now quorate-backup.timer
    elif [ -e "$backup_unit.timer" ]; then
        systemctl disable --quiet --now quorate-backup.timer
        systemctl stop quorate-backup.service
        rm -rf /var/lib/quorate-backup "$backup_unit.timer" "$backup_unit.service"
    fi
}

remove_host_settings() {
    set_pool_sysctls ''
    set_pool_modules ''
    set_pool_files ''
    set_backup_timer
}
