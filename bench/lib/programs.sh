# shellcheck shell=bash disable=SC2034
# Sourced by the benchmarks that are scripts. Takes `--quick` from the front of their arguments into `quick`:
# then each runs for about a second, which only shows that it works.
root=$(cd "$(dirname "${BASH_SOURCE[0]}")/../.." && pwd)
quick=''
if [[ ${1:-} == --quick ]]; then quick=$1; shift; fi

# build NAME...: builds these programs of src/bin, or all, and sets `programs` to their folder. Quick runs need no
# optimised ones. PROGRAMS names a folder where they are built already.
build() {
  local profile=(--release) folder=release
  if [[ $quick ]]; then profile=() folder=debug; fi
  programs=${PROGRAMS:-${CARGO_TARGET_DIR:-$root/target}/$folder}
  [[ ${PROGRAMS:-} ]] || (cd "$root" &&
    "${CARGO:-cargo}" build --quiet --locked "${profile[@]}" -p quorate-bench "${@/#/--bin=}")
}
