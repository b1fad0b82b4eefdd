# shellcheck shell=bash
# Release files of other projects, in the folder $LAB_ARCHIVES. Sourced.
#
# They have their project's name and version in their path: 1.36.8/kubernetes-server-linux-amd64.tar.gz,
# etcd-v3.6.8-linux-amd64.tar.gz, flannel-0.28.9/kube-flannel.yml.

ARCHIVES=${LAB_ARCHIVES:+$(realpath --canonicalize-missing "$LAB_ARCHIVES")}
[ -z "$ARCHIVES" ] || [ -d "$ARCHIVES" ] || { echo "LAB_ARCHIVES: there is no folder $ARCHIVES" >&2; exit 2; }
# Quorate takes the objects of its add-ons from there, too.
[ -z "$ARCHIVES" ] || export QUORATE_RELEASE_FILES=$ARCHIVES

# in_archives PROJECT VERSION [PATTERN]: the path in $ARCHIVES of the release archive, or of the file whose name
# matches the pattern, if there is one.
in_archives() {
  [ -z "$ARCHIVES" ] || find -L "$ARCHIVES" -type f -name "${3:-*.t*gz}" -printf '/%P\n' | sort \
    | grep --extended-regexp "(^|[^0-9.])${2//./\\.}(\.t|[^0-9.])" | grep --max-count=1 --fixed-strings "$1" || true
}

# lacking FILE: says that this part of the lab cannot run without the file.
lacking() {
  echo "SKIPPED: LAB_ARCHIVES has to name a folder with the release file $1" >&2
  return 77
}

# release_file PROJECT VERSION NAME: prints the path of this file of a release.
release_file() {
  local found
  found=$(in_archives "$@")
  [ -n "$found" ] || lacking "$1-$2/$3" || return
  echo "$ARCHIVES$found"
}
