# shellcheck shell=sh
# What libvirt's networks lack for machines of a simulated cloud: the way to the Internet, and 1:1 NAT.
#
# out NAME RANGE: machines of the range reach the Internet by this host's address.
# nat NAME NET UPLINK BRIDGE VIA GATEWAY/PREFIX PUBLIC PRIVATE: the public address leads to the private one.
#   NET begins with NAME; BRIDGE is its machines', and UPLINK has the public addresses behind VIA.
# end NAME: removes all of it.
set -eu
what=$1 name=$2
shift 2

# Documentation and benchmark addresses stand for hosts on the Internet, and need no translation. What stays on a
# bridge passes here, too, if the host filters bridges (br_netfilter), and keeps its addresses.
out() {
  nft -f - <<END
table ip $name
delete table ip $name
table ip $name {
  chain out {
    type nat hook postrouting priority srcnat;
    oifname "qs*" return
    ip daddr { 192.0.2.0/24, 198.18.0.0/15, 198.51.100.0/24, 203.0.113.0/24 } return
    ip saddr $1 masquerade
  }
}
END
}

# A network namespace is the network's router: the address ranges of two networks may be the same.
router() {
  net=$1 uplink=$2 bridge=$3 via=$4 gateway=$5
  ip netns add "$net"
  ip link add "$6" type veth peer name outside netns "$net"
  ip link add "$7" type veth peer name inside netns "$net"
  ip link set "$6" master "$uplink" up
  ip link set "$7" master "$bridge" up
  ip -n "$net" link set lo up
  ip -n "$net" link set outside up
  ip -n "$net" link set inside up
  ip -n "$net" address add "$gateway" dev inside
  ip -n "$net" route add "$via" dev outside
  ip -n "$net" route add default via "$via" dev outside
  ip netns exec "$net" sh -c 'echo 1 >/proc/sys/net/ipv4/ip_forward'
  # Machines of one network that use their public addresses meet here, too.
  ip netns exec "$net" nft -f - <<END
table ip nat {
  map private { type ipv4_addr : ipv4_addr; }
  map public { type ipv4_addr : ipv4_addr; }
  chain in {
    type nat hook prerouting priority dstnat;
    dnat to ip daddr map @private
  }
  chain out {
    type nat hook postrouting priority srcnat;
    oifname "outside" snat to ip saddr map @public
    ct status dnat snat to ip saddr map @public
  }
  # An address whose machine is gone does not answer.
  chain own {
    type filter hook input priority filter; policy drop;
  }
}
END
}

case $what in
  out) out "$1" ;;
  nat)
    net=$1 public=$6 private=$7
    ports=$(printf %s "$net" | cksum | cut -d ' ' -f 1)
    ip netns list | cut -d ' ' -f 1 | grep -qxF "$net" || router "$1" "$2" "$3" "$4" "$5" "qu$ports" "qi$ports"
    ip -n "$net" address replace "$public/32" dev outside
    # An earlier machine may have had one of the addresses.
    ip netns exec "$net" nft delete element ip nat private "{ $public }" 2>/dev/null || :
    ip netns exec "$net" nft delete element ip nat public "{ $private }" 2>/dev/null || :
    ip netns exec "$net" nft -f - <<END
add element ip nat private { $public : $private }
add element ip nat public { $private : $public }
END
    ;;
  end)
    ! nft list table ip "$name" >/dev/null 2>&1 || nft delete table ip "$name"
    ip netns list | cut -d ' ' -f 1 | grep "^$name-" | while read -r net; do ip netns delete "$net"; done
    ;;
esac
