# shellcheck shell=bash
# Where Debian packages come from on this host, and how they get here. Sourced.

# The first archive of the host's own apt sources that has the release, in either of apt's formats.
mirror() {
  local files
  mapfile -t files < <(find /etc/apt/sources.list.d/{debian,ubuntu}.sources /etc/apt/sources.list \
    2>/dev/null)
  [ "${#files[@]}" = 0 ] || awk '/^URIs:/ { print $2; exit }
    /^deb / { for (i = 2; i <= NF; i++) if ($i ~ /:\//) { print $i; exit } }' "${files[@]}"
}

# The code name of the host's release.
# shellcheck source=/dev/null
host_release() (. /etc/os-release && echo "${VERSION_CODENAME:?a release with a name}")
