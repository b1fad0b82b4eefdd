# Ends the API server of a control plane whose member of etcd was removed. It would keep the connections that it
# has, and let all their requests wait: kubelets could not renew their leases, and their nodes would not be ready.

check_prepared
[ -e "$kube/manifests/kube-apiserver.yaml" ] || exit 0
own=--advertise-address=$(pod_flag kube-apiserver advertise-address)
rm -f "$kube/manifests/kube-apiserver.yaml"
# The kubelet would let it wait for these requests. Pods of users may have API servers, too.
for name in $(grep -lx kube-apiserver /proc/[0-9]*/comm 2>/dev/null || true); do
    process=${name%/comm}
    if tr '\0' '\n' <"$process/cmdline" | grep -qxF -e "$own"; then
        kill -KILL "${process#/proc/}" || true
    fi
done
