# What the operating system waits for: a reboot, or security updates. Part of other scripts, for Debian
# and Ubuntu. Q_UPDATES: `security` if the machine is to have such updates.

# The boot in which Quorate has asked for a reboot, and how far that was.
rebooting=$var/rebooting
# Security updates that are not installed, a package with its version a line; and those among them that
# apt did not install.
lacking=$var/updates
refused=$var/updates.refused

# Prints the identity of this boot. A container has the boot id of its host, and processes of its own.
this_boot() {
    echo "$(cat /proc/sys/kernel/random/boot_id)/$(sed 's/.*) //' /proc/1/stat | cut -d ' ' -f 20)"
}

# A command that prints the security updates which apt would install.
list_security='apt-get -s -o Debug::NoLocking=true --with-new-pkgs upgrade |
    sed -n "s/^Inst \([^ ]*\) \[[^]]*\] (\([^ ]*\) [^)]*[Ss]ecurity.*/\1 \2/p"'

# Whether a file was written after the last change of packages.
is_current() {
    [ -n "$(find "$@" -newer /var/lib/dpkg/status 2>/dev/null)" ]
}

# Looks for updates in the background, every six hours and after each change of packages: that can take
# longer than an observation.
look_for_updates() {
    has apt-get || return 0
    ! is_current "$lacking.looked" -mmin -360 || return 0
    : >"$lacking.looked"
    proxied setsid sh -c "apt-get -qq update; ($list_security) >\"\$1.new\" && mv -f \"\$1.new\" \"\$1\"" \
        quorate-updates "$lacking" </dev/null >/dev/null 2>&1 9>&- &
}

# Prints how many security updates the machine lacks and could install.
count_updates() {
    if [ "$Q_UPDATES" = security ] && is_current "$lacking"; then
        known=$refused
        [ -e "$known" ] || known=/dev/null
        grep -cvxFf "$known" "$lacking" || true
    else
        echo 0
    fi
}

# Whether programs run with files that updates have replaced.
asks_for_reboot() {
    [ -e /run/reboot-required ] || [ -e /var/run/reboot-required ]
}
