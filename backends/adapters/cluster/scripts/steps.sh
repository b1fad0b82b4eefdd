# Carries out a step of a procedure of a node, and decides nothing. Q_STEP: calls of the functions below, with quoted
# arguments. Q_RELEASE: the release whose programs come first, such as `1.35.2`. Q_RUN: the folder for what a reboot may
# take away.

PATH=$kubernetes/$Q_RELEASE/bin:$PATH

# hold FOLDER SECONDS: waits for the lock in a folder. Programs that are started keep it until they end.
hold() {
    mkdir -p "$1"
    exec 9>"$1/lock"
    ! flock -w "$2" 9 || return 0
    [ "$1" != "$Q_RUN" ] || fail 75 "kubeadm is still running on this machine"
    fail 75 "another run is working on this machine"
}

# Removes tokens and keys from a log.
scrub() {
    sed -u -E -e 's/(^|[^a-z0-9])[a-z0-9]{6}\.[a-z0-9]{16}($|[^a-z0-9])/\1(token)\2/g' \
        -e 's/[0-9a-f]{64}/(key)/g'
}

# answer COMMAND...: prints its output, and then a line with its exit code and the base64 of its errors.
answer() {
    code=0
    { errors=$("$@" 2>&1 >&3 3>&-) || code=$?; } 3>&1
    printf '\n%s ' "$code"
    [ -z "$errors" ] || printf '%s\n' "$errors" | tail -n 40 | scrub | base64 | tr -d '\n'
}

# texts PATTERN...: prints the files that fit, each as its path and the lines of its base64.
texts() {
    for pattern; do
        for path in $pattern; do
            [ ! -f "$path" ] || { echo "text $path" && base64 <"$path"; }
        done
    done
}

# names PATTERN...: prints the paths that fit, and where links lead.
names() {
    for pattern; do
        for path in $pattern; do
            [ -e "$path" ] || [ -L "$path" ] || continue
            echo "name $path"
            [ ! -L "$path" ] || echo "link $(readlink "$path")"
        done
    done
}

# put PATH MODE: writes standard input in one step. The kubelet ignores the half of a file that begins with a dot.
put() {
    mkdir -p "${1%/*}"
    part=${1%/*}/.${1##*/}.new
    cat >"$part"
    chmod "$2" "$part"
    mv -f "$part" "$1"
}

# write_text PATH MODE BASE64, copy FROM TO, set_link PATH TARGET
write_text() { printf '%s\n' "$3" | base64 -d | put "$1" "$2"; }
copy() { put "$2" 0600 <"$1"; }
set_link() { ln -sfn "$2" "$1.new"; mv -fT "$1.new" "$1"; }

