# Prints the actual state of a machine, one fact a line. Changes nothing.

[ ! -e "$etc/owner" ] || echo "owner $(cat "$etc/owner")"
[ ! -e "$var/serial" ] || echo "serial $(cat "$var/serial")"
if [ -e "$var/host" ] && has wg && has ip; then
    echo "host $(cat "$var/host") $(cat /proc/sys/net/ipv4/ip_forward)"
fi

# yes_or_no COMMAND...: prints yes if it succeeds, else no.
yes_or_no() {
    if "$@" >/dev/null 2>&1; then echo yes; else echo no; fi
}
is_active() {
    systemd && systemctl -q is-active "$1"
}

# The stored line has the release of Kubernetes and the digest of our files.
if [ -e "$var/kubernetes" ]; then
    read -r release sum <"$var/kubernetes" || true
    echo "kubernetes $sum $(kubernetes_digest) $(yes_or_no [ -x "$kubernetes/$release/bin/kubeadm" ])" \
        "$(yes_or_no [ -x /usr/local/bin/kubelet ]) $(yes_or_no is_active containerd.service)"
fi
# Parts that kubeadm has set up.
kubelet=$(yes_or_no is_active kubelet.service)
for file in etcd:manifests/etcd.yaml control-plane:manifests/kube-apiserver.yaml \
    worker:kubelet.conf; do
    what=${file%%:*}
    [ ! -e "$var/$what" ] || echo "node $what $(cat "$var/$what")" \
        "$(yes_or_no [ -s "/etc/kubernetes/${file#*:}" ]) $kubelet"
done
[ ! -e "$var/settings" ] || sed 's/^/setting /' "$var/settings"
[ ! -e "$etc/owner" ] || ! asks_for_reboot || echo "reboot due"
# What else the operating system waits for, if the manifest has a maintenance window.
if [ -n "${Q_UPDATES:-}" ] && [ -e "$etc/owner" ]; then
    [ "$Q_UPDATES" != security ] || look_for_updates
    [ ! -e "$rebooting" ] || echo "reboot begun"
    echo "updates $(count_updates)"
fi
# The certificates that kubeadm renews, and when their files were written. One line has the base64 of
# PEM for a kubeconfig, and that of DER for other files.
if [ -e "$var/etcd" ]; then
    set --
    for file in admin.conf super-admin.conf controller-manager.conf scheduler.conf \
        pki/apiserver.crt pki/apiserver-kubelet-client.crt pki/apiserver-etcd-client.crt \
        pki/front-proxy-client.crt pki/etcd/server.crt pki/etcd/peer.crt \
        pki/etcd/healthcheck-client.crt; do
        [ ! -s "/etc/kubernetes/$file" ] || set -- "$@" "/etc/kubernetes/$file"
    done
    [ $# -eq 0 ] || stat -c 'written %n %Y' "$@"
    [ $# -eq 0 ] || awk '
        FNR == 1 { body = ""; inside = 0; found = 0 }
        $1 == "client-certificate-data:" { print "certificate", FILENAME, $2 }
        /^-----END/ { if (inside) print "certificate", FILENAME, body; inside = 0 }
        inside { body = body $0 }
        /^-----BEGIN CERTIFICATE/ { if (!found) inside = 1; found = 1 }' "$@"
    [ ! -e "$var/renewing" ] || echo "renewal interrupted"
    # The API server has its new key, and still its old certificate.
    new=/etc/kubernetes/pki/apiserver.new
    [ ! -e "$new/apiserver.crt" ] || [ -e "$new/apiserver.key" ] || echo "exchange interrupted"
fi
# The certificate authorities of this node, with new ones that are about to replace them, and how far that is.
# One line has the base64 of DER.
if [ -e "$var/etcd" ] || [ -e "$var/worker" ]; then
    for name in ca etcd/ca front-proxy-ca next/ca; do
        file=/etc/kubernetes/pki/$name.crt
        [ ! -s "$file" ] || echo "authority $name $(certificates "$file" | head -n 1)"
    done
    [ ! -e "$var/new-authorities" ] || echo "new-authorities $(cat "$var/new-authorities")"
fi
# The serving certificate that the kubelet gets from the cluster, without the key that is in the same file.
if grep -qsx 'serverTLSBootstrap: true' /var/lib/kubelet/config.yaml; then
    echo "kubelet-certificate $(certificates /var/lib/kubelet/pki/kubelet-server-current.pem | head -n 1)"
fi
proxy_is_sound() {
    proxy_works && ! proxy_is_outdated
}
for name in balancer api-proxy; do
    select_proxy "$name"
    [ ! -e "$var/$name" ] || echo "proxy $name $(cat "$var/$name") $(proxy_digest)" \
        "$(yes_or_no proxy_is_sound)"
done
print_share
if [ -e "$var/failover" ]; then
    echo "agent failover $(cat "$var/failover") $(failover_digest) $(yes_or_no failover_is_sound)"
    echo "failover-binary $(failover_sum)"
fi
[ ! -e "$etc/owner" ] || echo "architecture $(uname -m)"
for file in "$opt"/programs/*; do
    [ ! -e "$file" ] || echo "archive $file"
done
for name in balancer services api-proxy; do
    select_proxy "$name"
    [ -s "$proxy_pid" ] && read -r pid <"$proxy_pid" || continue
    ! grep -qsE ' /(usr|lib).* \(deleted\)$' "/proc/$pid/maps" || echo "reload quorate-$name"
done
# Q_STANDBY: the program and the home that it should have; empty if they are not known here.
standby_is_current() {
    is_active quorate-standby.service && grep -qsF "# Has: ${Q_STANDBY:-}" /etc/systemd/system/quorate-standby.service
}
[ ! -e "$var/standby" ] || echo "agent standby $(cat "$var/standby") - - $(yes_or_no standby_is_current)"

[ -e "$mesh/peer" ] || exit 0
sed 's/^/peer /' "$mesh/peer"
# Whether an earlier release has left something that does not work on this machine: a filter that keeps pods
# from its resolver, or a script for boots that AppArmor stops.
peer_is_outdated() {
    if grep -qs '^nameserver 169\.254\.169\.254' /etc/resolv.conf /run/systemd/resolve/resolv.conf &&
        grep -qs 'chain metadata' "$access/rules" && ! grep -q '254 udp dport 53' "$access/rules"; then
        return 0
    fi
    [ -e /etc/apparmor.d/wg ] && ! grep -q use_key "$mesh/up.sh"
}
peer_is_sound() {
    access_is_sound && ! peer_is_outdated
}
echo "access $(yes_or_no peer_is_sound)"
! is_unfiltered || echo unfiltered
echo "pubkey $(public_key "$mesh/key" 2>/dev/null)" || true
if systemd; then
    echo "boot $(systemctl is-enabled quorate-mesh.service 2>/dev/null)" || true
fi
if wg show "$interface" >/dev/null 2>&1; then
    echo "live-key $(wg show "$interface" public-key)"
    echo "live-port $(wg show "$interface" listen-port)"
    ip -o link show dev "$interface" | sed 's/^/live-link /'
    ip -4 -o address show dev "$interface" | awk '{ print "live-address " $4 }'
    # Without the first line, which has the private key.
    wg show "$interface" dump | sed '1d; s/^/live-peer /'
    ip -4 route show dev "$interface" | awk '{ print "live-route " $1 }'
fi
[ ! -e "$mesh/links" ] || sed 's/^/links /' "$mesh/links"
list_detours
