# Reads the backups of the claim Q_CLAIM. After restic.sh. It takes no lock in the repository, so neither the locks of
# lost machines nor a read-only access key prevent a restore.
#
# Q_DO: `list` prints the complete snapshots. `download` restores and verifies Q_SNAPSHOT in a hidden directory beside
# Q_PATH. `publish` renames the result to Q_PATH, which must not exist. Each can be repeated.

check_prepared
load_backup_settings
select_repository "volumes/$Q_CLAIM"

if [ "$Q_DO" = list ]; then
    if repository_exists; then
        try_restic 600 --no-lock --no-cache snapshots --json --tag complete || fail_restic "the backups cannot be listed"
        # restic skips a snapshot that it cannot read, and an older one would pass for the newest.
        ! restic_said 'ignoring|could not load' || fail_restic "a backup is damaged"
    else
        echo '[]'
    fi
    exit 0
fi

parent=${Q_PATH%/*}
staging=$parent/.quorate-restore
exec 9>/run/quorate-restore.lock
flock 9

download() {
    [ ! -e "$staging/$Q_SNAPSHOT" ] || return 0
    rm -rf "$staging"
    (umask 022 && mkdir -p "$parent/")
    unreadable="the backup is damaged or cannot be downloaded"
    size=$(try_restic 3600 --no-lock stats --json --mode restore-size "$Q_SNAPSHOT") || fail_restic "$unreadable"
    # On average, a file wastes half of a block.
    require_space "$parent/" "$(printf %s "$size" | jq '.total_size + .total_file_count * 2048')"
    trap 'rm -rf "$scratch" "$staging/partial"' EXIT
    mkdir -p "$staging/partial"
    sparse=$(restic restore --help | grep -o -m 1 -e --sparse) || true
    if ! try_restic 86400 --no-lock restore "$Q_SNAPSHOT" --verify $sparse --target "$staging/partial" >/dev/null ||
        restic_said 'ignoring error'; then
        ! restic_said 'no space left|disk quota exceeded' || fail_restic "the restore failed"
        fail_restic "$unreadable"
    fi
    restored=$(find "$staging/partial" -mindepth 1 -maxdepth 1)
    [ -d "$restored" ] && [ ! -L "$restored" ] || fail 65 "the backup does not consist of one directory"
    sync -f "$restored"
    mv -T "$restored" "$staging/$Q_SNAPSHOT"
}

publish() {
    if [ -e "$staging/$Q_SNAPSHOT" ]; then
        [ ! -e "$Q_PATH" ] || fail 65 "$Q_PATH already exists"
        mv -T "$staging/$Q_SNAPSHOT" "$Q_PATH"
        rmdir "$staging" || true
    fi
    [ -d "$Q_PATH" ] || fail 65 "the download no longer exists"
    sync "$parent/"
}

case $Q_DO in
download) download ;;
publish) publish ;;
esac
