# shellcheck shell=bash
# Release files of other projects. Sourced in the root of the tree.
#
# They have their project's name and version in their path: 1.36.8/kubernetes-server-linux-amd64.tar.gz,
# etcd-v3.6.8-linux-amd64.tar.gz, flannel-0.28.9/kube-flannel.yml. If $LAB_ARCHIVES names a folder, they come only from there.
# Otherwise, those of $DOWNLOADS are downloaded when they are first needed.

ARCHIVES=$(realpath --canonicalize-missing "${LAB_ARCHIVES:-target/lab/archives}")
DOWNLOADS=$PWD/ci/lab/downloads.txt
[ -z "${LAB_ARCHIVES:-}" ] || [ -d "$ARCHIVES" ] || { echo "LAB_ARCHIVES: there is no folder $ARCHIVES" >&2; exit 2; }
# Quorate takes the objects of its add-ons from there, too.
export QUORATE_RELEASE_FILES=$ARCHIVES

# of_release PROJECT VERSION: prints the first of the paths on standard input that belongs to this release.
of_release() {
  sort | grep --extended-regexp "(^|[^0-9.])${2//./\\.}(\.t|[^0-9.])" | grep --max-count=1 --fixed-strings "$1" || true
}

# downloadable PATTERN: prints the paths in $DOWNLOADS whose file name matches.
downloadable() {
  local path
  while read -r path _; do
    # shellcheck disable=SC2053 # it is a pattern
    [[ $path == '#'* || ${path##*/} != $1 ]] || echo "/$path"
  done <"$DOWNLOADS"
}

# download PATH: a file that cannot be reached stays missing, which skips the lane. A wrong checksum fails it.
download() {
  local file=$ARCHIVES$1 part=$ARCHIVES/.part-$BASHPID wanted address found
  [ ! -e "$file" ] || return 0
  mkdir -p "${file%/*}" || return
  read -r _ wanted address < <(awk -v path="${1#/}" '$1 == path' "$DOWNLOADS")
  case $address in
    docker://*) docker pull --quiet "${address#docker://}" && docker save --output "$part" "${address#docker://}" ;;
    *) curl --fail --silent --show-error --location --connect-timeout 10 --max-time 600 --output "$part" "$address" ;;
  esac >&2 || { echo "$address cannot be downloaded" >&2; rm -f "$part"; return 0; }
  found=$(sha256sum <"$part" | cut -d ' ' -f 1)
  [ "$wanted" = "$found" ] || echo "$address has the SHA-256 $found, and ci/lab/downloads.txt has $wanted" >&2
  [[ $wanted == "$found" || $wanted == - ]] || { rm -f "$part"; return 1; }
  mv "$part" "$file"
}

# in_archives PROJECT VERSION [PATTERN]: the path in $ARCHIVES of the release archive, or of the file whose name
# matches the pattern, if there is one.
in_archives() {
  local pattern=${3:-*.t*gz} path=''
  [ -n "${LAB_ARCHIVES:-}" ] || path=$(downloadable "$pattern" | of_release "$1" "$2")
  [ -z "$path" ] || download "$path" || return
  [ ! -d "$ARCHIVES" ] || find -L "$ARCHIVES" -type f -name "$pattern" -printf '/%P\n' | of_release "$1" "$2"
}

# lacking FILE: says that this part of the lab cannot run without the file.
lacking() {
  echo "SKIPPED: the release file $1 has to be downloaded, or be in the folder that LAB_ARCHIVES names" >&2
  return 77
}

# release_file PROJECT VERSION NAME: prints the path of this file of a release.
release_file() {
  local found
  found=$(in_archives "$@") || return
  [ -n "$found" ] || lacking "$1-$2/$3" || return
  echo "$ARCHIVES$found"
}

# Prints the folder, after it has got all manifests that Quorate itself would download.
release_manifests() {
  local path
  [ -n "${LAB_ARCHIVES:-}" ] || for path in $(awk '$3 ~ /raw.githubusercontent/ { print "/" $1 }' "$DOWNLOADS"); do
    download "$path" || return
    [ -e "$ARCHIVES$path" ] || lacking "${path#/}" || return
  done
  echo "$ARCHIVES"
}
