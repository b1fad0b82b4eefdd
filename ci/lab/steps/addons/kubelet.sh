# shellcheck shell=bash
# Part of ci/lab/lanes/addons: the identity of Nodes, and the serving certificates of kubelets. Sourced.

nodes_identified() {
  admin get nodes --output json | jq --exit-status --slurpfile manifest "$LAB/machines.yaml" '
    $manifest[0] as $cluster | [.items[] | .metadata.labels as $labels
      | ($cluster.spec.nodePools[] | select(.name == $labels["quorate.dev/pool"])) as $pool
      | select(.spec.providerID == "quorate://\($cluster.metadata.name)/\($pool.name)/1"
        and $labels["node.kubernetes.io/instance-type"] == $pool.machineType)] | length == 5'
}

# kubelet_verified NODE: its kubelet presents a certificate of the cluster's CA for its address.
kubelet_verified() {
  local address
  address=$(admin get node "$1" --output 'jsonpath={.status.addresses[?(@.type=="InternalIP")].address}') || return
  on "$CLUSTER-cp-a-1" kubectl --server "https://$address:10250" --certificate-authority /etc/kubernetes/pki/ca.crt \
    --client-certificate /etc/kubernetes/pki/apiserver-kubelet-client.crt \
    --client-key /etc/kubernetes/pki/apiserver-kubelet-client.key --kubeconfig /dev/null get --raw /healthz
}

kubelets_verified() {
  local pool
  for pool in cp-a cp-b cp-c w-a w-b; do kubelet_verified "$CLUSTER-$pool-1" || return; done
}

nodes_measured() { [ "$(admin top nodes --no-headers | grep --count '[0-9]m ')" = 5 ]; }

# A request in the name of a node, for a name that is not the node's.
wrong_request_refused() {
  local user refused
  user=system:node:$(worker_at a)
  openssl req -new -newkey ed25519 -nodes -keyout /dev/null -subj "/O=system:nodes/CN=$user" \
    -addext subjectAltName=DNS:other.example.com \
    | jq --raw-input --slurp '{apiVersion: "certificates.k8s.io/v1", kind: "CertificateSigningRequest",
      metadata: {name: "wrong-name"}, spec: {request: @base64, signerName: "kubernetes.io/kubelet-serving",
      usages: ["digital signature", "server auth"]}}' \
    | admin create --as "$user" --as-group system:nodes --filename - || return
  says 'is not approved' apply && says Pending admin get csr wrong-name
  refused=$?
  admin delete csr wrong-name && return "$refused"
}

step_kubelet() {
  local certificate=/var/lib/kubelet/pki/kubelet-server-current.pem
  check "every Node has its provider ID and instance type" nodes_identified
  jq --exit-status .spec.kubernetes.metricsServer "$LAB/machines.yaml" >/dev/null \
    || check "without metricsServer, a kubelet cannot be verified" says x509 kubelet_verified "$(worker_at a)"
  edit_manifest '.spec.kubernetes.metricsServer = {}'
  check "metricsServer restarts no pod" undisturbed apply || return
  check "the cluster's CA has signed the certificate of every kubelet" kubelets_verified
  check "kubectl top shows every node" within 90 nodes_measured
  check "a kubelet loses its certificate" on "$(worker_at a)" rm "$certificate"
  check "a request for another name is not approved" wrong_request_refused
  check "the renewal restarts no pod" undisturbed apply
  check "the kubelet has a new certificate" on "$(worker_at a)" test -s "$certificate"
  check "every kubelet is still verified" kubelets_verified
  check "kubectl logs works on every node" admin logs --namespace kube-system --selector k8s-app=kube-proxy --tail 1
}
