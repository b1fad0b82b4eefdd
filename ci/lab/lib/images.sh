# shellcheck shell=bash disable=SC2154
# Packs programs into images for containerd, and keeps the results. Sourced.

# copy_with_libraries FILE...: files of $image and the shared objects they need, at the same places in $tree.
copy_with_libraries() {
  local file object objects
  for file; do
    objects=$(chroot "$image" ldd "$file" 2>/dev/null | grep --only-matching '/[^ ]*' || true)
    for object in $file $objects; do
      mkdir -p "$tree$(dirname "$object")"
      # What a name stands for, under the name it is asked for by.
      cp --dereference "$image$object" "$tree$object"
    done
  done
}

# pack NAME [ENTRYPOINT]: the image of $tree. $account is a line for /etc/passwd, in addition to root's.
# $config has more keys of its configuration, as JSON.
pack() {
  local name=$1 entry=${2:-} folder=$work/pack digest settings file=${1##*/}
  rm -rf "$folder" && mkdir "$folder"
  mkdir -p "$tree"/{etc,tmp}
  chmod 1777 "$tree/tmp"
  printf '%s\n' 'root:x:0:0:root:/:/bin/false' ${account:+"$account"} >"$tree/etc/passwd"
  archive "$folder/layer.tar" "$tree" .
  digest=$(sha256sum <"$folder/layer.tar" | cut -d ' ' -f 1)
  printf '{"architecture":"%s","os":"linux","config":{"Env":["PATH=%s"]%s},%s}' \
    "$(dpkg --print-architecture)" /usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin \
    "${entry:+,\"Entrypoint\":[\"$entry\"]}${config:+,$config}" \
    "\"rootfs\":{\"type\":\"layers\",\"diff_ids\":[\"sha256:$digest\"]}" >"$folder/config.json"
  settings=$(sha256sum <"$folder/config.json" | cut -d ' ' -f 1).json
  mv "$folder/config.json" "$folder/$settings"
  printf '[{"Config":"%s","RepoTags":["%s"],"Layers":["layer.tar"]}]' "$settings" "$name" \
    >"$folder/manifest.json"
  archive "$part/images/${file//:/_}.tar" "$folder" manifest.json "$settings" layer.tar
  rm -rf "$tree"
}

archive() {
  tar --create --file "$1" --directory "$2" --sort=name --mtime=@0 --owner=0 --group=0 \
    --numeric-owner --format=gnu "${@:3}"
}

# add FOLDER VERSION PROGRAM...: programs of this version, as links, because they are large and nothing writes to them.
add() {
  local name
  mkdir -p "$1"
  for name in "${@:3}"; do ln "$PROGRAMS/$name-$2" "$1/$name"; done
}

# add_packages PACKAGE...: the files of these Debian packages, without their dependencies, in $tree.
add_packages() (
  mkdir -p "$work/packages" "$tree"
  cd "$work/packages" || exit
  apt-get download --quiet "$@" || { apt-get update --quiet && apt-get download --quiet "$@"; } || exit
  for name; do
    dpkg-deb --fsys-tarfile "$name"_*.deb | tar --extract --keep-directory-symlink --directory "$tree" || exit
  done
)

# A static busybox in $tree/bin, with a link for each of its commands that is not there yet.
add_busybox() {
  local name
  add_packages busybox-static
  mkdir -p "$tree/bin"
  [ -e "$tree/bin/busybox" ] || mv "$tree/usr/bin/busybox" "$tree/bin/"
  for name in $("$tree/bin/busybox" --list); do
    [ -e "$tree/bin/$name" ] || [ -L "$tree/bin/$name" ] || ln -s busybox "$tree/bin/$name"
  done
}

# iptables as the machines have it, so that both write rules where the other finds them.
add_iptables() {
  local name
  # shellcheck disable=SC2046 # a list of words
  copy_with_libraries /usr/sbin/xtables-nft-multi $(chroot "$image" find /usr/lib -path '*/xtables/*.so')
  for name in ip{,6}tables{,-save,-restore}; do ln -s xtables-nft-multi "$tree/usr/sbin/$name"; done
}

# make_missing NAME: one run makes it, and others wait for that.
make_missing() {
  local log=$KUBERNETES_CACHE/$1.log code=0
  mkdir -p "$KUBERNETES_CACHE"
  exec 8>"$KUBERNETES_CACHE/lock"
  flock --nonblock 8 || {
    echo "kubernetes: waiting for another run, which makes a release" >&2
    flock 8
  }
  [ ! -d "$made" ] || return 0
  rm -rf "$work" "$part"
  # Processes of their own: in a list with || nothing would stop at its first error. Others on this host come
  # first.
  { nice ci/lab/images/programs "$1" && "$SELF" "$1" make; } >"$log" 2>&1 || code=$?
  if [ "$code" != 0 ]; then
    tail -20 "$log" >&2
    exit "$code"
  fi
  rm -rf "$work" "$KUBERNETES_CACHE/work"
  mv "$part" "$made"
  # What earlier scripts made, if it was not used for a day.
  find "$KUBERNETES_CACHE" -mindepth 1 -maxdepth 1 -type d -name "$1-*" -mtime +0 ! -path "$made" \
    -exec rm -rf {} +
}

# made_once NAME INPUT [make]: prints the folder that the caller's function `make` has filled as $part. It is made
# anew when the scripts or the text INPUT change.
made_once() {
  local key
  SELF=ci/lab/images/${0##*/}
  key=$(cat "$SELF" ci/lab/lib/{images,releases}.sh <(echo "$2") | sha256sum | cut -c 1-12)
  made=$KUBERNETES_CACHE/$1-$key
  part=$made.part work=$made.work tree=$made.work/tree
  if [ "$3" = make ]; then
    make
  else
    [ -d "$made" ] || make_missing "$1"
    touch "$made"
    echo "$made"
  fi
}
