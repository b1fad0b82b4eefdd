# shellcheck shell=bash
# Builds statically linked Linux programs. Scripts source this file in the root of the repository. It also has to work on
# macOS, with bash 3.2 and BSD tools.

fail() {
  echo "error: $*" >&2
  exit 1
}

has() { command -v "$1" >/dev/null; }

is_native() { [ "$(uname -sm)" = "Linux $1" ]; }

require_machine() {
  case $1 in
    x86_64 | aarch64) ;;
    *) fail "unknown architecture '$1'. Specify x86_64 or aarch64." ;;
  esac
}

# has_target TARGET: whether Rust has the standard library for the target, or rustup can add it.
has_target() {
  [ -d "$(rustc --print target-libdir --target "$1")" ] || { has rustup && rustup target add "$1" >&2; }
}

# The select functions take an architecture. If its toolchain is installed, they set $target and the command $cargo.
select_musl() {
  target=$1-unknown-linux-musl
  if is_native "$1" && has musl-gcc; then
    cargo=(env "CC_${target//-/_}=musl-gcc" cargo build)
  elif has cargo-zigbuild; then
    cargo=(cargo zigbuild)
  else
    return 1
  fi
  has_target "$target"
}

select_glibc() {
  local compiler=$1-linux-gnu-gcc
  ! is_native "$1" || compiler=cc
  target=$1-unknown-linux-gnu
  cargo=(env "CC_${target//-/_}=$compiler" "RUSTFLAGS=${RUSTFLAGS:-} -Ctarget-feature=+crt-static -Clinker=$compiler" cargo build)
  has "$compiler" && [ -f "$("$compiler" -print-file-name=libc.a)" ] && has_target "$target"
}

# build PACKAGE PROFILE: builds with the selected toolchain, and sets $built to the absolute path of the program.
build() {
  local directory
  # Zig's linker opens more files than macOS allows by default.
  [ "$(ulimit -n)" != 256 ] || ulimit -S -n 10240
  "${cargo[@]}" --locked --package "$1" --profile "$2" --target "$target" >&2
  directory=$(cargo metadata --format-version 1 --no-deps | sed 's/.*"target_directory":"\([^"]*\)".*/\1/')
  # shellcheck disable=SC2034 # the caller uses it
  built=$directory/$target/$2/$1
}
