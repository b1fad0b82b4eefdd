# Begins the trial of new host settings, and tests them. Part of set_host_settings.sh; after host_settings_rollback.sh
# and machine_health.sh. Q_DIGEST: identifies the settings. Q_ROLLBACK: the script that rolls them back; Q_TIMEOUT: how
# many seconds after the update it does so.

# The kubelet checks its runtime every 5 s, and its node's conditions every 10 s.
failure_shows_after=15

# Timers do not survive a reboot, so this unit rolls back a trial before the network starts.
install_rollback_unit() {
    changed=
    write_if_changed "$rollback_unit" <<END
[Unit]
Description=Rollback of unconfirmed host settings of Quorate
ConditionPathExists=$trial
DefaultDependencies=no
After=local-fs.target systemd-sysctl.service
Wants=network-pre.target
Before=network-pre.target sysinit.target shutdown.target
Conflicts=shutdown.target

[Service]
ExecStartPre=/bin/sh $rollback_script early
ExecStart=/bin/sh $rollback_script

[Install]
WantedBy=sysinit.target
END
    enable_at_boot "${rollback_unit##*/}"
    [ -z "$changed" ] || sync "$rollback_unit" "${rollback_unit%/*}/sysinit.target.wants"
}

begin_trial() {
    rm -rf "$trial.new"
    mkdir -p "$trial.new" "$host_settings"
    # An interrupted trial may have broken the machine, so its measurement still applies.
    { cat "$trial/health" 2>/dev/null || measure_health; } >"$trial.new/health"
    roll_back unconfirmed
    rm -f "$trial_result"
    echo "$Q_DIGEST" >"$trial.new/digest"
    echo "$Q_TIMEOUT" >"$trial.new/timeout"
    date +%s.$$ >"$trial.new/id"
    printf %s "$Q_SETTINGS" >"$trial.new/settings"
    save_machine "$trial.new"
    printf '%s\n' "$Q_ROLLBACK" | write_file "$rollback_script"
    ! systemd || install_rollback_unit
    mv "$trial.new" "$trial"
    sync "$rollback_script" "$var"
    run_later 1 "$rollback_script" "$(cat "$trial/id")"
}

# reject REASON...: rolls the settings back, and ends the script.
reject() {
    roll_back "rejected $(echo "$*" | tr '\n' ' ' | sed 's/ $//')"
    fail_if_rejected
}

# A login tests sshd's configuration only after a restart. Errors are not shown, because they quote the file.
test_sshd_configuration() {
    has sshd || return 0
    effective=$(sshd -T -C "user=${SUDO_USER:-root},host=,addr=$(echo "${SSH_CONNECTION:-0.0.0.0}" | cut -d ' ' -f 1)" 2>/dev/null) ||
        reject "\`sshd -T\` found an error in the configuration"
    if [ -z "${SUDO_USER:-}" ] && echo "$effective" | grep -Eqx 'permitrootlogin (no|forced-commands-only)'; then
        reject "Quorate logs in as root, which \`PermitRootLogin\` would forbid"
    fi
    for service in ssh.socket ssh.service sshd.service; do
        if systemd && systemctl -q is-active $service; then echo $service; fi
    done >"$trial/sshd-units"
    restart_sshd || reject "sshd did not restart"
}

# test_sysctl_file PATH: rejects a file that would override a network sysctl of the cluster at the next boot.
test_sysctl_file() {
    [ -f "$1" ] && [ "$(printf '%s\n' "${1##*/}" "${sysctls##*/}" | sort | head -n 1)" = "${sysctls##*/}" ] || return 0
    conflict=$(tr -d ' \t\r' <"$1" | tr / . | sed 's/^-//; s/^net.ipv4.conf.all.forwarding=/net.ipv4.ip_forward=/' |
        awk -F '[ =]' 'FILENAME == ARGV[1] { if (/^net\./) needed[$1] = $2; next }
            $1 in needed && needed[$1] != $2 { print $1; exit }' "$var/sysctls" -)
    [ -z "$conflict" ] || reject "$1 would change $conflict at the next boot, on which the cluster depends"
}

# Tests the files that take effect later, or names them. Sets `may_break` if more than registries have changed.
test_changed_files() {
    may_break=$(cat "$trial/packages")
    configures_sshd=
    for path in $(changed_paths); do
        case $path in
        "$containerd_config" | "$registry_hosts"/* | "$host_settings"/* | /var/lib/quorate-backup/*) continue ;;
        "$pool_sysctls" | "$pool_modules") ;;
        /etc/ssh/sshd_config* | /etc/default/ssh | /etc/sysconfig/sshd | */systemd/system/ssh*) configures_sshd=yes ;;
        */sysctl.d/*.conf | /etc/sysctl.conf)
            test_sysctl_file "$path"
            note "$path takes effect at the next boot, so it was not tested: use \`sysctls\` instead"
            ;;
        */systemd/* | */modprobe.d/* | */udev/* | /boot/* | /etc/default/* | /etc/sysconfig/* | /etc/netplan/* | \
            /etc/network/* | /etc/NetworkManager/* | /etc/nftables* | /etc/iptables/* | /etc/containerd/*)
            note "$path takes effect at the next restart or boot, so it was not tested: reboot one machine first"
            ;;
        esac
        may_break=yes
    done
    [ -z "$configures_sshd" ] || test_sshd_configuration
}

# Only checks that passed before the update count, so that settings can still repair a machine.
test_health() {
    has ping || note "the machine has no ping, so it is unknown whether the mesh works with the new settings"
    if [ -s /etc/kubernetes/kubelet.conf ]; then
        grep -qx 'the node is Ready' "$trial/health" ||
            note "the node was not Ready before the update, so it is unknown whether it works with the new settings"
        [ -z "$may_break" ] || sleep $failure_shows_after
    fi
    for pause in 0 3 6; do
        sleep $pause
        regressions=$(health_regressions "$trial/health")
        [ -n "$regressions" ] || return 0
    done
    reject "the check \"$(echo "$regressions" | head -n 1)\" failed"
}
