# shellcheck shell=bash disable=SC2034 # the scripts beside it use the variables
# What all packages have in common. Sourced by the scripts beside it, which are called with a program and the
# directory to write the package to. Equal programs give equal packages. What `packaging/archive` uses also has to work
# on macOS, with bash 3.2 and BSD tools.
#
# EMULATOR  runs a program of another architecture, such as `qemu-aarch64`
# LEVEL     of compression, 1 to 9
set -euo pipefail
program=$(realpath "$1")
mkdir -p "$2"
out=$(realpath "$2")
cd "$(dirname "${BASH_SOURCE[0]}")/.."

named() { sed -n "s/^$1 = \"\(.*\)\"\$/\1/p" Cargo.toml | head -1; }
version=$(named version) repository=$(named repository)
SOURCE_DATE_EPOCH=${SOURCE_DATE_EPOCH:-$(git log -1 --format=%ct 2>/dev/null || echo 0)}
export SOURCE_DATE_EPOCH

fail() {
  echo "error: $*" >&2
  exit 1
}

# platform_of FILE: prints the system and the architecture in its ELF or Mach-O header, as `uname` names them.
platform_of() {
  case $(od -An -v -tx1 -N20 "$1" | tr -d ' \n') in
    7f454c46*3e00) echo linux-x86_64 ;;
    7f454c46*b700) echo linux-aarch64 ;;
    cffaedfe0c000001*) echo darwin-arm64 ;;
  esac
}

platform=$(platform_of "$program")
case $platform in
  linux-x86_64) machine=x86_64 debian=amd64 ;;
  linux-aarch64) machine=aarch64 debian=arm64 ;;
  darwin-arm64) [ "${0##*/}" = archive ] || fail "$program is for macOS, but this package is for Linux. Use packaging/archive." ;;
  *) fail "$program is not a program for Linux on x86-64 or ARM, or for macOS on Apple silicon." ;;
esac

# Without shared libraries it runs on every Linux.
is_static() { ! readelf --wide --program-headers "$program" | grep --quiet INTERP; }

work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT

# tree DIR: what is installed below a prefix, such as /usr or ~/.local.
tree() {
  local share=$1/share
  mkdir -p "$1/bin" "$share"/{bash-completion/completions,zsh/site-functions} \
    "$share"/{fish/vendor_completions.d,doc/quorate}
  install -m 755 "$program" "$1/bin/quorate"
  ln -s quorate "$1/bin/kubectl-quorate"
  command ${EMULATOR:-} "$program" man "$share/man/man1"
  command ${EMULATOR:-} "$program" completions bash >"$share/bash-completion/completions/quorate"
  command ${EMULATOR:-} "$program" completions zsh >"$share/zsh/site-functions/_quorate"
  command ${EMULATOR:-} "$program" completions fish >"$share/fish/vendor_completions.d/quorate.fish"
  install -m 644 LICENSE-MIT LICENSE-APACHE CHANGELOG.md packaging/kubernetes/*.yaml "$share/doc/quorate"
}

# archive ARGUMENT...: a compressed archive at the standard output.
archive() {
  local tar
  tar=$(command -v gtar || echo tar)
  [[ $("$tar" --version) = *GNU* ]] || fail "a reproducible archive needs GNU tar. On macOS, run 'brew install gnu-tar'."
  "$tar" --create --sort=name --owner=0 --group=0 --numeric-owner --mtime="@$SOURCE_DATE_EPOCH" "$@" \
    | gzip -n "-${LEVEL:-9}"
}
