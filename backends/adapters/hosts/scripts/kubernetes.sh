# Prepares a machine for kubeadm. After prepare.sh, packages.sh, kubernetes_release.sh,
# container_runtime.sh and pod_network.sh; before mark_prepared.sh. Can be repeated. Q_POD_NET: the
# CNI configuration of the built-in pod network; empty: a plugin in the cluster sets up the network.
# Q_PODS: the pod ranges of this machine and of the cluster. Q_PODS_UP: the script for boots. Q_ISCSI:
# not empty if iscsi.sh follows.
#
# A machine that is a node keeps its kubelet when a new release is installed, because a kubelet must
# not be newer than the API servers. `link_kubelet` is called later, during the upgrade of the node.

systemd || fail 65 "a Kubernetes node needs systemd"
missing=
for tool in conntrack socat ethtool iptables tar containerd; do
    has "$tool" || missing="$missing $tool"
done
case $Q_SOURCE in
directory) ;;
*) has curl || has wget || missing="$missing curl ca-certificates" ;;
esac
# Installed together with the others, because each run of the package tool takes long. If it is the
# only one, iscsi.sh installs it, which has a better error message.
[ -z "$missing" ] || [ -z "$Q_ISCSI" ] || has iscsiadm || missing="$missing open-iscsi"
# Split into words on purpose.
[ -z "$missing" ] || install_packages $missing
check_containerd

# kubelet does not start if there is swap.
if [ "$(wc -l </proc/swaps)" -gt 1 ]; then
    note "swap is turned off, and stays off"
    swapoff -a 2>/dev/null || note "swap stays on, because this machine cannot turn it off"
fi
if [ -e /etc/fstab ]; then
    awk '$1 !~ /^#/ && $3 == "swap" { $0 = "#quorate# " $0 } { print }' /etc/fstab >"$var/fstab"
    cmp -s "$var/fstab" /etc/fstab || cat "$var/fstab" >/etc/fstab
    rm -f "$var/fstab"
fi
if [ "$(systemctl is-enabled swap.target 2>/dev/null || true)" != masked ]; then
    # This covers swap that systemd activates without fstab, too.
    systemctl --quiet --no-reload mask swap.target
    : >"$var/swap.masked"
fi

# Members of etcd keep their connections through an outage, and TCP doubles its pause after each lost packet.
# So a member would stay silent after an outage for up to as long again. Connections of pods are not affected.
limit_retransmission_timeout() {
    # Since Linux 6.15.
    [ -e /proc/sys/net/ipv4/tcp_rto_max_ms ] || return 0
    set_sysctl net.ipv4.tcp_rto_max_ms 1000
    # The largest value: a connection is given up after four minutes. With the default, that would be 14 s now.
    set_sysctl net.ipv4.tcp_retries2 255
}

# raise_sysctl NAME MINIMUM: keeps a higher value, and one from the node pool's `sysctls`.
raise_sysctl() {
    ! grep -qs "^$1 = " /etc/sysctl.d/zz-quorate-pool.conf || return 0
    [ "$(cat "/proc/sys/$(echo "$1" | tr . /)" 2>/dev/null || echo 0)" -gt "$2" ] || set_sysctl "$1" "$2"
}

for module in overlay br_netfilter; do
    modprobe -q "$module" 2>/dev/null || true
done
if [ -d /etc/modules-load.d ]; then
    printf 'overlay\nbr_netfilter\n' | write_file /etc/modules-load.d/quorate.conf
    chmod 0644 /etc/modules-load.d/quorate.conf
fi
grep -qw overlay /proc/filesystems || note "this kernel has no overlay file system"
# These settings exist only with the module br_netfilter.
set_sysctl net.bridge.bridge-nf-call-iptables 1
set_sysctl net.bridge.bridge-nf-call-ip6tables 1
limit_retransmission_timeout
# With cgroup v2, containerd's shims use up the default of 128 instances on a full node. These are the values of kOps.
raise_sysctl fs.inotify.max_user_instances 8192
raise_sysctl fs.inotify.max_user_watches 524288

install_release
configure_containerd
import_images
restore_images

# Links the programs under their usual names. Does not replace programs of others.
mkdir -p /usr/local/bin
for program in "$release"/bin/*; do
    name=${program##*/}
    link=/usr/local/bin/$name
    if [ -e "$link" ] && [ ! -L "$link" ]; then
        case $name in
        kubeadm | kubelet) fail 73 "$link was not installed by Quorate: remove it" ;;
        *) note "$link was not installed by Quorate and is kept" ;;
        esac
    elif [ "$name" != kubelet ]; then
        ln -sf "$program" "$link.new"
        mv -fT "$link.new" "$link"
    fi
