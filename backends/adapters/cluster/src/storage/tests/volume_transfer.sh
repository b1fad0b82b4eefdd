#!/bin/bash
# Runs the scripts of a volume move with the real rsync. It needs mount, network and PID namespaces of its own, and the
# crate's directory as its working directory. The argument is an empty directory.
set -euo pipefail
trap 'echo "failed in line $LINENO" >&2' ERR
# The receiver checks the free space, so the volumes have a file system of their own.
for directory in /run /var/lib "$1"; do mount -t tmpfs -o size=16M none "$directory"; done
ip link set lo up
source="$1/it's a \$volume" target=$1/copy.moved-1
export Q_ID=1 Q_SOURCE=127.0.0.1 Q_TARGET=127.0.0.2 Q_SECONDS=30 Q_OWNER=test Q_ROUND=0 Q_FINAL='' Q_PORT Q_SECRET

# job ACTION DIRECTORY PROGRAM
job() {
  Q_DO=$1 Q_PATHS=$2 Q_PROGRAM=$(cat "scripts/volume_$3.sh") Q_COPY="$Q_ROUND $Q_FINAL" \
    sh -c "$(cat ../hosts/scripts/common.sh scripts/volume_transfer.sh)"
}

# copy RESULT
copy() {
  local result
  read -r Q_PORT Q_SECRET < <(job receive "$target" receiver)
  result=$(job send "$source" sender)
  echo "$result"
  [[ $result == "$1"* ]] && { [ "$1" != "done" ] || job flush "$target" receiver; }
}

listing() { (cd "$1" && find . -printf '%p %y %m %U:%G %n %l\n' -type f -exec cksum {} + | sort); }

mkdir -p "$source"/{one,two,becomes-file}
(
  cd "$source"
  for name in one/file two/file hidden-change linked deleted becomes-file/file $'#new\nline'; do echo "$name" >"$name"; done
  touch --date @1000 one/file two/file hidden-change
  ln linked link && ln -s /etc/passwd absolute && truncate --size 100M sparse && mkfifo pipe
  chown 26:27 . linked && chmod 2750 .
)
# Files that changed in the last two seconds would be sent again anyway.
until [ "$(date +%s)" -gt $(($(stat --format %Z "$source") + 2)) ]; do sleep 0.1; done
copy "done"

# The first three changes keep the size and the modification time of every path.
(
  cd "$source"
  echo HIDDEN-CHANGE >hidden-change && touch --date @1000 hidden-change
  mv one three && mv two one && mv three two
  rm link && cp --preserve linked link
  rm -r deleted becomes-file && echo text | tee becomes-file >$'#new\nline'
)
unchanged=$(stat --format %i "$target/sparse")
Q_FINAL=pv copy "done"
diff <(listing "$source") <(listing "$target")
[ "$(stat --format '%i %b' "$target/sparse")" = "$unchanged 0" ]

# An outdated record can neither overwrite nor delete a complete copy.
if job receive "$target" receiver || job discard "$target" receiver; then false; fi

# A process outside the pods still writes.
Q_ROUND=1
while :; do echo line >>"$source/log"; sleep 0.01; done &
writer=$!
Q_FINAL=pv copy "failed the copy differs"
kill "$writer"

mv "$source" "$source.away"
copy "failed"
[ -e "$target/linked" ]
job discard "$target" receiver
[ ! -e "$target" ]

# The receiver does not start on a file system that is nearly full.
fallocate --length 15M "$1/ballast"
Q_ID=2
if refusal=$(job receive "$1/copy.moved-2" receiver 2>&1); then false; fi
[[ $refusal == *"less than 12% of the disk is free"* ]]
