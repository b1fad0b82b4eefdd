# Prepares a machine for Longhorn's volumes, which it mounts over iSCSI, and shared ones over NFS
# (https://longhorn.io/docs/1.11.2/deploy/install/#installation-requirements). After kubernetes.sh;
# before mark_prepared.sh. Can be repeated.

# kubernetes.sh has installed it already if other packages were missing, too.
if ! has iscsiadm; then
    unpack_uploaded
    # In a subshell, because `install_packages` may end the script.
    (install_packages open-iscsi) || {
        code=$?
        [ $code != 76 ] || exit 76
        fail $code "Longhorn needs open-iscsi on every worker node, and it" \
            "cannot be installed here: use an image that has it (iscsi-initiator-utils on Fedora and RHEL), or" \
            "give this machine a package source"
    }
fi
modprobe -q iscsi_tcp 2>/dev/null || [ -d /sys/module/iscsi_tcp ] || fail 65 "Longhorn needs the" \
    "kernel module iscsi_tcp, which is missing: use an image with the distribution's full kernel"
systemctl enable --quiet --now iscsid.service || true
systemctl -q is-active iscsid.service || fail 65 "Longhorn needs iscsid, which is not running:" \
    "see \`systemctl status iscsid\`; it cannot run in a container, so use virtual machines"

# Only volumes with ReadWriteMany need the client, so a machine that cannot get it still joins.
if ! has mount.nfs4; then
    unpack_uploaded
    has rpcbind || : >"$var/rpcbind.new"
    (install_packages nfs-common) || case $? in
    75) exit 75 ;;
    76) exit 76 ;;
    *) note "volumes with ReadWriteMany cannot be mounted here: nfs-common (nfs-utils on Fedora and" \
        "RHEL) cannot be installed" ;;
    esac
fi
# The package brings rpcbind, which listens on all addresses. Version 4 of NFS does not use it.
if [ -e "$var/rpcbind.new" ]; then
    ! has rpcbind || systemctl disable --quiet --now rpcbind.socket rpcbind.service || true
    rm -f "$var/rpcbind.new"
fi

# multipathd claims every disk that is not excluded, and then the volume cannot be mounted. These are
# the names of Longhorn's disks (longhorn/longhorn#1210, #6755).
if has multipathd; then
    mkdir -p "${multipath_more%/*}"
    chmod 0755 "${multipath_more%/*}"
    # Marked before the file is written, so that an interrupted run reloads multipathd later.
    reload=$var/multipath.reload
    changed=
    [ ! -e "$reload" ] || changed=yes
    : >"$reload"
    write_if_changed "$multipath_more" <<'BLACKLIST'
blacklist {
    device {
        vendor "IET"
        product "VIRTUAL-DISK"
    }
}
BLACKLIST
    [ -z "$changed" ] || systemctl try-reload-or-restart multipathd.service
    rm -f "$reload"
fi