done
if [ ! -e /etc/kubernetes/kubelet.conf ] || [ ! -x /usr/local/bin/kubelet ]; then
    link_kubelet "$Q_KUBERNETES"
fi
in_use=$(readlink /usr/local/bin/kubelet)
for other in "$kubernetes"/*/; do
    other=${other%/}
    [ "$other" = "$release" ] || [ "$other/bin/kubelet" = "$in_use" ] || rm -rf "$other"
done
for link in /usr/local/bin/*; do
    # Dangling links of programs that this release does not have.
    case $(readlink "$link" || true) in
    "$kubernetes"/*) [ -e "$link" ] || rm -f "$link" ;;
    esac
done

# CNI plugins: from the release, else from the distribution.
mkdir -p /opt/cni/bin /etc/cni/net.d "${kubelet_more%/*}"
chmod 0755 /opt/cni /opt/cni/bin /etc/cni /etc/cni/net.d "${kubelet_more%/*}"
install_plugin() {
    if ! cmp -s "$1" "/opt/cni/bin/${1##*/}"; then
        cp "$1" "/opt/cni/bin/${1##*/}.new"
        chmod 0755 "/opt/cni/bin/${1##*/}.new"
        mv -f "/opt/cni/bin/${1##*/}.new" "/opt/cni/bin/${1##*/}"
        echo "${1##*/}" >>"$var/cni"
    fi
}
for file in "$release"/cni/*; do
    [ ! -f "$file" ] || install_plugin "$file"
done
for name in bridge host-local loopback portmap; do
    [ ! -x "/opt/cni/bin/$name" ] || continue
    for folder in /usr/lib/cni /usr/libexec/cni; do
        [ ! -x "$folder/$name" ] || install_plugin "$folder/$name"
    done
    [ -x "/opt/cni/bin/$name" ] || [ -z "$Q_POD_NET" ] || {
        # The next run reads the source again, because the plugin may be added at the same URL or path.
        rm -f "$release/from"
        fail 65 "the CNI plugin \`$name\` is missing: put it into cni/ of" \
            "\`kubernetes.packages\`, or install the distribution's CNI plugins"
    }
done

changed=
write_if_changed "$kubelet_unit" <<END
[Unit]
Description=kubelet of Quorate
Wants=network-online.target
After=network-online.target containerd.service quorate-mesh.service
# Before kubeadm there is nothing to start with.
ConditionPathExists=/var/lib/kubelet/config.yaml
StartLimitIntervalSec=0

[Service]
ExecStart=/usr/local/bin/kubelet
Restart=always
RestartSec=2

[Install]
WantedBy=multi-user.target
END
# The name that packages use, too: theirs would go before ours under any other.
write_if_changed "$kubelet_more" <<END
[Service]
Environment=KUBELET_KUBECONFIG_ARGS="--bootstrap-kubeconfig=/etc/kubernetes/bootstrap-kubelet.conf \
--kubeconfig=/etc/kubernetes/kubelet.conf"
Environment=KUBELET_CONFIG_ARGS=--config=/var/lib/kubelet/config.yaml
EnvironmentFile=-/var/lib/kubelet/kubeadm-flags.env
EnvironmentFile=-/etc/default/kubelet
ExecStart=
ExecStart=/usr/local/bin/kubelet \$KUBELET_KUBECONFIG_ARGS \$KUBELET_CONFIG_ARGS \
\$KUBELET_KUBEADM_ARGS \$KUBELET_EXTRA_ARGS
END
# The CIS benchmark wants them closed to other users.
chmod 0600 "$kubelet_unit" "$kubelet_more"
if [ -n "$Q_POD_NET" ]; then
    write_if_changed "$pods_net" <<END
$Q_POD_NET
END
    echo "$Q_PODS" | write_file "$var/pods"
    printf '%s\n' "$Q_PODS_UP" | write_file "$var/pods.sh"
    write_if_changed "$pods_unit" <<END
[Unit]
Description=Way out for pods, of Quorate
After=network.target
Before=kubelet.service

[Service]
Type=oneshot
RemainAfterExit=yes
ExecStart=/bin/sh $var/pods.sh

[Install]
WantedBy=multi-user.target
END
    set_pod_routes
elif [ -e "$var/pods" ]; then
    systemctl disable --quiet --now quorate-pods.service || true
    remove_pod_routes
    rm -f "$pods_net" "$pods_unit" "$var/pods" "$var/pods.sh"
    changed=yes
fi
[ -z "$changed" ] || systemctl daemon-reload
enable_at_boot kubelet.service
[ -z "$Q_POD_NET" ] || enable_at_boot quorate-pods.service
echo "$Q_KUBERNETES $(kubernetes_digest)" | write_file "$var/kubernetes"