# move_data FROM TO: moves a folder in one step, also to another file system. An interruption may leave both.
move_data() {
    mkdir -p "${2%/*}"
    if [ "$(stat -c %d "$1")" = "$(stat -c %d "${2%/*}")" ]; then
        mv -T "$1" "$2"
    else
        rm -rf "$2.part"
        cp -a "$1" "$2.part"
        sync
        mv -T "$2.part" "$2"
        sync
        rm -rf "$1"
    fi
}

# run_kubeadm CONFIG KUBECONFIG ARGUMENT...: with these two texts as files, unless they are empty. They are in no
# program's arguments, which all users of the machine can read.
run_kubeadm() (
    mkdir -p "$Q_RUN" && work=$(mktemp -d "$Q_RUN/work.XXXXXX") || exit
    trap 'rm -rf "$work"' EXIT
    config=$1 kubeconfig=$2
    shift 2
    [ -z "$config" ] || { printf '%s' "$config" >"$work/config" && set -- "$@" --config "$work/config"; } || exit
    [ -z "$kubeconfig" ] || { printf '%s' "$kubeconfig" >"$work/admin" && set -- "$@" --kubeconfig "$work/admin"; } || exit
    KUBEADM_INIT_DRYRUN_DIR=$Q_RUN/pods kubeadm "$@"
)

# logged COMMAND...: prints all that it says without secrets. That stays in the log until the next run.
logged() {
    ended=$({ { "$@" 2>&1 4>&- && echo 0 >&4 || echo $? >&4; } | scrub >"$Q_RUN/kubeadm.log"; } 4>&1)
    cat "$Q_RUN/kubeadm.log"
    return "${ended:-1}"
}

# api KUBECONFIG SERVER ARGUMENT...: kubectl. Without a server it takes that of the kubeconfig.
api() {
    kubeconfig=$1 server=$2
    shift 2
    # kubectl starts faster with fewer garbage collections. Lists of all namespaces would need too much memory then.
    case " $* " in *" --all-namespaces "* | *" replace "*) heap_growth=100 ;; *) heap_growth=400 ;; esac
    GOGC=$heap_growth kubectl --kubeconfig "$kubeconfig" ${server:+--server "$server"} "$@"
}

# metric NAME KUBECONFIG SERVER: prints its lines. The others have megabytes.
metric() { api "$2" "$3" --request-timeout 20s get --raw /metrics | grep "^$1{"; }

# rewrite_secrets KUBECONFIG SERVER: no Secret leaves the machine.
rewrite_secrets() {
    said=$(api "$@" --request-timeout 60s get secrets --all-namespaces -o json |
        api "$@" --request-timeout 20s replace -f - 2>&1 >/dev/null) ||
        ! printf '%s\n' "$said" | grep -vE '\((Conflict|NotFound)\)' >&2
}

# pod_log COMPONENT: prints the end of the log of a static pod.
pod_log() { cat /var/log/pods/kube-system_"$1"-*/"$1"/*.log | tail -n 200 | cut -d ' ' -f 4- | scrub; }

# restart_kubelet KILL: prints the time before.
restart_kubelet() {
    date -u +%Y-%m-%dT%H:%M:%SZ
    [ -z "$1" ] || systemctl kill --signal=KILL kubelet || true
    systemctl restart kubelet
}

# ask_proxy SOCKET COMMAND...: sends commands to HAProxy, one after the other.
ask_proxy() {
    socket=$1
    shift
    for command; do
        echo "$command" | timeout 5 socat -t 5 - "UNIX-CONNECT:$socket" || return
    done
}

# kill_api_server ADDRESS: pods of users may have API servers, too.
kill_api_server() {
    for name in $(grep -lx kube-apiserver /proc/[0-9]*/comm 2>/dev/null || true); do
        process=${name%/comm}
        if tr '\0' '\n' <"$process/cmdline" | grep -qxF -e "--advertise-address=$1"; then
            kill -KILL "${process#/proc/}" || true
        fi
    done
}

# failsafe NAME SECONDS SCRIPT: runs a script later. Earlier ones of this name become empty, which cancels them.
failsafe() {
    for old in "$Q_RUN/failsafe-$1".*; do
        [ ! -e "$old" ] || : >"$old"
    done
    script=$(mktemp "$Q_RUN/failsafe-$1.XXXXXX")
    printf '%s\n' "$3" >"$script"
    run_later "$2" "$script"
}

# is_due FILE: ends a failsafe that was cancelled while it waited for the lock, or whose file is gone.
is_due() {
    [ -s "$0" ] || exit 0
    rm "$0"
    [ -e "$1" ] || exit 0
}

random() { head -c 32 /dev/urandom | base64; }

# etcd_stopped DATABASE: etcd holds a lock on it while it runs.
etcd_stopped() { [ ! -e "$1" ] || flock -n "$1" true; }

# is_whole SNAPSHOT: its last 32 bytes are the checksum of all others.
is_whole() {
    [ "$(head -c -32 "$1" | sha256sum | cut -d ' ' -f 1)" = "$(tail -c 32 "$1" | od -An -v -tx1 | tr -d ' \n')" ]
}

# etcd_tool IMAGE FOLDER ARGUMENT...: `etcdutl snapshot` from this machine, or from the image of the member.
etcd_tool() {
    image=$1 folder=$2
    shift 2
    if has etcdutl; then
        etcdutl snapshot "$@"
    elif has etcdctl && ETCDCTL_API=3 etcdctl snapshot restore --help 2>&1 | grep -q -e --data-dir; then
        # Older than 3.6, which has these commands in etcdutl only.
        ETCDCTL_API=3 etcdctl snapshot "$@"
    else
        [ -n "$image" ] || fail 1 "this machine has neither etcdutl nor a static pod manifest for etcd"
        for program in etcdutl etcdctl; do
            ! ctr -n k8s.io run --rm --env ETCDCTL_API=3 --mount "type=bind,src=$folder,dst=$folder,options=rbind:rw" \
                "$image" "quorate-restore-$$" "$program" snapshot "$@" || return 0
        done
        # Old images have no etcdutl, and etcdctl cannot restore since 3.6.
        fail 1 "if the image $image has no etcdutl, install etcdutl of the same release on this machine"
    fi
}

# in_background SCRIPT SECONDS: runs a script that continues when the connection breaks, with the lock. Waits for it.
in_background() {
    # It has secrets. The shell has read it when it deletes it.
    printf 'rm -f "$0"\n%s\n' "$1" >"$Q_RUN/work.sh"
    # In its own session, so that neither the time limit nor the end of sudo kills it.
    setsid sh "$Q_RUN/work.sh" </dev/null >"$Q_RUN/out" 2>"$Q_RUN/said" &
    worker=$!
    hold "$Q_RUN" "$2"
    code=0
    wait $worker || code=$?
    cat "$Q_RUN/out"
    cat "$Q_RUN/said" >&2
    exit $code
}

eval "$Q_STEP"
