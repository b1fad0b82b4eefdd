# Keeps etcd's snapshot stream on a control plane node, so that its download can resume. Q_OWNER; Q_ID: the name of this
# download; Q_DO: `save` starts to save the stream and prints `saving`, unless the node lacks curl or disk space. `read`
# prints a line with `saving`, `saved` or `gone`, and then at most Q_LENGTH bytes from Q_OFFSET. `remove` deletes it.
#
# The file has no name, and only the process that holds it open keeps it on the disk. That process ends if the file is
# not read for ten minutes, or if disk space runs low. Neither a killed command nor a reboot leaves any data behind.

check_owner
folder=/run/quorate-snapshot-$Q_ID
pki=/etc/kubernetes/pki
url=https://127.0.0.1:2379/v3/maintenance

# hold FOLDER DIRECTORY RESERVE COMMAND...: keeps the command's output in the directory, as long as the file system has
# RESERVE KiB available.
hold='
    folder=$1 directory=$2 reserve=$3 writer=
    shift 3
    trap "rm -rf \"\$folder\"; [ -z \"\$writer\" ] || kill \$writer" EXIT
    trap exit TERM
    file=$(mktemp "$directory/snapshot.XXXXXX")
    exec 3>"$file"
    rm "$file"
    ln -s "/proc/$$/fd/3" "$folder/data"
    "$@" >&3 &
    writer=$!
    while [ -n "$(find "$folder/read" -mmin -10)" ] &&
        [ "$(df -Pk "$directory" | awk "NR == 2 { print \$4 }")" -ge "$reserve" ]; do
        sleep 1
        if [ -n "$writer" ] && ! kill -0 "$writer"; then
            ended=$writer writer=
            wait "$ended"
            : >"$folder/saved"
        fi
    done'

save() {
    has curl || return 0
    set -- curl -fsS --noproxy '*' --cacert "$pki/etcd/ca.crt" --cert "$pki/apiserver-etcd-client.crt" \
        --key "$pki/apiserver-etcd-client.key" -d '{}'
    bytes=$("$@" --max-time 5 "$url/status" | sed -n 's/.*"dbSize": *"\([0-9]*\)".*/\1/p')
    [ -n "$bytes" ] || return 0
    mkdir -p "$var"
    size=$((bytes / 1024))
    space=$(df -Pk "$var" | awk 'NR == 2 { print $2, $4 }')
    # The kubelet evicts pods below 15% of the disk, and etcd needs the size of its database to defragment it.
    reserve=$((${space% *} / 5 + size))
    # The stream is in base64.
    [ "${space#* }" -ge $((reserve + size * 3 / 2)) ] || return 0
    mkdir "$folder"
    : >"$folder/read"
    # The rate limit leaves the disk's bandwidth to etcd.
    setsid sh -euc "$hold" quorate-snapshot "$folder" "$var" "$reserve" \
        "$@" -N --limit-rate 20M --speed-time 60 "$url/snapshot" </dev/null >/dev/null 2>&1 &
    while [ -d "$folder" ] && [ ! -e "$folder/data" ]; do sleep 0.1; done
    echo saving
}

case $Q_DO in
save) save ;;
read)
    # The state is read before the data, so `saved` with no data means that the stream has ended.
    if [ -e "$folder/saved" ]; then state=saved; else state=saving; fi
    if command exec 4<"$folder/data"; then
        touch -c "$folder/read"
        echo "$state"
        tail -c "+$((Q_OFFSET + 1))" <&4 | head -c "$Q_LENGTH"
    else
        echo gone
    fi
    ;;
remove) rm -rf "$folder" ;;
esac
