# Restarts the pods of all workloads, because a pod reads the certificate authorities that it trusts when it
# starts. Runs on a control plane, after node_lib.sh. Q_AUTHORITY: the new certificate of Kubernetes, as PEM;
# Q_PATIENCE: after how many seconds the caller is told that pods still restart. Workloads restart as their own
# settings say, and those that cannot are given up after a quarter of an hour.

check_prepared
use_running_release
printf '%s\n' "$Q_AUTHORITY" >"$tmp/new.crt"
mark=$(sha256sum <"$tmp/new.crt" | cut -c 1-16)
latest=$(($(date +%s) + Q_PATIENCE))

# Whether the controller manager gives the new authorities to pods.
published() {
    api -n kube-system get configmap kube-root-ca.crt -o 'jsonpath={.data.ca\.crt}' 2>/dev/null |
        grep -qF "$(sed -n 3p "$tmp/new.crt")"
}

# Since when they restart, or `done`.
restarts() {
    api -n kube-system get configmap kubeadm-config -o 'jsonpath={.metadata.annotations.quorate\.dev/pods}'
}
note_restarts() {
    api -n kube-system annotate --overwrite configmap kubeadm-config "quorate.dev/pods=$mark-$1" >/dev/null
}

# read_objects KINDS FIELDS: reads these fields of all objects, one a line, into a file. Not those of Ceph's
# OSDs and monitors: each is a Deployment of its own, so all would stop together, and none uses the API.
read_objects() {
    api get "$1" --all-namespaces -l 'app notin (rook-ceph-osd,rook-ceph-mon)' \
        -o "jsonpath={range .items[*]}$2{'\n'}{end}" >"$tmp/objects" ||
        fail 1 "cannot read the cluster's $1"
}

# Finds workloads without the mark: kind, namespace, name.
find_workloads() {
    read_objects deployments,daemonsets,statefulsets "{.kind} {.metadata.namespace} {.metadata.name} \
{.spec.template.metadata.annotations.quorate\.dev/authorities}"
    awk -v mark="$mark" 'NF > 2 && $4 != mark { print $1, $2, $3 }' "$tmp/objects" >"$tmp/workloads"
}

# Finds pods of workloads that have started before.
find_old_pods() {
    read_objects pods "{.metadata.ownerReferences[0].kind} {.metadata.namespace}/{.metadata.name} \
{.metadata.annotations.quorate\.dev/authorities}"
    awk -v mark="$mark" '$1 ~ /^(ReplicaSet|DaemonSet|StatefulSet)$/ && $3 != mark { print $2 }' \
        "$tmp/objects" >"$tmp/pods"
}

since=$(restarts)
case $since in
"$mark-done") exit 0 ;;
"$mark-"*) since=${since#*-} ;;
*)
    await 60 published || fail 75 "the cluster does not give the new certificate authorities to pods yet"
    since=$(date +%s)
    note_restarts "$since"
    ;;
esac
while :; do
    find_workloads
    while read -r kind namespace name; do
        api -n "$namespace" patch "$kind" "$name" >/dev/null -p \
            "{\"spec\":{\"template\":{\"metadata\":{\"annotations\":{\"quorate.dev/authorities\":\"$mark\"}}}}}" ||
            note "cannot restart the pods of $kind $namespace/$name"
    done <"$tmp/workloads"
    find_old_pods
    [ -s "$tmp/pods" ] || break
    if [ "$(date +%s)" -gt $((since + 900)) ]; then
        note "these pods have not restarted, and lose the API until they do: $(first_lines 5 <"$tmp/pods")"
        break
    fi
    [ "$(date +%s)" -lt "$latest" ] || fail 75 "pods restart, to trust the new certificate authorities:" \
        "$(wc -l <"$tmp/pods") are left"
    sleep 5
done
note_restarts "done"
