# Replaces and restarts the static pods of a control plane. Part of other scripts; after node_lib.sh.

# write_pod FILE NAME: replaces the manifest of a static pod in one step, so that the kubelet never
# sees half of it.
write_pod() {
    cp "$1" "$kube/.$2.new"
    chmod 0600 "$kube/.$2.new"
    mv -f "$kube/.$2.new" "$kube/manifests/$2.yaml"
}

# The kubelet restarts a static pod when this annotation of its manifest changes.
pod_annotation=quorate.dev/certificate

# Prints the mark of the manifest in standard input.
pod_mark() {
    sed -n "s|^ *$pod_annotation: \"\(.*\)\"|\1|p"
}

# mark_pod MARK: prints the manifest in standard input with another mark; without one if it is empty.
mark_pod() {
    sed "\\|^ *$pod_annotation:|d" | awk -v mark="${1:+    $pod_annotation: \"$1\"}" '
        { lines[NR] = $0 }
        $0 == "  annotations:" { at = NR }
        $0 == "metadata:" { head = NR }
        END {
            for (i = 1; i <= NR; i++) {
                print lines[i]
                if (mark != "" && !at && i == head) print "  annotations:"
                if (mark != "" && i == (at ? at : head)) print mark
            }
        }'
}

# restart_pod NAME MARK: lets the kubelet restart a static pod.
restart_pod() {
    mark_pod "$2" <"$kube/manifests/$1.yaml" >"$tmp/pod.yaml"
    write_pod "$tmp/pod.yaml" "$1"
}

# restart_pods MARK NAMES...: restarts static pods while other API servers answer. Those that one argument names
# restart together.
# $served: whether the API server here answered before. If it did not, nobody can say when the pods are ready.
restart_pods() {
    sum=$1
    shift
    set_local_server maint
    at=$Q_LOCAL
    latest=$(($(date +%s) + 220))
    for pods in "$@"; do
        for pod in $pods; do
            restart_pod "$pod" "$sum"
        done
        for pod in $pods; do
            [ -z "$served" ] || await $((latest - $(date +%s))) pod_runs "$pod" "$sum" ||
                fail 1 "$pod does not get ready with its new certificates: see its container's log"
        done
    done
    at=https://127.0.0.1:6443
    if [ -n "$served" ]; then
        await 30 api_answers || fail 1 "the API server on this machine does not answer after its restart"
        use_local_server
    else
        set_local_server ready
        await 30 api_answers ||
            note "an API server answers again once most control planes have new certificates"
    fi
}

# pod_runs NAME MARK: whether a static pod has restarted with this mark, and is ready. The kubelet's first
# probe comes only after 10 to 20 s, so the pod is also asked from here.
pod_runs() {
    state=$(api -n kube-system get pod "$1-$Q_NODE" -o "jsonpath={.metadata.annotations.quorate\.dev/certificate} \
{.status.conditions[?(@.type=='Ready')].status} {.status.containerStatuses[0].state.running.startedAt}" 2>/dev/null)
    case $state in
    "$2 True"*) return 0 ;;
    "$2 False "?*) pod_answers "$1" ;;
    *) return 1 ;;
    esac
}

# pod_answers NAME: whether it passes kubeadm's probe, at its default port. Like the kubelet, this accepts any
# certificate, because controller manager and scheduler sign their own.
pod_answers() {
    case $1 in
    etcd) set -- http://127.0.0.1:2381 /readyz ;;
    kube-apiserver) set -- https://127.0.0.1:6443 /readyz ;;
    kube-controller-manager) set -- https://127.0.0.1:10257 /healthz ;;
    kube-scheduler) set -- https://127.0.0.1:10259 /readyz ;;
    esac
    kubectl --kubeconfig "$kube/admin.conf" --server "$1" --insecure-skip-tls-verify --request-timeout 2s \
        get --raw "$2" >/dev/null 2>&1
}
