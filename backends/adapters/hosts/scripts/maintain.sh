# Works on the operating system, and decides nothing. Needs packages.sh and updates.sh before it. Q_DO: `look` prints the
# identity of this boot, a digest of the packages, whether the machine asks for a reboot, and the number of updates that
# it lacks. `install` installs security updates, and prints `installed` if it could. `reboot` reboots the machine.

check_prepared

install_security() {
    export DEBIAN_FRONTEND=noninteractive
    # Finish an interrupted installation.
    [ -z "$(ls /var/lib/dpkg/updates 2>/dev/null)" ] || run_package_tool dpkg --configure -a || return
    download_packages apt-get -q update || return
    names=$(sh -c "$list_security" | cut -d ' ' -f 1)
    [ -z "$names" ] ||
        apt_install -o Dpkg::Options::=--force-confdef -o Dpkg::Options::=--force-confold --only-upgrade install $names
}

case $Q_DO in
look)
    if asks_for_reboot; then asks=yes; else asks=no; fi
    echo "$(this_boot) $(cat /var/lib/dpkg/status 2>/dev/null | sha256) $asks $(count_updates)"
    ;;
install)
    lock
    code=0
    if has apt-get; then
        (install_security) || code=$?
        case $code in 75 | 76) exit "$code" ;; esac
        # What apt leaves out does not count until there is a newer version of it.
        [ "$code" -ne 0 ] || sh -c "$list_security" | write_file "$refused"
        : | write_file "$lacking"
        : >"$lacking.looked"
    fi
    [ "$code" -ne 0 ] || echo installed
    ;;
reboot)
    # Not in the middle of other work.
    lock
    # After the answer to this call.
    (
        sleep 1
        systemctl reboot || reboot
    ) </dev/null >/dev/null 2>&1 9>&- &
    ;;
esac
