# Backs up one local volume, between the commands that its pods name. Part of the backup script; after restic.sh.

# The commands that still have to run after a copy, one on each line. The file outlives a script that is killed.
pending_commands=/run/quorate-backup-pending
command_timeout=3600

# node_api ARGUMENT...: kubectl with the identity of the kubelet.
node_api() {
    kubectl --kubeconfig /etc/kubernetes/kubelet.conf --cache-dir "$var/kubectl-cache" --request-timeout 60s "$@" </dev/null
}

# field JSON NAME: prints a field of an object.
field() {
    printf %s "$1" | jq -r --arg name "$2" '.[$name] // ""'
}

# Reads PersistentVolumes, and prints those of this node, one on each line. A fenced volume has a second rule.
select_own_volumes() {
    jq -c --arg node "$node" '(.items // [.])[]
        | select(.status.phase == "Bound" and (.spec.local // .spec.hostPath) != null)
        | select([.spec.nodeAffinity.required.nodeSelectorTerms[]? | (.matchExpressions[]?, .matchFields[]?)]
            | length == 1 and (.[0] | (.key == "kubernetes.io/hostname" or .key == "metadata.name")
                and .operator == "In" and .values == [$node]))
        | {name: .metadata.name, path: (.spec.local // .spec.hostPath).path, uid: .spec.claimRef.uid,
            claim: "\(.spec.claimRef.namespace)/\(.spec.claimRef.name)",
            tags: "capacity=\(.spec.capacity.storage),class=\(.spec.storageClassName // "")"}'
}

# is_excluded CLAIM: whether an entry of `exclude` matches.
is_excluded() (
    set -f
    for pattern in $exclude; do
        # shellcheck disable=SC2254 # an entry can end with *
        case $1 in $pattern) return 0 ;; esac
    done
    return 1
)

# annotated_pods CLAIM: prints the backup annotations of the pods that use a claim, one pod on each line.
annotated_pods() {
    node_api get --raw "/api/v1/namespaces/${1%/*}/pods?fieldSelector=spec.nodeName%3D$node" >"$scratch/pods"
    jq -c --arg claim "${1#*/}" '.items[]
        | select(.status.phase != "Succeeded" and .status.phase != "Failed")
        | select(any(.spec.volumes[]?; .persistentVolumeClaim.claimName == $claim))
        | .metadata.annotations as $all
        | ($all["quorate.dev/backup-container"] // .spec.containers[0].name) as $container
        | {pod: .metadata.name, container: $container, before: $all["quorate.dev/backup-before"],
            after: $all["quorate.dev/backup-after"], directory: $all["quorate.dev/backup-directory"],
            id: ([.status | (.containerStatuses[]?, .initContainerStatuses[]?)
                | select(.name == $container and .state.running != null) | .containerID | ltrimstr("containerd://")][0])}
        | select(.before // .after // .directory)' "$scratch/pods"
}

# command_words POD before|after: prints a command as quoted words. Fails unless it is text or a JSON array of strings.
command_words() {
    printf %s "$1" | jq -r --arg name "$2" '.[$name] // empty
        | if test("^\\s*\\[\\s*\"") and test("\\]\\s*$") then fromjson else ["sh", "-c", .] end
        | map(if type == "string" then . else error end) | @sh' 2>/dev/null
}

# run_pod_command POD before|after: runs a command in its container. Its output may have secrets, and stays on the node.
run_pod_command() {
    what="the backup-$2 command of the pod $(field "$1" pod)"
    container=$(field "$1" id) log=/run/quorate-backup-$2.log
    words=$(command_words "$1" "$2") || return 1
    [ -n "$words" ] || return 0
    eval "set -- $words"
    timeout -k 10 $command_timeout ctr --namespace k8s.io tasks exec --exec-id "quorate-backup-$(date +%s%N)" \
        "$container" "$@" </dev/null >"$scratch/output" 2>&1 9>&- || {
        echo "$what ended with exit code $?; its output is in $log on the node" >&2
        tail -c 65536 "$scratch/output" >"$log"
        return 1
    }
}

run_before_commands() {
    while read -r pod; do
        [ -n "$(field "$pod" id)" ] ||
            fail 65 "the container $(field "$pod" container) of the pod $(field "$pod" pod) is not running"
        { command_words "$pod" before && command_words "$pod" after; } >/dev/null ||
            fail 65 "a backup command of the pod $(field "$pod" pod) is not a valid JSON array of strings"
        printf '%s\n' "$pod" >>"$pending_commands"
        run_pod_command "$pod" before
    done <"$scratch/annotated"
}

# Runs all pending commands, even if one of them fails.
run_after_commands() {
    [ -e "$pending_commands" ] || return 0
    after_status=0
    while read -r pod; do
        run_pod_command "$pod" after || after_status=1
    done <"$pending_commands"
    rm -f "$pending_commands"
    return $after_status
}

# source_directory PATH: prints the directory to copy. A pod must not be able to select one outside of its volume.
source_directory() {
    inner=$(jq -rs 'map(.directory // empty) | unique | join("/")' "$scratch/annotated")
    case $inner in
    . | .. | *[!A-Za-z0-9._-]*) fail 65 "quorate.dev/backup-directory must name one directory at the top of the volume" ;;
    esac
    set -- "$(readlink -f "$1")${inner:+/$inner}"
    [ -d "$1" ] && [ ! -L "$1" ] || fail 65 "$1 is not a directory"
    printf '%s\n' "$1"
}

# back_up_volume VOLUME: takes a line of `select_own_volumes`.
back_up_volume() {
    claim=$(field "$1" claim) path=$(field "$1" path) host=$cluster_uid.$(field "$1" uid)
    node_api get --raw "/api/v1/namespaces/${claim%/*}/persistentvolumeclaims/${claim#*/}" >"$scratch/claim"
    # CloudNativePG has its own backups, and an ephemeral volume ends with its pod.
    is_skipped=$(jq '.metadata | .labels["cnpg.io/cluster"] != null or any(.ownerReferences[]?; .kind == "Pod")' "$scratch/claim")
    [ "$is_skipped" = false ] || return 0
    [ -d "$path" ] || fail 65 "the directory $path does not exist on this node"
    open_for_backup "volumes/$claim"
    annotated_pods "$claim" >"$scratch/annotated"
    started=$(date +%s)
    run_before_commands
    directory=$(source_directory "$path")
    touch "$scratch/started"
    copy_directory "$host" "$directory"
    changing=
    if [ "$(jq -s 'any(.[]; .before)' "$scratch/annotated")" = false ]; then
        changing=$(find "$directory" -cnewer "$scratch/started" -print 2>/dev/null | head -n 1)
    fi
    run_after_commands
    # The files of a volume that was deleted or moved may have vanished during the copy.
    node_api get --raw "/api/v1/persistentvolumes/$(field "$1" name)" >"$scratch/volume"
    [ "$(select_own_volumes <"$scratch/volume")" = "$1" ] || fail 65 "the PersistentVolume changed during the copy"
    complete_snapshot "$(field "$1" tags)${changing:+,changing}"
    echo "{\"time\": $started${changing:+, \"changing\": true}}" | write_file "$record.json"
    expire_snapshots "$host" "$record.pruned"
}
