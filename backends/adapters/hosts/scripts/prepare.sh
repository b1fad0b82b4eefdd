# Prepares a machine: checks that its first boot is complete, installs packages for the mesh, turns on
# IP forwarding, and marks the owner. Can be repeated. Needs packages.sh, egress.sh and other_cluster.sh
# before it and mark_prepared.sh at the end; the scripts for Kubernetes go in between. Q_OWNER: cluster,
# identity, machine. Q_KUBERNETES: unset if the machine does not become a node.

if has cloud-init; then
    # A status of `error` may mean only a failed module, and the machine is usable.
    case $(cloud-init status 2>/dev/null || true) in
    *running* | *"not run"* | *"not started"*) fail 75 "cloud-init is still running" ;;
    esac
fi

# CloudRift's machines can start with a wrong time, which NTP then sets back. A certificate that was issued before
# would not be valid yet.
if [ -e "$first_filter" ] && [ ! -e "$etc/owner" ]; then
    tries=0
    while [ "$(timedatectl show -p NTPSynchronized --value 2>/dev/null)" = no ]; do
        tries=$((tries + 1))
        if [ "$tries" -gt 120 ]; then
            note "the clock is not synchronized after 2 minutes, so certificates may be rejected: enable NTP"
            break
        fi
        sleep 1
    done
fi

check_owner
# Before the lock, so that a reset finds nothing of Quorate on a machine that was refused.
[ -z "${Q_KUBERNETES:-}" ] || refuse_other_cluster "a second node would break it" "use another machine"
[ -z "${Q_KUBERNETES:-}" ] || refuse_other_etcd
# A load balancer of Claudie has no kubelet, but it uses the ports of the mesh and of the listeners.
if [ ! -e "$etc/owner" ] && [ -e /var/lib/envoy/docker-compose.yml ] && [ -e /etc/wireguard/wg0.conf ]; then
    fail 73 "this machine is a load balancer of Claudie: use another machine, or remove it from Claudie's" \
        "cluster and delete /var/lib/envoy"
fi
lock
set_egress

missing=
has wg || missing="$missing wireguard-tools"
# busybox's ip supports neither WireGuard nor batches.
ip -V 2>&1 | grep -q iproute2 || missing="$missing iproute2"
[ -z "$missing" ] || install_packages $missing
# Only the packet filter needs nft, and says so without it. A machine that has all the rest may have no
# package source.
if [ -n "$missing" ] && ! has nft; then
    (install_packages nftables) || [ $? != 76 ] || exit 76
fi
# Only the health checks of the mesh need ping.
has ping || install_packages iputils-ping ||
    note "there is no ping, so the health of the mesh is known from handshakes only"

mkdir -p "$etc" "$mesh"
chmod 0755 "$etc"

# Hubs of the mesh forward packets, and nodes forward those of their pods.
: >"$var/sysctls"
set_sysctl net.ipv4.ip_forward 1

echo "$Q_OWNER" | write_file "$etc/owner"
chmod 0644 "$etc/owner"
