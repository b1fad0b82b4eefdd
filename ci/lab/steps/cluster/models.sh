# shellcheck shell=bash disable=SC2034,SC2154
# Part of ci/lab/lanes/cluster: two faults that drills cannot inject do to real nodes what the simulated world says. Sourced
# after ci/lab/steps/cluster/keys.sh.

step_models() {
  check "pods that are cut off get their share of connections, as in the model" pods_cut_off
  check "a kubelet whose certificate ends is NotReady within a minute, as in the model" kubelet_expired
  check "all nodes are ready after that" within 60 nodes_ready 5
}

# node_is MACHINE STATUS: True, or Unknown for a node that is NotReady.
node_is() {
  [ "$(admin get node "$(on "$1" hostname)" --output 'jsonpath={.status.conditions[?(@.type=="Ready")].status}')" = "$2" ]
}

# failed_percent MACHINE: of 200 connections through the mesh to its node port.
failed_percent() {
  local address
  read -r address _ < <(mesh_interface "$1")
  on "$(control_planes | head -n 1)" \
    "seq 200 | xargs -P 20 -I {} sh -c 'nc -z -w 1 $address 30808 || echo failed' | wc -l" | awk '{ print int($1 / 2) }'
}

connections_work() {
  local failed
  failed=$(failed_percent "$1")
  ((failed <= 1)) || { echo "control: $failed % of the connections to $1 fail without a fault"; return 1; }
}

# `pods.partition`: kube-proxy goes on choosing among all five pods of CoreDNS. Through the node that is cut off, one of
# them answers; through another node, four do.
pods_cut_off() {
  local cut other mesh there elsewhere code=0
  cut=$(worker_at a) other=$(worker_at b)
  read -r _ mesh < <(mesh_interface "$cut")
  admin apply --filename - <<END || return 1
apiVersion: v1
kind: Service
metadata: { name: any-pod, namespace: kube-system }
spec: { type: NodePort, selector: { k8s-app: kube-dns }, ports: [{ port: 8080, nodePort: 30808 }] }
END
  within 60 connections_work "$cut" && within 60 connections_work "$other" || code=1
  on "$cut" nft --file - <<END || code=1
table ip cut {
  chain incoming { type filter hook prerouting priority raw; iifname { $mesh, flannel.1 } ip daddr 10.244.0.0/16 drop; }
  chain outgoing { type filter hook postrouting priority 0; oifname { $mesh, flannel.1 } ip daddr 10.244.0.0/16 drop; }
  # Cilium's eBPF programs pass these rules by, but its VXLAN packets do not.
  chain tunnel_in { type filter hook input priority raw; udp dport 8472 drop; }
  chain tunnel_out { type filter hook output priority raw; udp dport 8472 drop; }
}
END
  # Longer than Kubernetes waits for a silent node.
  sleep 45
  there=$(failed_percent "$cut") elsewhere=$(failed_percent "$other")
  node_is "$cut" True || { echo "the node is not Ready"; code=1; }
  on "$cut" nft delete table ip cut && admin delete service any-pod --namespace kube-system || code=1
  note="$there % fail there (expected: 80), $elsewhere % elsewhere (expected: 20)"
  echo "$note"
  ((there >= 70 && there <= 90 && elsewhere >= 10 && elsewhere <= 30)) && return "$code"
}

# `certificate.expire`: API servers refuse the kubelet from then on, also on a connection that is open. Its containers
# go on. By the rules of the model, it is NotReady after 40 to 55 s: the grace period, less the age of the lease, and the next check.
kubelet_expired() {
  local machine ends running code=0 current=/var/lib/kubelet/pki/kubelet-client-current.pem
  local approval=clusterrolebinding/kubeadm:node-autoapprove-certificate-rotation
  machine=$(worker_at a) ends=$((EPOCHSECONDS + 25))
  running=$(on "$machine" pgrep coredns) || return 1
  on "$machine" cat "$current" \
    | on "$(control_planes | head -n 1)" "$(declare -f sign_again); sign_again '-1 second' @$ends" >"$LAB/ending" || return 1
  # Otherwise the kubelet would get a new one in time.
  admin get "$approval" --output json >"$LAB/approval.json" && admin delete "$approval" || return 1
  on "$machine" "cp --no-dereference $current /root/kept && { cat; openssl pkey -in $current; } >/root/ending \
    && ln -sf /root/ending $current && systemctl restart kubelet" <"$LAB/ending" || code=1
  sleep $((ends - EPOCHSECONDS + 30))
  node_is "$machine" True && within 60 node_is "$machine" Unknown || code=1
  ends=$((EPOCHSECONDS - ends)) note="after $ends s (expected: 40 to 55)"
  echo "$note"
  [ "$(on "$machine" pgrep coredns)" = "$running" ] || { echo "its containers have ended"; code=1; }
  on "$machine" "mv /root/kept $current && systemctl restart kubelet" && admin create --filename "$LAB/approval.json" \
    && ((ends >= 38 && ends <= 60)) && return "$code"
}
