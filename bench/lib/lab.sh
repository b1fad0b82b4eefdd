# shellcheck shell=bash disable=SC2034,SC2154
# What the benchmarks on the lab's cluster share: their arguments, `[--rounds N] [RELEASE]`, and the lab. Sourced after
# bench/lib/programs.sh.
[[ ! $quick ]] || { echo "SKIPPED: a real cluster takes more than a minute"; exit 77; }
rounds=3
if [[ ${1:-} == --rounds ]]; then rounds=${2:-}; shift 2 || shift; fi
if [[ ! $rounds =~ ^[1-9][0-9]*$ || $# -gt 1 ]]; then
  echo "usage: bench/${0##*/} [--rounds N] [RELEASE]" >&2
  exit 2
fi
cd "$root" || exit
. ci/lab/lib/releases.sh
KUBERNETES=$(exact_release "${1:-1.36}") || exit 2
export VARIANT=kubernetes MANIFEST=cluster CNI=bridge KUBERNETES
. ci/lab/lib/setup.sh

median() {
  printf '%s\n' "$@" | sort -n \
    | awk '{ all[NR] = $1 } END { print (all[int((NR + 1) / 2)] + all[int(NR / 2) + 1]) / 2 }'
}

prepare_lab() {
  setup
  check "Kubernetes $KUBERNETES" ci/lab/images/kubernetes || exit 1
  check "machines with Kubernetes in their image" ci/lab/images/kubernetes-rootfs || exit 1
  packages=$(ci/lab/images/kubernetes)
}
