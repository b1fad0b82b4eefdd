# shellcheck shell=bash disable=SC2034 # the scripts beside it use the variables
# What all packages have in common. Sourced by the scripts beside it, which are called with a program and the
# directory to write the package to. Equal programs give equal packages.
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

# The field e_machine of its ELF header.
case $(od --address-radix=n --format=u2 --skip-bytes=18 --read-bytes=2 "$program") in
  *" 62") machine=x86_64 debian=amd64 ;;
  *" 183") machine=aarch64 debian=arm64 ;;
  *) echo "$program: no program for x86-64 or ARM" >&2; exit 1 ;;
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
  ln --symbolic quorate "$1/bin/kubectl-quorate"
  command ${EMULATOR:-} "$program" man "$share/man/man1"
  command ${EMULATOR:-} "$program" completions bash >"$share/bash-completion/completions/quorate"
  command ${EMULATOR:-} "$program" completions zsh >"$share/zsh/site-functions/_quorate"
  command ${EMULATOR:-} "$program" completions fish >"$share/fish/vendor_completions.d/quorate.fish"
  install -m 644 LICENSE-MIT LICENSE-APACHE CHANGELOG.md packaging/kubernetes/*.yaml "$share/doc/quorate"
}

# archive ARGUMENT...: a compressed archive at the standard output.
archive() {
  tar --create --sort=name --owner=0 --group=0 --numeric-owner --mtime="@$SOURCE_DATE_EPOCH" "$@" \
    | gzip --no-name "-${LEVEL:-9}"
}
