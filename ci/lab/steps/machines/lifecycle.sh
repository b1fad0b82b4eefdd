# shellcheck shell=bash disable=SC2034,SC2154
# Part of ci/lab/lanes/machines: six machines are created, changed, damaged by hand, repaired and destroyed. Sourced.

# change MACHINES NAME=VALUE...: the manifest is edited and applied while the machines ping each other.
change() {
  local watched=$1
  shift
  write_manifest "$@"
  # shellcheck disable=SC2086 # a list of words
  start_pings $watched && apply
}

# Addresses in the mesh, by machine.
addresses() {
  local machine
  for machine in $(machines); do echo "$machine $(mesh_interface "$machine" | cut -d ' ' -f 1)"; done
}

# Every machine that had an address in the mesh still has it.
addresses_kept() {
  addresses >"$LAB/addresses.now"
  join "$LAB/addresses" "$LAB/addresses.now" | awk '$2 != $3 { print; bad = 1 } END { exit bad }'
}

memory_of() { virsh dominfo "$1" | awk '/^Max memory/ { print $3 / 1024 }'; }

# Machines of another type are new ones: they have new numbers.
replaced() {
  local machine
  only_machines a-{1,2,3} b-{3,4} c-1 || return 1
  for machine in "$CLUSTER"-b-{3,4}; do
    [ "$(memory_of "$machine")" = 640 ] || { echo "$machine: $(memory_of "$machine") MiB"; return 1; }
  done
}

# Three kinds of damage: a peer taken out of one mesh interface, a machine killed, one forgotten by
# libvirt with its files left behind.
damage() {
  local address device key
  # An empty address would be found in every line.
  read -r address _ < <(mesh_interface "$CLUSTER-b-3")
  read -r _ device < <(mesh_interface "$CLUSTER-a-1")
  key=$(on "$CLUSTER-a-1" wg show "$device" allowed-ips | awk -v ip="$address/32" \
    'index($0, ip) { print $1 }')
  [ -n "$address" ] && [ -n "$key" ] || { echo "$CLUSTER-a-1 has no peer with $address"; return 1; }
  on "$CLUSTER-a-1" wg set "$device" peer "$key" remove || return 1
  virsh --quiet destroy "$CLUSTER-b-4" || return 1
  virsh --quiet destroy "$CLUSTER-c-1" && virsh --quiet undefine "$CLUSTER-c-1"
}

# finds COMMAND TEXT...: the command prints each text, and exits with 2: there is something to do.
finds() {
  local command=$1 said code=0 thing bad=0
  shift
  said=$("$command" 2>&1) || code=$?
  [ "$code" = 2 ] || { echo "$command ends with $code, not with 2"; bad=1; }
  for thing; do
    grep --quiet --fixed-strings "$thing" <<<"$said" || { echo "$command: no $thing"; bad=1; }
  done
  [ "$bad" = 0 ] || echo "$said"
  return "$bad"
}

# A static host is one more node, and joins those that are there.
static_host_joins() {
  write_manifest COUNT_A=3 COUNT_C=1 TYPE_B=1x640MiB OWN='' OWN_ADDRESS="$OWN_ADDRESS"
  apply
}

ping_with_static_host() {
  local all
  mapfile -t all < <(machines)
  ping_all "${all[@]}" "$OWN"
}

# Replays all decisions from the journal, without machines.
replayed() { "$QUORATE" replay --journal "$STATE"; }

# Measures round trips over the mesh; other commands accept the table. On one host they are all short.
measured() {
  local rows=$LAB/data/rtt.csv
  rm -rf "$LAB/data"
  "$QUORATE" measure rtt "$LAB/machines.yaml" --state "$STATE" --data "$LAB/data" --no-progress \
    || return 1
  cat "$rows"
  [ "$(wc -l <"$rows")" -ge 2 ] && "$QUORATE" check "$LAB/machines.yaml" --data "$LAB/data"
}

step_lifecycle() {
  write_manifest
  check "a test of the accounts is killed, and leaves nothing" account_test_killed
  check "the accounts are tested" account_tested login "private address" reboot "host key" tunnels

  if check "six machines from nothing" apply; then
    check "libvirt has exactly these six" only_machines a-{1,2} b-{1,2} c-{1,2}
    check "nothing is left to do" nothing_to_do
    check "every machine reaches every other, small and full size" ping_all
    check "round trips are measured" measured
    check "providers reach each other by the mesh and ssh only" providers_isolated
    check "no clear text on the networks" nothing_in_clear
    addresses >"$LAB/addresses"

    kept="$CLUSTER-a-1 $CLUSTER-a-2 $CLUSTER-b-1 $CLUSTER-c-1"
    check "one machine more, one less" change "$kept" COUNT_A=3 COUNT_C=1
    # shellcheck disable=SC2086 # a list of words
    check "no ping of the others was lost" no_ping_lost $kept
    check "libvirt has exactly the new six" only_machines a-{1,2,3} b-{1,2} c-1
    check "every machine reaches every other" ping_all

    kept="$CLUSTER-a-1 $CLUSTER-a-3 $CLUSTER-c-1"
    check "machines of another type in one pool" change "$kept" COUNT_A=3 COUNT_C=1 TYPE_B=1x640MiB
    # shellcheck disable=SC2086 # a list of words
    check "no ping of the others was lost" no_ping_lost $kept
    close_ssh
    check "they have the new type" replaced
    check "every machine reaches every other" ping_all
    check "addresses in the mesh are kept" addresses_kept

    check "damage by hand" damage
    close_ssh
    damaged=("$CLUSTER/a/1/links" "$CLUSTER/b/4" "$CLUSTER/c/1")
    check "the status finds it" finds status "${damaged[@]}"
    check "the plan finds it" finds plan "${damaged[@]}"
    check "apply repairs it" apply
    check "libvirt has exactly these six" only_machines a-{1,2,3} b-{3,4} c-1
    check "every machine reaches every other" ping_all
    check "nothing is left to do" nothing_to_do

    check "a static host" static_host_create
    check "it joins" static_host_joins
    check "every machine and the static host reach each other" ping_with_static_host
    check "all decisions are replayed from the journal" replayed
  fi
  close_ssh
  check "destroyed" destroy
  [ ! -e "$LAB/own.before" ] || check "the static host runs, and nothing of the cluster is on it" static_host_unchanged
  check "nothing of the cluster is left" nothing_left
}
