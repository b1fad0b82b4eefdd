# Prints a line for each directory in the lines of Q_PATHS. Q_DO:
#   usage  the bytes and the number of its files, or `unknown` if that takes until Q_SECONDS have passed in all
#   free   the bytes and the inodes that its file system can spare; the directory does not have to exist

check_owner
until=$(($(date +%s) + ${Q_SECONDS:-0}))

usage() {
    left=$((until - $(date +%s)))
    if [ "$left" -le 0 ] || [ ! -d "$1" ]; then
        echo unknown
        return
    fi
    # find exits with 1 if a file vanishes. Each hard link counts for its share of the blocks.
    { timeout "$left" find "$1/" -printf '%y %b %n\n' 2>/dev/null || [ $? = 1 ] || echo failed; } | awk '
        /failed/ { failed = 1; next }
        { blocks += $1 == "d" || $3 < 1 ? $2 : $2 / $3 }
        END { if (failed || !NR) print "unknown"; else printf "%.0f %d\n", blocks * 512, NR - 1 }'
}

# The kubelet evicts pods below 15% of the disk or 5% of its inodes. Some file systems have no limit of inodes.
free() {
    while [ ! -d "$1" ]; do set -- "$(dirname -- "$1")"; done
    stat -f -c '%S %b %f %a %c %d' -- "$1" | awk '{
        bytes = $1 * ($4 - ($2 - $3 + $4) * 0.15)
        inodes = $5 ? $6 - $5 * 0.05 : 2 ^ 48
        printf "%.0f %.0f\n", (bytes > 0 ? bytes : 0), (inodes > 0 ? inodes : 0)
    }'
}

printf '%s\n' "$Q_PATHS" | while IFS= read -r path; do
    case $Q_DO in
    usage) usage "$path" ;;
    free) free "$path" ;;
    esac
done
