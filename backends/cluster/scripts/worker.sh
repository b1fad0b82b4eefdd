# Updates a worker to its release and the settings of its kubelet. Leaves a control plane alone, which
# has its own script. After node_lib.sh and settings_lib.sh. Q_REGION, Q_ZONE: the values of its labels.

check_tools
[ -s $kube/kubelet.conf ] || fail 1 "this machine is not a node"
static_pod_folder
if [ ! -s $kube/manifests/kube-apiserver.yaml ]; then
    if ! has_release; then
        # At the end, 1.34.0 and 1.34.1 look for a node with the machine's host name, which may be
        # another one (kubeadm's issue 3244). All else is done by then.
        run_kubeadm upgrade node ${Q_IGNORE:+--ignore-preflight-errors="$Q_IGNORE"} ||
            grep -q 'could not remove the CRI socket annotation' "$log" || fail_kubeadm
    fi
    # At each start, a kubelet sets these two labels to the values with which it has joined.
    flags=/var/lib/kubelet/kubeadm-flags.env
    [ -z "$Q_ZONE" ] || [ ! -e $flags ] || sed -i \
        -e "s|\(topology.kubernetes.io/region=\)[^, \"]*|\1$Q_REGION|" \
        -e "s|\(topology.kubernetes.io/zone=\)[^, \"]*|\1$Q_ZONE|" $flags
    switch_kubelet
    kubelet_through_proxy
    upgrade_kubelet
    if settings_differ; then
        begin_settings worker
        update_kubelet
        store_settings
    fi
fi
await_ready 120
