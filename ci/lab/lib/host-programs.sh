# shellcheck shell=bash disable=SC2154
# Copies this host's PostgreSQL and Python into the image in $tree. Sourced after ci/lab/lib/images.sh, with `image=/`.

# copy_folders FOLDER...: copies folders of this host to the same places in $tree.
copy_folders() { mkdir -p "$tree" && tar --create --directory / "${@#/}" | tar --extract --directory "$tree"; }

# Prints the version of the newest PostgreSQL that is installed.
postgres_version() {
  "$(printf '%s\n' /usr/lib/postgresql/*/bin/postgres | sort --version-sort | tail -1)" --version | cut -d ' ' -f 3
}

# add_postgres VERSION
add_postgres() {
  local home=/usr/lib/postgresql/${1%%.*}
  copy_folders "/usr/share/postgresql/${1%%.*}" /usr/share/zoneinfo/{Etc,UTC}
  # LLVM is left out, because it only speeds up large queries.
  # shellcheck disable=SC2046 # a list of words
  copy_with_libraries "$home"/bin/* $(find "$home/lib" -maxdepth 1 -name '*.so' ! -name 'llvm*') /bin/sh /usr/bin/{cat,locale}
  mkdir -p "$tree/usr/local/bin"
  ln --symbolic "$home"/bin/* "$tree/usr/local/bin/"
}

# add_python MODULE: adds Python, and the shared libraries that this extension module needs.
add_python() {
  local library
  library=$(/usr/bin/python3 -c 'import sysconfig; print(sysconfig.get_path("stdlib"))')
  copy_folders "$library"
  rm -rf "$tree$library"/{config-*,test}
  copy_with_libraries /usr/bin/python3 "$library/lib-dynload/$1"*.so
}
