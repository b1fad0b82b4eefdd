# Joins the machine to the cluster. Q_ROLE: control-plane or worker; Q_STATE: its state from
# probe_state.sh; Q_CONFIG: kubeadm's configuration with credentials, if it has to join; Q_PRINT:
# fingerprint of the etcd member's spec, for a control plane.

check_tools
check_unused
case $Q_STATE in
none | half)
    [ "$Q_STATE" = none ] || reset_kubeadm
    switch_kubelet
    write_server_files
    if [ -e "$server/signer.crt" ]; then
        mkdir -p $kube/pki
        mv -f "$server/signer.crt" "$signer"
    fi
    echo join | write_file "$begun"
    printf '%s\n' "$Q_CONFIG" >"$tmp/join.yaml"
    bootstrap_through_proxy run_kubeadm join --config "$tmp/join.yaml" \
        ${Q_IGNORE:+--ignore-preflight-errors="$Q_IGNORE"} || fail_kubeadm
    ;;
up) finish_join ;;
joined) ;;
*) fail 65 "unknown state of a machine: $Q_STATE" ;;
esac
# It has joined while the certificate authorities are replaced.
[ "$(certificates $kube/pki/ca.crt | wc -l)" -le 1 ] || echo known | write_file "$stage"
echo "join done" | write_file "$begun"
static_pod_folder
kubelet_through_proxy
# The node has joined with the settings that the cluster has for all nodes.
[ -z "$Q_MARK" ] || [ "$(cluster_mark)" != "$Q_MARK" ] || store_settings
if [ "$Q_ROLE" = control-plane ]; then
    # Asks any API server: the next member does not have to wait for the one on this machine.
    at=$Q_LOCAL
    await 120 store_names ||
        fail 1 "the machine has joined, but kubeadm's configuration in the cluster cannot be read"
    # Last, because the mark means that all of the above is done.
    echo "$Q_PRINT" | write_file "$var/etcd"
else
    await_ready 120
fi
