# shellcheck shell=bash disable=SC2034
# The connection between this host, as a user's laptop, and the machines of all simulated clouds. Sourced.
#
# A slow uplink leads through a NAT router in a network namespace, and back to this host, which also routes between the clouds:
#
#   laptop ── slow-link.py ── router ── this host as the internet ── machines
#
# Traffic among machines does not use it, and neither do the clouds' APIs, which are on loopback.

readonly UPLINK_MBIT=5 UPLINK_MS=100
# The public addresses of all simulated clouds, and the two networks of the router.
readonly CLOUD_RANGE=198.18.0.0/16 HOME_LAN=198.19.0 HOME_WAN=198.19.1
readonly ROUTER=$CLUSTER-home UPLINK_TABLE=19819
# The first rule exempts what this host answers as the machines' gateway.
readonly UPLINK_RULES=("priority 19818 iif lo from $CLOUD_RANGE lookup main"
  "priority 19819 iif lo to $CLOUD_RANGE lookup $UPLINK_TABLE")

# Starts to count what the laptop sends to machines, including headers and retransmissions.
uplink_count() {
  nft "table ip $ROUTER { chain sent { type filter hook output priority 0; ip daddr $CLOUD_RANGE ip protocol tcp counter; }; }"
}

uplink_bytes() { nft list table ip "$ROUTER" | sed -n 's/.* bytes \([0-9]*\).*/\1/p'; }

uplink_limit() {
  nice -n -10 python3 ci/lab/workloads/slow-link.py home-laptop home-router "$UPLINK_MBIT" "$UPLINK_MS" 9>&- &
  BACKGROUND+=($!)
  within 30 ip link show home-router && ip netns add "$ROUTER" || return
  # `box_close` lets machines reach interfaces whose names begin with `qs`.
  ip -batch - <<END || return
link set home-router netns $ROUTER
link add qs-home up type veth peer name wan netns $ROUTER
address add $HOME_WAN.1/24 dev qs-home
address add $HOME_LAN.2/24 dev home-laptop
link set home-laptop up
route add $CLOUD_RANGE dev home-laptop table $UPLINK_TABLE
$(printf 'rule add %s\n' "${UPLINK_RULES[@]}")
END
  ip -netns "$ROUTER" -batch - <<END || return
address add $HOME_LAN.1/24 dev home-router
address add $HOME_WAN.2/24 dev wan
link set home-router up
link set wan up
route add $CLOUD_RANGE via $HOME_WAN.1
END
  ip netns exec "$ROUTER" sysctl --quiet net.ipv4.ip_forward=1 \
    && ip netns exec "$ROUTER" nft 'table ip nat { chain out { type nat hook postrouting priority 100; oif wan masquerade; }; }'
}

# uplink_is_slow ADDRESS: measures the link to a machine. A large ping takes longer than a small one by the time in which the
# link sends it, plus the same for the reply.
uplink_is_slow() {
  local size=60000
  note=$(awk -v small="$(round_trip "$1" 16)" -v large="$(round_trip "$1" $size)" -v size=$size -v ms=$UPLINK_MS \
    -v mbit=$UPLINK_MBIT 'BEGIN {
      rate = 2 * 8 * size / (large - small) / 1000
      printf "%.0f ms, %.1f Mbit/s", small, rate
      exit !(small >= ms && small < 1.2 * ms && rate > 0.8 * mbit && rate < 1.05 * mbit) }')
}

# round_trip ADDRESS BYTES: the shortest of five, in milliseconds.
round_trip() { ping -nq -c 5 -i 0.4 -s "$2" "$1" | sed -n 's|^rtt.* = \([0-9.]*\)/.*|\1|p'; }

uplink_remove() {
  printf 'rule delete %s\n' "${UPLINK_RULES[@]}" | ip -force -batch -
  ip link delete qs-home
  ip netns delete "$ROUTER"
  nft delete table ip "$ROUTER"
  return 0
} 2>/dev/null
