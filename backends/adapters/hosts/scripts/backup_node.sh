# Makes the backups of this node that are due, and reports the results in an annotation of its Node. A timer runs this
# script every minute. With the argument `now`, all backups are due. After restic.sh, backup_volume.sh and backup_etcd.sh.
#
# Time is divided into intervals of `every` seconds, so all nodes start at about the same time.

is_forced=${1:-}
[ -s /etc/kubernetes/kubelet.conf ] || exit 0
exec 9>/run/quorate-backup.lock
if [ -n "$is_forced" ]; then flock 9; else flock -n 9 || exit 0; fi
load_backup_settings
trap 'run_after_commands || true; rm -rf "$scratch" "$etcd_copy"' EXIT
trap 'exit 1' HUP INT TERM PIPE
run_after_commands || true

read -r cluster cluster_uid machine <"$etc/owner"
node=$(echo "$machine" | tr / -)
now=$(date +%s)
interval=$((now / every))
# The results for one bucket say nothing about another one.
records=$backup_home/records/$(echo "$repositories $cluster_uid" | cksum | cut -d ' ' -f 1)
mkdir -p "$records"

# attempt NAME COMMAND...: runs a backup, and adds its record to the report. A failure does not end the script.
# It must not be called in a condition, where the shell ignores `set -e`.
attempt() {
    key=$1 record=$records/$1
    shift
    set +e
    (set -e; "$@") </dev/null 2>"$scratch/error-$key"
    attempt_status=$?
    set -e
    run_after_commands 2>>"$scratch/error-$key" || true
    entry=$(jq -cs '.[0] // {}' "$record.json" 2>/dev/null) || entry='{}'
    if [ $attempt_status != 0 ]; then
        : >"$scratch/failed"
        cause=$(tail -n 3 "$scratch/error-$key" | tr '\n' ' ' | cut -c 1-700 | sed 's/ *$//')
        echo "$key: $cause" >&2
        entry=$(printf %s "$entry" | jq -c --arg cause "${cause:-exit code $attempt_status}" '.error = $cause')
        printf '%s\n' "$entry" >"$record.new" && mv -f "$record.new" "$record.json" || true
    fi
    printf '{"%s": %s}\n' "$key" "$entry" >>"$scratch/report"
}

# unless_done COMMAND...: runs a backup, unless this interval already has one.
unless_done() {
    last=$(jq '.time // 0' "$record.json" 2>/dev/null) || last=0
    if [ -n "$is_forced" ] || [ $((${last:-0} / every)) != "$interval" ]; then "$@"; fi
}

# Finds out what this node has to back up.
list_work() {
    rm -f "$record.json"
    if is_control_plane; then allow_nodes_to_read_volumes; fi
    node_api get --raw /api/v1/persistentvolumes >"$scratch/all"
    select_own_volumes <"$scratch/all" >"$scratch/volumes"
    is_control_plane || return 0
    first=$(etcd_backup_node)
    # A cluster without volumes is skipped. Otherwise, the empty cluster at the start of a recovery would be the newest backup.
    jq -r '.items[].spec.claimRef.uid // empty' "$scratch/all" >"$scratch/claims"
    if [ "$first" = "$node" ] && [ -s "$scratch/claims" ]; then : >"$scratch/has-etcd"; fi
}

# A claim can be recovered only if a backup of etcd has it, so new claims do not wait for the next interval.
back_up_etcd_if_due() {
    if cmp -s "$scratch/claims" "$record.claims"; then unless_done back_up_etcd; else back_up_etcd; fi
    cp "$scratch/claims" "$record.claims"
}

# A worker node contacts the API server only in a new interval, after a failure, or when it has mounted another volume.
situation="$interval $(printf '%s\n' /var/lib/kubelet/pods/*/volumes/kubernetes.io~local-volume/* |
    cat - "$backup_home/settings" | cksum)"
if [ -z "$is_forced" ]; then
    is_control_plane || [ "$situation" != "$(cat "$records/finished" 2>/dev/null)" ] || exit 0
    [ "$((now / 300)) $situation" != "$(cat "$records/tried" 2>/dev/null)" ] || exit 0
fi

: >"$scratch/volumes"
rm -f "$records/finished"
attempt node list_work
if [ -e "$scratch/failed" ]; then
    # The earlier backups still exist.
    for file in "$records"/*.json; do
        jq -c --arg key "$(basename "$file" .json)" '{($key): .}' "$file" >>"$scratch/report" || true
    done
else
    echo "$((now / 300)) $situation" >"$records/tried" || true
fi
if [ -e "$scratch/has-etcd" ]; then attempt etcd back_up_etcd_if_due; fi
while read -r volume; do
    if is_excluded "$(field "$volume" claim)"; then continue; fi
    attempt "$(field "$volume" uid | tr -cd 'A-Za-z0-9-')" unless_done back_up_volume "$volume"
done <"$scratch/volumes"

report=$(jq -cs 'add | with_entries(select(.value != {}))' "$scratch/report")
node_api annotate --overwrite node "$node" "quorate.dev/volume-backups=$report" >/dev/null
find "$records" -type f -mmin "+$((every / 60 + 10080))" -exec rm -f {} +
[ -e "$scratch/failed" ] || echo "$situation" >"$records/finished"
[ -z "$is_forced" ] || printf '%s\n' "$report"
