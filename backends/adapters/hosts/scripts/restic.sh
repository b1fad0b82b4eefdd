# Opens the restic repositories of `spec.volumeBackups`. Part of other scripts. It works with restic 0.12 and later.

# The failover agent can read $var, but not this directory.
backup_home=/var/lib/quorate-backup

# Sets `repositories`, `every`, `keep`, `keep_daily` and `exclude`, and the access key for restic.
load_backup_settings() {
    [ -s "$backup_home/settings" ] ||
        fail 65 "backups are not set up on this node: apply a manifest with \`spec.volumeBackups\`"
    repositories='' every='' keep='' keep_daily='' exclude=''
    # shellcheck source=/dev/null
    . "$backup_home/settings"
    login=$(base64 -d "$backup_home/credentials")
    export AWS_ACCESS_KEY_ID="${login%%:*}" AWS_SECRET_ACCESS_KEY="${login#*:}" RESTIC_CACHE_DIR="$backup_home/cache"
    # Errors are kept in memory, so that a full disk cannot hide them.
    scratch=$(mktemp -d /run/quorate-backup.XXXXXX)
    trap 'rm -rf "$scratch"' EXIT
}

# select_repository PATH: selects `etcd` or `volumes/NAMESPACE/CLAIM`.
select_repository() {
    export RESTIC_REPOSITORY="$repositories/$1" RESTIC_PASSWORD_FILE="$backup_home/${1%%/*}-password"
}

# try_restic SECONDS ARGUMENT...: runs restic, and keeps its errors in a file.
try_restic() {
    seconds=$1
    shift
    restic_status=0
    proxied timeout --foreground -k 30 "$seconds" nice -n 10 restic "$@" </dev/null 2>"$scratch/restic" || restic_status=$?
    [ $restic_status != 124 ] || echo "restic timed out after $seconds seconds" >>"$scratch/restic"
    return $restic_status
}

# Older releases of restic have the same exit code for all errors.
restic_said() {
    grep -Eqi "$1" "$scratch/restic"
}

# fail_restic WHAT: ends the script with the cause of restic's last failure.
fail_restic() {
    ! restic_said 'wrong password' ||
        fail 65 "the password does not open $RESTIC_REPOSITORY: set \`spec.volumeBackups.password\` to the password" \
            "of these backups, and apply the manifest"
    ! restic_said 'no space left|disk quota exceeded' || fail 65 "$1, because the disk is full"
    fail 65 "$1: $(grep . "$scratch/restic" | sed -n '1p; 2,${$p}' | cut -c 1-250 | tr '\n' ' ')"
}

# Succeeds if the repository exists, and ends the script if that is unknown.
repository_exists() {
    ! try_restic 120 --no-lock cat config >/dev/null || return 0
    restic_said 'config file.*(key does not exist|no such file)|repository does not exist' ||
        fail_restic "$RESTIC_REPOSITORY cannot be opened"
    return 1
}

# open_for_backup PATH: selects a repository, and creates it if necessary.
open_for_backup() {
    select_repository "$1"
    if repository_exists; then
        # This removes only the locks of processes that have ended.
        try_restic 120 unlock >/dev/null || fail_restic "stale locks cannot be removed"
    else
        try_restic 120 init >/dev/null || fail_restic "$RESTIC_REPOSITORY cannot be created"
    fi
}

# copy_directory HOST DIRECTORY: makes a snapshot that has this directory as its only entry, and sets `snapshot`.
# restic also saves snapshots that lack files, so a snapshot does not count until `complete_snapshot` has tagged it.
copy_directory() {
    cd "${2%/*}/"
    if ! try_restic 86400 backup --quiet --json --host "$1" --tag unfinished "./${2##*/}" >"$scratch/summary"; then
        # A running pod may delete a file that restic has listed. All other errors leave out data.
        if [ $restic_status != 3 ] ||
            grep -Eqv '"Err":2}|no such file or directory|at least one source file|failed to read all source' "$scratch/restic"; then
            fail_restic "the copy failed"
        fi
    fi
    cd /
    snapshot=$(sed -n 's/.*"snapshot_id":"\([0-9a-f]*\)".*/\1/p' "$scratch/summary")
    [ -n "$snapshot" ] || fail 65 "restic has not reported a snapshot"
}

# complete_snapshot TAGS: makes the new snapshot available for restores.
complete_snapshot() {
    try_restic 600 tag --set "complete,$1" "$snapshot" >/dev/null || fail_restic "the backup cannot be marked as complete"
}

# expire_snapshots HOST MARKER: applies the retention to the snapshots of this host only, so that another cluster, or a
# new claim with the same name, never displaces a backup. The marker file limits checks and pruning to one a day.
expire_snapshots() {
    prune=
    if [ -z "$(find "$2" -mmin -1440 2>/dev/null)" ]; then
        try_restic 7200 check >/dev/null || fail_restic "the repository may be damaged, because \`restic check\` failed"
        prune=--prune
        try_restic 600 forget --host "$1" --tag unfinished --group-by host --keep-last 1 >/dev/null ||
            fail_restic "unfinished backups cannot be deleted"
    fi
    try_restic 7200 forget --host "$1" --tag complete --group-by host --keep-last "$keep" --keep-daily "$keep_daily" \
        $prune --cleanup-cache >/dev/null || fail_restic "old backups cannot be deleted"
    [ -z "$prune" ] || touch "$2"
}

# require_space DIRECTORY BYTES: ends the script unless 15% of the disk stays available. Below that, the kubelet evicts pods.
require_space() {
    space=$(df -Pk "$1" | awk 'NR == 2 { print $2, $4 }')
    usable=$((${space#* } - ${space% *} * 15 / 100))
    [ "$usable" -ge $(($2 / 1024)) ] ||
        fail 65 "the disk of $1 is too full: $(($2 / 1048576 + 1)) MiB are needed, and $((usable > 0 ? usable / 1024 : 0))" \
            "MiB can be used before the kubelet evicts pods"
}
