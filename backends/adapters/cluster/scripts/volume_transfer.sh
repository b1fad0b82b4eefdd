# Controls the background process that sends or receives the volumes of the move Q_ID. Q_PROGRAM: its script; Q_PATHS: the
# directories on this node, a line each; Q_SOURCE and Q_TARGET: the mesh addresses. Q_DO:
#   receive  starts the receiver, and prints its port and secret
#   send     starts the copy Q_COPY to Q_PORT with Q_SECRET, and waits up to Q_SECONDS. Prints `done`, `failed REASON`
#            or `running BYTES`. Q_FINAL has the names of the PersistentVolumes if their pods have stopped.
#   flush    makes the received data durable; with Q_FINAL, it stops the receiver first
#   release  stops both processes, and removes their files
#   discard  also removes the directories, which no pod has ever used

check_owner
# A reboot can lose data that was not flushed. It also empties /run, so the secret changes and the sender notices.
receiver=/run/quorate-move-$Q_ID
sender=$var/moves/$Q_ID

# The last round whose final copy is complete. Pods may have used it, unless the move has begun a later round, Q_ROUND.
# This protects the directories from an outdated record, which a restore of etcd can bring back.
sealed=$var/moves/$Q_ID.sealed

seal() {
    mkdir -p "$var/moves"
    echo "$1" | write_file "$sealed"
}

# check_unused TEST: compares the round with the sealed one.
check_unused() {
    [ ! -e "$sealed" ] || test "$Q_ROUND" "$1" "$(cat "$sealed")" ||
        fail 65 "the record of this move is outdated, and $Q_PATHS may have newer data than the old node"
}

is_running() {
    [ -e "$1/running" ] && ! flock -n "$1/running" true
}

# start DIRECTORY ARGUMENT...: the process and its children hold the lock on `running`.
start() {
    directory=$1
    shift
    number=0
    printf '%s\n' "$Q_PATHS" | while IFS= read -r path; do
        ln -sfn -- "$path" "$directory/volume$number"
        number=$((number + 1))
    done
    (
        cd "$directory"
        flock 8
        setsid sh -euc "$Q_PROGRAM" quorate-volume-move "$@" </dev/null >output 2>errors 9>&- &
        echo $! >pid
    ) 8>"$directory/running"
}

stop() {
    is_running "$1" || return 0
    kill -s TERM -- "-$(cat "$1/pid")" || true
    flock -w 20 "$1/running" true || fail 75 "rsync has not stopped yet"
}

# for_each_path COMMAND...
for_each_path() {
    printf '%s\n' "$Q_PATHS" | while IFS= read -r path; do "$@" "$path"; done
}

receive() {
    if [ -n "$Q_FINAL" ]; then check_unused -ge; else check_unused -gt; fi
    lock "$receiver"
    [ -e "$receiver/secret" ] || od -An -tx1 -N32 /dev/urandom | tr -d ' \n' | write_file "$receiver/secret"
    if ! is_running "$receiver"; then
        (umask 022 && for_each_path mkdir -p -m 700 --)
        rm -f "$receiver/port"
        start "$receiver" "$Q_SOURCE" "$Q_TARGET"
    fi
    until [ -e "$receiver/port" ]; do
        is_running "$receiver" || fail 65 "cannot receive the volumes: $(tail -n 2 "$receiver/errors")"
        sleep 0.05
    done
    echo "$(cat "$receiver/port") $(cat "$receiver/secret")"
}

send() {
    lock "$sender"
    session="$Q_SECRET $(cat /proc/sys/kernel/random/boot_id)"
    if [ "$(cat "$sender/session" 2>/dev/null)" != "$session" ]; then
        stop "$sender"
        rm -f "$sender/copy"
        [ ! -e "$sender/session" ] || : >"$sender/compare"
        echo "$Q_SECRET" | write_file "$sender/secret"
        echo "$session" | write_file "$sender/session"
    fi
    # A first copy that ended long ago would leave many changes for the time in which the pods are stopped.
    [ -n "$Q_FINAL" ] || [ -z "$(find "$sender/done" -mmin +2 2>/dev/null)" ] || rm -f "$sender/copy"
    if [ "$(cat "$sender/copy" 2>/dev/null)" != "$Q_COPY" ]; then
        stop "$sender"
        rm -f "$sender/done"
        start "$sender" "$Q_SOURCE" "rsync://quorate@$Q_TARGET:$Q_PORT" "$Q_FINAL"
        echo "$Q_COPY" | write_file "$sender/copy"
    fi
    exec 9>&-
    if ! flock -w "$Q_SECONDS" "$sender/running" true; then
        echo "running $(tail -c 400 "$sender/output" | tr '\r' '\n' | awk '$2 ~ /%$/ { bytes = $1 } END { print bytes }' | tr -cd 0-9)"
    elif [ -e "$sender/done" ]; then
        echo "done"
    else
        rm -f "$sender/copy"
        echo "failed $(grep -v vanished "$sender/errors" | head -n 3 | cut -c 1-300 | tr '\n' ' ')"
    fi
}

flush() {
    [ "$(cat "$receiver/secret")" = "$Q_SECRET" ] || fail 1 "the node has restarted during the copy"
    if [ -n "$Q_FINAL" ]; then
        stop "$receiver"
        seal "$Q_ROUND"
    fi
    for_each_path sync -f --
}

remove_copy() {
    case $1 in
    *".moved-$Q_ID") rm -rf --one-file-system -- "$1" ;;
    *) fail 65 "$1 is not a directory of this move" ;;
    esac
}

release() {
    stop "$sender"
    stop "$receiver"
    rm -rf "$sender" "$receiver"
}

case $Q_DO in
receive) receive ;;
send) send ;;
flush) flush ;;
release)
    release
    [ ! -e "$sealed" ] || seal 2147483647
    ;;
discard)
    release
    check_unused -gt
    for_each_path remove_copy
    ;;
esac
