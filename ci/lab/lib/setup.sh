# shellcheck shell=bash
# How every lane of the lab begins and ends: one lane at a time, and nothing is left over from another. Sourced.
#
# $QUORATE names the program; without it, it is built. While the file $KEPT exists, the machines stay at the end of a
# lane. A lane that sets $RESUMED continues with them, and every other lane removes them when it begins.
# $LATENCY is the round-trip time between providers, in milliseconds.

# shellcheck source=ci/lab/lib/settings.sh
. ci/lab/lib/settings.sh
# shellcheck source=ci/lab/lib/checks.sh
. ci/lab/lib/checks.sh
# shellcheck source=ci/lab/lib/machines.sh
. ci/lab/lib/machines.sh
# shellcheck source=ci/lab/lib/connectivity.sh
. ci/lab/lib/connectivity.sh
# shellcheck source=ci/lab/lib/foreign-objects.sh
. ci/lab/lib/foreign-objects.sh
# shellcheck source=ci/lab/steps/account.sh
. ci/lab/steps/account.sh
# shellcheck source=ci/lab/lib/static-host.sh
. ci/lab/lib/static-host.sh
# shellcheck source=ci/lab/lib/latency.sh
. ci/lab/lib/latency.sh
# shellcheck source=ci/lab/lib/degradation.sh
. ci/lab/lib/degradation.sh

KEPT=$LAB/kept RESUMED=

# What this host is missing for a lab, if anything.
missing() {
  if [ "$(id -u)" != 0 ]; then
    echo "root: sudo $0"
  elif ! command -v apt-get >/dev/null; then
    echo "Debian or Ubuntu: packages are installed with apt-get"
  elif [ ! -c /dev/net/tun ] && ! modprobe tun 2>/dev/null; then
    echo "/dev/net/tun: a container needs --privileged"
  elif ! unshare --mount true 2>/dev/null; then
    echo "the right to mount: a container needs --privileged"
  fi
}

setup() {
  local lack
  lack=$(missing)
  # 77 is the code by which test suites know a test that could not be run.
  [ -z "$lack" ] || { echo "SKIPPED: real machines need $lack"; exit 77; }
  mkdir -p "$LAB"
  exec 9>"$LAB/lock"
  flock --nonblock 9 || { echo "another lane of the lab is running here"; exit 1; }
  if [ -z "${QUORATE:-}" ]; then
    cargo build --release --quiet --package quorate || exit 1
    QUORATE=$PWD/target/release/quorate
  fi
  # A daemon that was there before stays afterwards.
  daemon=$(ci/lab/tools/libvirt status) || exit 1
  trap teardown EXIT
  trap 'exit 130' INT TERM
  check "libvirt answers" start_libvirt || exit 1
  check "what machines are made from" "${IMAGE:-ci/lab/images/rootfs}" || exit 1
  latency_remove
  [ "${LATENCY:-0}" = 0 ] || check "providers are $LATENCY ms apart" latency_set "$LATENCY" || exit 1
  [ -z "$RESUMED" ] || { ci/lab/tools/firewall up; return; }
  clean_up
  rm -f "$KEPT" "$KEY" "$KEY.pub"
  ssh-keygen -q -t ed25519 -N '' -C qlab -f "$KEY"
  mkdir -p "$ROOTS"/{a,b,c,d}
  ci/lab/tools/firewall up
}

# The daemon must not inherit the lock: it would keep it.
start_libvirt() { ci/lab/tools/libvirt start 9>&-; }

teardown() {
  local code=$?
  trap - EXIT INT
  # The recorder forwards SIGTERM, so one that was sent to the process group arrives twice.
  trap : TERM
  [ "${#BACKGROUND[@]}" = 0 ] || kill "${BACKGROUND[@]}" 2>/dev/null
  latency_remove
  if [ -e "$KEPT" ]; then
    ci/lab/tools/firewall heal
    close_ssh
    exit "$code"
  fi
  # An interrupted test of the accounts needs libvirt to delete what it has made.
  [ ! -e "$STATE/providers-test" ] || within 90 account_is_empty
  clean_up
  [ "$daemon" != none ] || ci/lab/tools/libvirt stop
  exit "$code"
}

# write_manifest [NAME=VALUE]...: writes the manifest that the next commands use.
write_manifest() { ci/lab/tools/manifest "$@" >"$LAB/machines.yaml"; }

apply() { "$QUORATE" apply "$LAB/machines.yaml" --state "$STATE" --yes; }
plan() { "$QUORATE" plan "$LAB/machines.yaml" --state "$STATE" --full; }
status() { "$QUORATE" status "$LAB/machines.yaml" --state "$STATE" --full; }
destroy() { "$QUORATE" destroy "$LAB/machines.yaml" --state "$STATE" --yes "$@"; }

# only_machines MACHINE...: exactly these machines run, each as one domain.
only_machines() { diff <(printf "$CLUSTER-%s\n" "$@" | sort) <(machines); }

# The plan is empty: `quorate plan` exits with 0.
nothing_to_do() { plan; }

# The manifest of `quorate init` names no key, so the user's agent has it.
start_agent() {
  export SSH_AUTH_SOCK=$LAB/agent
  rm -f "$SSH_AUTH_SOCK"
  ssh-agent -D -a "$SSH_AUTH_SOCK" >/dev/null 9>&- &
  BACKGROUND+=($!)
  within 10 ssh-add "$KEY"
}

# It also protects the machines, so the first try is refused with a code.
destroy_protected() {
  local code
  code=$(destroy 2>&1 | sed -n 's/.*--confirm \([0-9a-f]*\).*/\1/p')
  [ -n "$code" ] && destroy --confirm "$code"
}
