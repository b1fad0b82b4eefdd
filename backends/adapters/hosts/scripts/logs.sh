# Prints what helps to find a fault of this machine: its state, and the ends of the logs of Quorate and Kubernetes.
# It reads no key, no kubeconfig, no audit log, and no log of a user's pod. Q_LINES: the lines of each log.

# show COMMAND...: prints a heading, and what the command says. One that fails or hangs does not stop the others.
show() {
    has "$1" || return 0
    printf '\n===== %s\n' "$*"
    timeout 10 "$@" 2>&1 | cut -c 1-2000 || true
}

show date -u
show uname -a
show cat /etc/os-release "$etc/owner" "$var/serial" /proc/uptime /proc/loadavg
show free -m
show df -h / /var/lib
show ip -brief address
show ip route
# It hides private keys.
show wg show "$interface"
show nft list tables
show crictl ps --all

if systemd; then
    show systemctl --no-pager list-units --failed
    for file in /etc/systemd/system/quorate-*.service "$kubelet_unit"; do
        [ ! -e "$file" ] || show journalctl -q --no-pager --utc -o short-iso -n "$Q_LINES" -u "${file##*/}"
    done
    [ ! -e "$kubelet_unit" ] || show journalctl -q --no-pager --utc -o short-iso -n "$Q_LINES" -u containerd.service
    show journalctl -q --no-pager --utc -o short-iso -n 100 -k -p warning
fi

for file in "$var"/*.log /run/quorate/kubeadm.log /var/log/cloud-init-output.log; do
    [ ! -e "$file" ] || show tail -n "$Q_LINES" "$file"
done
for pod in etcd kube-apiserver kube-controller-manager kube-scheduler kube-proxy coredns; do
    for file in /var/log/pods/kube-system_"$pod"-*/"$pod"/*.log; do
        [ ! -e "$file" ] || show tail -n "$Q_LINES" "$file"
    done
done
