# shellcheck shell=bash disable=SC2034,SC2154
# Part of ci/lab/lanes/machines: faults occur while Quorate works. What a fault affects fails in time and is named, and everything
# else is done. When the fault is gone, one apply completes the rest. Sourced.
#
# Provider b is reached through a proxy of its own, which can be stopped.

# Longer than all retries may take together.
readonly BOUND_S=300
PROXY='' KILLER=''

write_three() {
  write_manifest COUNT_A=1 COUNT_B=1 COUNT_C=1 \
    ENDPOINT_B="lxc:///?socket=$LAB/proxy.sock&roots=$ROOTS/b&forward=open" "$@"
}

# fails_naming PATTERN...: an apply that cannot succeed ends by itself with 1 and prints these patterns.
fails_naming() {
  local code=0 said pattern bad=0 from=$EPOCHREALTIME
  said=$(timeout --kill-after=5 "$BOUND_S" "$QUORATE" apply "$LAB/machines.yaml" \
    --state "$STATE" --yes --full 2>&1) || code=$?
  note="ended after $(printf '%.0f' "$(since "$from")") s"
  [ "$code" = 1 ] || { echo "apply ends with $code, not with 1"; bad=1; }
  for pattern; do
    grep --quiet --ignore-case --extended-regexp -- "$pattern" <<<"$said" \
      || { echo "it does not say: $pattern"; bad=1; }
  done
  echo "$said"
  return "$bad"
}

# A proxy before libvirt's socket. While it is stopped, new connections wait in the queue without an
# answer, and open connections are silent.
start_proxy() {
  local tries
  socat UNIX-LISTEN:"$LAB/proxy.sock",fork UNIX-CONNECT:/run/libvirt/libvirt-sock &
  PROXY=$!
  for ((tries = 0; tries < 50; tries++)); do
    [ ! -S "$LAB/proxy.sock" ] || return 0
    sleep 0.1
  done
  return 1
}

signal_proxy() { kill "-$1" "$PROXY" && { pkill "-$1" --parent "$PROXY" || true; }; }

stop_proxy() {
  local code=$?
  [ -z "$KILLER" ] || kill "$KILLER" 2>/dev/null
  [ -z "$PROXY" ] || { signal_proxy CONT && kill "$PROXY"; } 2>/dev/null
  ! mountpoint --quiet "$ROOTS/b" || umount "$ROOTS/b"
  (exit "$code")
  teardown
}

# The listening sshd of a machine; sessions that are open go on.
sshd() { on "$CLUSTER-$1" systemctl kill --kill-whom=main --signal="$2" ssh; }

# Kills a machine as soon as it is there, once.
kill_when_running() {
  until virsh --quiet list --name | grep --quiet --line-regexp "$CLUSTER-$1"; do sleep 0.1; done
  virsh --quiet destroy "$CLUSTER-$1"
}

# machine_dies MACHINE: an apply during which the machine is killed either repairs it or names it.
machine_dies() {
  local code=0
  kill_when_running "$1" &
  KILLER=$!
  timeout --kill-after=5 "$BOUND_S" "$QUORATE" apply "$LAB/machines.yaml" --state "$STATE" --yes --full \
    >"$LAB/dies.log" 2>&1 || code=$?
  cat "$LAB/dies.log"
  wait "$KILLER" || { echo "control: the machine was not killed"; return 1; }
  KILLER=''
  note="ended with $code"
  [ "$code" = 0 ] || { [ "$code" = 1 ] && grep --quiet "$CLUSTER/${1/-//}" "$LAB/dies.log"; }
}

# refused_before_start PATTERN...: a mistake that can be found before the first change is reported
# then, and nothing is made.
refused_before_start() {
  fails_naming "$@" && nothing_left
}

# A foreign domain gets the name of a machine.
take_name() {
  virsh --quiet define /dev/stdin <<END
<domain type='lxc'>
  <name>$CLUSTER-b-1</name><memory unit='MiB'>64</memory><os><type>exe</type><init>/bin/true</init></os>
  <devices><filesystem type='mount'><source dir='$LAB'/><target dir='/'/></filesystem></devices>
</domain>
END
  virsh dumpxml "$CLUSTER-b-1" >"$LAB/taken"
}

name_still_taken() {
  virsh dumpxml "$CLUSTER-b-1" | diff "$LAB/taken" - && virsh --quiet undefine "$CLUSTER-b-1"
}

step_faults() {
  trap stop_proxy EXIT
  start_proxy || exit

  write_three IMAGE=/nowhere/image
  check "an image that is not there" refused_before_start /nowhere/image
  write_three ENDPOINT_B="lxc:///?socket=$LAB/no.sock&roots=$ROOTS/b&forward=open"
  check "a provider that is not there" refused_before_start no.sock
  write_three COUNT_A=300
  check "more machines than addresses" refused_before_start 'has no room .* for 300 nodes'
  write_three
  check "a foreign domain has the name of a machine" take_name
  check "apply names it" fails_naming "${CLUSTER}[-/]b[-/]1"
  check "the foreign domain is unchanged" name_still_taken
  check "destroyed" destroy
  check "nothing of the cluster is left" nothing_left

  signal_proxy STOP
  check "a provider that does not answer" fails_naming "$CLUSTER/[a-z.]*b/" 'respon|time'
  check "the other machines are complete" ping_all "$CLUSTER"-{a,c}-1
  signal_proxy CONT
  check "it answers again: one apply" apply
  check "every machine reaches every other" ping_all "$CLUSTER"-{a,b,c}-1

  write_three COUNT_A=2
  check "an open session to a machine" sshd c-1 STOP
  check "its ssh hangs while a machine is added" fails_naming "$CLUSTER/c/1" 'ssh'
  check "the other machines are complete" ping_all "$CLUSTER"-a-{1,2} "$CLUSTER"-b-1
  check "its ssh answers again" sshd c-1 CONT
  check "one apply" apply
  check "every machine reaches every other" ping_all "$CLUSTER"-a-{1,2} "$CLUSTER"-{b,c}-1

  write_three COUNT_A=2 COUNT_C=2
  check "a machine dies while it is made" machine_dies c-2
  check "the other machines are complete" ping_all "$CLUSTER"-a-{1,2} "$CLUSTER"-{b,c}-1
  check "one apply" apply
  check "every machine reaches every other" ping_all
  close_ssh
  check "destroyed" destroy
  check "nothing of the cluster is left" nothing_left

  write_three
  mount -t tmpfs -o size=24m qlab "$ROOTS/b"
  check "a full disk" fails_naming "$CLUSTER/b/1" 'space'
  check "the other machines are complete" ping_all "$CLUSTER"-{a,c}-1
  umount "$ROOTS/b"
  check "there is room: one apply" apply
  check "every machine reaches every other" ping_all "$CLUSTER"-{a,b,c}-1
  close_ssh
  check "destroyed" destroy
  check "nothing of the cluster is left" nothing_left
}
