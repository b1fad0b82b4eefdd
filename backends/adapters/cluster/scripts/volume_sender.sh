# Copies the directories that the links `volume*` in the working directory point to, and then creates the file `done`.
# Arguments: the mesh address of this node; the URL of the receiver; for the final copy, the names of the PersistentVolumes.
#
# rsync skips a file whose size and modification time are the same on both sides. An application can change a file and
# keep both, and comparing all content would stop its pod for too long. So each pass lists the inode number and the change
# time of every file, which no program can set, and the next pass also sends the files whose entries differ.
address=$1 url=$2 final=$3 state=$PWD

# transfer OPTION...
transfer() {
    code=0
    rsync --archive --hard-links --acls --xattrs --sparse --numeric-ids --force --partial --timeout=120 --contimeout=15 \
        --address="$address" --password-file=secret "$@" "$volume/" "$url/$volume/" || code=$?
    # Files vanish while the pod runs.
    [ "$code" = 0 ] || { [ "$code" = 24 ] && [ -z "$final" ]; }
}

# Lists all files in `listed`, and in `settled` those that have not changed since the time in $begun.
list_files() {
    entry='%C@ %i %s %p\0'
    (cd "$volume/" && find . -type f -fprintf "$state/listed" "$entry" ! -newerct "@$((begun - 2))" \
        -fprintf "$state/settled" "$entry") || [ -z "$final" ]
    sort -z -T . -o listed listed
    sort -z -T . -o settled settled
}

copy_volume() {
    [ -d "$volume/" ] || { echo "$(readlink "$volume") is not a directory" >&2 && exit 1; }
    # A write to a memory-mapped page sets the change time only if the page has been written back since the last one.
    [ -n "$final" ] || sync -f "$volume/"
    list_files
    : >changed
    if [ -e "copied-$volume" ]; then
        comm -z -13 "copied-$volume" listed >differences
        cut -z -d ' ' -f 4- differences >changed
    else
        cp settled first && mv first "copied-$volume"
    fi
    [ ! -s changed ] || transfer --ignore-times --ignore-missing-args --from0 --files-from=changed
    transfer --delete --info=progress2 ${compare:+--checksum}
    mv settled "copied-$volume"
}

# rsync has checked the checksum of each file that it sent. This compares the metadata of all files, reads the changed
# ones again, and detects a process outside the pods that still writes.
verify_volume() {
    transfer --dry-run --itemize-changes --delete >differences
    [ ! -s changed ] || transfer --dry-run --itemize-changes --checksum --from0 --files-from=changed >>differences
    mv listed before
    list_files
    cmp -s before listed || echo "a file has changed after the pods were stopped" >>differences
    [ ! -s differences ] || { echo "the copy differs from the volume: $(head -n 2 differences)" >&2 && exit 1; }
}

# A pod that was deleted by force can still be running.
await_unmount() {
    for _ in $(seq 300); do
        grep -qF "/kubernetes.io~local-volume/$1 " /proc/self/mountinfo || return 0
        sleep 0.2
    done
    echo "the kubelet has not unmounted $1" >&2
    exit 1
}

for name in $final; do await_unmount "$name"; done
# A long pass leaves many changes behind, so it is repeated as long as that halves its duration.
previous=
while :; do
    begun=$(date +%s) compare=
    [ ! -e compare ] || compare=yes
    for volume in volume*; do
        copy_volume
        [ -z "$final" ] || verify_volume
    done
    rm -f compare
    took=$(($(date +%s) - begun))
    if [ -n "$final" ] || [ "$took" -lt 120 ] || [ $((2 * took)) -gt "${previous:-$((2 * took))}" ]; then break; fi
    previous=$took
done
: >"done"
