# shellcheck shell=bash
# Connections between machines: which machines reach each other, and what can be read on the networks. Sourced.
#
# Needs ci/lab/lib/machines.sh.

# ping_all [MACHINE...]: every ordered pair of these machines, or of all, with small packets and with
# the largest packet that fits the mesh's MTU. One byte more must be refused.
ping_all() {
  local from to meshes=() all=("$@")
  [ $# -gt 0 ] || mapfile -t all < <(machines)
  [ "${#all[@]}" -ge 2 ] || { echo "fewer than two machines run"; return 1; }
  for to in "${all[@]}"; do
    meshes+=("$to=$(mesh_interface "$to" | cut -d ' ' -f 1)")
  done
  local out=$LAB/pairs pids=() bad=0
  rm -rf "$out" && mkdir "$out"
  for from in "${all[@]}"; do
    ping_from "$from" "${meshes[@]}" >"$out/$from" 2>&1 &
    pids+=($!)
  done
  for pid in "${pids[@]}"; do wait "$pid" || bad=1; done
  cat "$out"/*
  [ "$bad" = 0 ] && [ "$(cat "$out"/* | grep --count ': both sizes')" = \
    "$((${#meshes[@]} * (${#meshes[@]} - 1)))" ]
}

ping_from() {
  on "$1" bash -s -- "$@" <<'END'
me=$1
shift
dev=$(ip -oneline -4 address | awk '$4 ~ /^10\.88\./ { print $2; exit }')
[ -n "$dev" ] || { echo "$me: no address in the mesh"; exit 1; }
mtu=$(cat "/sys/class/net/$dev/mtu")
one() {
  local name=${1%%=*} address=${1#*=}
  [ -n "$address" ] || { echo "$me -> $name: it has no address in the mesh"; return 1; }
  # Two peers that begin a handshake at the same instant try again after 5 s, and may collide again.
  ping -q -c 1 -w 16 -i 0.5 "$address" >/dev/null || { echo "$me -> $name: no answer"; return 1; }
  # 28 bytes: headers of IPv4 and ICMP.
  ping -q -c 1 -W 16 -M do -s $((mtu - 28)) "$address" >/dev/null \
    || { echo "$me -> $name: no answer to $mtu bytes"; return 1; }
  ping -q -c 1 -W 1 -M do -s $((mtu - 27)) "$address" >/dev/null 2>&1 \
    && { echo "$me -> $name: $((mtu + 1)) bytes pass an MTU of $mtu"; return 1; }
  echo "$me -> $name: both sizes, MTU $mtu"
}
pids=()
for peer; do
  [ "${peer%%=*}" = "$me" ] || { one "$peer" & pids+=($!); }
done
code=0
for pid in "${pids[@]}"; do wait "$pid" || code=1; done
exit $code
END
}

# A service on one machine of each provider: the others must reach it over the mesh, and not at its
# public address. The firewall counts the packets it drops.
providers_isolated() {
  local machine bad=0 pid pids=() some=("$CLUSTER"-{a,b,c}-1) others="" before
  for machine in "${some[@]}"; do
    on "$machine" systemd-run --quiet --unit=qlab-listen nc -l -k 80 || return 1
    others+=" $machine=$(public_address "$machine")=$(mesh_interface "$machine" | cut -d ' ' -f 1)"
  done
  before=$(dropped_packets)
  for machine in "${some[@]}"; do
    # shellcheck disable=SC2086 # a list of words
    isolated_from "$machine" $others &
    pids+=($!)
  done
  for pid in "${pids[@]}"; do wait "$pid" || bad=1; done
  for machine in "${some[@]}"; do on "$machine" systemctl stop qlab-listen; done
  # Two tries from each of three machines, at the least.
  [ $(($(dropped_packets) - before)) -ge 6 ] || { echo "control: the firewall dropped nothing"; bad=1; }
  return "$bad"
}

dropped_packets() { nft list chain inet "$CLUSTER" forward | sed -n 's/.*counter packets \([0-9]*\) .*/\1/p'; }

isolated_from() {
  on "$1" bash -s -- "$@" <<'END'
me=$1 bad=0
shift
for other; do
  IFS='=' read -r name public mesh <<<"$other"
  [ "$name" != "$me" ] || continue
  nc -z -w 1 "$public" 80 && { echo "$me reaches $name:80 in clear"; bad=1; }
  nc -z -w 16 "$public" 22 || { echo "$me does not reach $name:22"; bad=1; }
  nc -z -w 16 "$mesh" 80 || { echo "$me does not reach $name:80 over the mesh"; bad=1; }
done
exit $bad
END
}

# Captures all packets of every network, in $LAB/captured/PROVIDER.pcap, until stop_capture.
BACKGROUND=()
start_capture() {
  local provider tries
  rm -rf "$LAB/captured" && mkdir "$LAB/captured"
  BACKGROUND=()
  for provider in "${PROVIDERS[@]}"; do
    # Promiscuous by default, so that a bridge shows what it passes from port to port. Buffers
    # would be lost at the end.
    tcpdump -Z root --immediate-mode -U -n -i "$(bridge "$provider")" -w "$LAB/captured/$provider.pcap" \
      2>"$LAB/captured/$provider.log" &
    BACKGROUND+=($!)
  done
  for provider in "${PROVIDERS[@]}"; do
    for ((tries = 0; tries < 600; tries++)); do
      grep --quiet --no-messages 'listening on' "$LAB/captured/$provider.log" && break
      sleep 0.1
    done
  done
}

stop_capture() {
  sleep 0.3
  kill -INT "${BACKGROUND[@]}" 2>/dev/null
  wait "${BACKGROUND[@]}" 2>/dev/null
  BACKGROUND=()
}

times_captured() { grep --binary-files=text --count --fixed-strings "$1" "$LAB/captured/$2.pcap"; }

# Sends a text between machines, inside one provider and between all of them, and captures the
# networks: the text arrives and is not readable there. Only WireGuard between machines, ssh and
# neighbour discovery may be captured.
nothing_in_clear() {
  local marker bad=0 provider odd pair tries
  marker=marker-$(od -An -N12 -tx1 /dev/urandom | tr -d ' \n')
  start_capture
  for pair in a-1:a-2 a-1:b-1 b-1:c-1 c-1:a-1; do
    text_arrives "$CLUSTER-${pair%:*}" "$CLUSTER-${pair#*:}" "$marker" \
      || { echo "$pair: the text did not arrive"; bad=1; }
  done
  stop_capture
  for provider in "${PROVIDERS[@]}"; do
    [ "$(times_captured "$marker" "$provider")" = 0 ] || { echo "$provider: the text is readable"; bad=1; }
    # In bytes: what is offloaded to the network card is seen here as few large packets.
    [ "$(tcpdump -n -r "$LAB/captured/$provider.pcap" -w - "udp port $MESH_PORT" 2>/dev/null | wc -c)" \
      -gt "$TEXT_BYTES" ] || { echo "$provider: hardly anything of WireGuard"; bad=1; }
    odd=$(tcpdump -n -r "$LAB/captured/$provider.pcap" "not arp and not icmp6 and not igmp
      and not (udp port $MESH_PORT) and not (tcp port 22)" 2>/dev/null | head -5)
    [ -z "$odd" ] || { printf '%s: something else:\n%s\n' "$provider" "$odd"; bad=1; }
    odd=$(tcpdump -n -r "$LAB/captured/$provider.pcap" "tcp port 22
      and not host 10.${NETWORK[$provider]}.0.1" 2>/dev/null | head -5)
    [ -z "$odd" ] || { printf '%s: ssh not from the host:\n%s\n' "$provider" "$odd"; bad=1; }
  done
  # The control: the same text without the mesh must be captured, or the capture does not work.
  start_capture
  on "$CLUSTER-a-1" "echo $marker >/dev/udp/$(public_address "$CLUSTER-a-2")/9"
  for ((tries = 0; tries < 300; tries++)); do
    [ "$(times_captured "$marker" a)" = 0 ] || break
    sleep 0.1
  done
  stop_capture
  [ "$(times_captured "$marker" a)" -ge 1 ] || { echo "control: clear text was not captured"; bad=1; }
  return "$bad"
}

# Many repetitions of a text over the mesh; it arrives whole.
TEXT_BYTES=262144
text_arrives() {
  local from=$1 to=$2 text=$3 address got
  address=$(mesh_interface "$to" | cut -d ' ' -f 1)
  on "$to" "rm -f /run/got; systemd-run --quiet --collect --unit=qlab-got \
    sh -c 'exec nc -l $address 4444 >/run/got'"
  on "$from" "yes $text | head -c $TEXT_BYTES >/run/sent; \
    for i in \$(seq 300); do nc -N -w 30 $address 4444 </run/sent && break; sleep 0.1; done"
  got=$(on "$to" "for i in \$(seq 300); do
    systemctl is-active --quiet qlab-got || break; sleep 0.1; done; sha256sum </run/got")
  [ "$got" = "$(on "$from" 'sha256sum </run/sent')" ]
}

# start_pings MACHINE...: they ping each other ten times a second until no_ping_lost MACHINE...
start_pings() {
  local from to
  for from; do
    for to; do
      [ "$from" != "$to" ] || continue
      on "$from" "systemd-run --quiet --unit=qlab-ping-$to --property=KillSignal=SIGINT \
        --property=StandardOutput=truncate:/run/qlab-ping-$to \
        ping -n -D -i 0.1 $(mesh_interface "$to" | cut -d ' ' -f 1)" || return 1
    done
  done
}

# Whether every ping between these machines was answered since start_pings.
no_ping_lost() {
  local from to bad=0
  for from; do
    for to; do
      [ "$from" != "$to" ] || continue
      on "$from" "date +%s.%N; systemctl stop qlab-ping-$to; cat /run/qlab-ping-$to" \
        | awk -v pair="$from -> $to" '
          NR == 1 { end = $1; next }
          /icmp_seq=/ {
            at = substr($1, 2) + 0
            match($0, /icmp_seq=[0-9]+/)
            number = substr($0, RSTART + 9, RLENGTH - 9) + 0
            if (!got) first = number
            got++; last = number; time = at
          }
          END {
            lost = first - 1 + last - first + 1 - got
            printf "%s: %d of %d answered, the last %.1f s before the end\n",
              pair, got, got + lost, end - time
            exit !(got > 10 && lost == 0 && end - time < 5)
          }' || bad=1
    done
  done
  return "$bad"
}
