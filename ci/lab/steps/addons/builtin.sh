# shellcheck shell=bash disable=SC2154
# Part of ci/lab/lanes/addons: network policies, local volumes and metrics, also while a provider is lost. Sourced.

in_builtin() { admin --namespace builtin "$@"; }

# builtin_pod NAME APP PROVIDER [VOLUME]: serves its name at port 80, and never responds at port 81.
builtin_pod() {
  local volume=${4:-'emptyDir: {}'}
  in_builtin apply --filename - <<END
apiVersion: v1
kind: Pod
metadata: { name: $1, labels: { app: $2 } }
spec:
  nodeSelector: { kubernetes.io/hostname: $(worker_at "$3") }
  terminationGracePeriodSeconds: 0
  volumes: [{ name: data, $volume }]
  containers:
    - name: main
      image: $BUSYBOX
      command: [sh, -c, 'echo $1 >>/data/index.html; sleep 3600 | nc -l -p 81 & exec httpd -f -h /data']
      volumeMounts: [{ name: data, mountPath: /data }]
END
}

builtin_ready() { in_builtin wait --for=condition=Ready --timeout=90s pods --all; }
builtin_address() { in_builtin get pod "$1" --output 'jsonpath={.status.podIP}'; }
fetches() { in_builtin exec "$1" -- timeout 3 wget -qO- "http://$2"; }
is_refused() { says 'Connection refused' fetches "$@"; }

# ingress_from POLICY PEER: lets the peer reach the web pods.
ingress_from() {
  in_builtin apply --filename - <<END
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata: { name: $1 }
spec: { podSelector: { matchLabels: { app: web } }, ingress: [{ from: [$2] }] }
END
}

pods_with_policies() {
  admin delete namespace builtin --ignore-not-found --timeout=90s && admin create namespace builtin \
    && within 30 in_builtin get serviceaccount default \
    && builtin_pod web-a web a && builtin_pod web-b web b && builtin_pod friend friend b && builtin_pod other other b \
    && in_builtin create service nodeport web --tcp 80 --node-port 30080 \
    && ingress_from friends '{ podSelector: { matchLabels: { app: friend } } }' && builtin_ready || return 1
  web_a=$(builtin_address web-a) web_b=$(builtin_address web-b)
  web_service=$(in_builtin get service web --output 'jsonpath={.spec.clusterIP}')
  in_builtin apply --filename - <<END
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata: { name: deny }
spec: { podSelector: {}, policyTypes: [Ingress] }
END
}

unenforced_policy_reported() { fetches other "$web_a" && says 'warning: the cluster has NetworkPolicies' status; }
no_policy_warning() { status >"$LAB/status.log" && ! grep NetworkPolicies "$LAB/status.log"; }

only_friend_reaches() {
  local address
  for address in "$@"; do fetches friend "$address" && is_refused other "$address" || return 1; done
}

through_load_balancer() { on "$CLUSTER-lb-c-1" "timeout 3 bash -c 'exec 3<>/dev/tcp/127.0.0.1/80; printf \"GET / HTTP/1.0\r\n\r\n\" >&3; cat <&3'"; }

load_balancer_reaches_both() {
  ingress_from mesh '{ ipBlock: { cidr: 10.88.0.0/24 } }' \
    && within 30 says web-a through_load_balancer && within 30 says web-b through_load_balancer \
    && only_friend_reaches "$web_a" "$web_service"
}

# This host is in the network of every machine. kube-router itself lets every ping pass.
neighbor_is_kept_out() {
  local worker gateway replied=
  worker=$(worker_at b)
  gateway=$(on "$worker" ip -4 -oneline address | grep --only-matching "10\.${NETWORK[b]}\.0\.[0-9]*/")
  ip route add "$web_b" via "${gateway%/}" || return 1
  ! ping -c 2 -W 1 "$web_b" || replied=yes
  ip route delete "$web_b"
  [ -z "$replied" ] && says '^ *[1-9].*DROP' on "$worker" iptables -t mangle -nvL FORWARD
}

# pod_with_claim NAME CLAIM
pod_with_claim() {
  in_builtin apply --filename - <<END || return 1
apiVersion: v1
kind: PersistentVolumeClaim
metadata: { name: $2 }
spec: { accessModes: [ReadWriteOnce], resources: { requests: { storage: 10Mi } } }
END
  builtin_pod "$1" writer b "persistentVolumeClaim: { claimName: $2 }" \
    && in_builtin wait --for=condition=Ready --timeout=180s pod "$1"
}

volume_outlives_its_pod() {
  pod_with_claim first kept && within 10 says first fetches first 127.0.0.1 && in_builtin delete pod first \
    && pod_with_claim second kept && within 10 says first fetches second 127.0.0.1
}

# As on the successor of a lost machine.
missing_data_stops_pod() {
  local worker code=0
  worker=$(worker_at b)
  in_builtin delete pod second && on "$worker" mv /opt/local-path-provisioner /opt/away || return 1
  builtin_pod second writer b 'persistentVolumeClaim: { claimName: kept }' \
    && within 30 says 'FailedMount.*does not exist' in_builtin get events || code=1
  on "$worker" mv --no-target-directory /opt/away /opt/local-path-provisioner \
    && within 60 says first fetches second 127.0.0.1 && return "$code"
}

volume_blocks_removal() {
  local code=0
  cp "$LAB/machines.yaml" "$LAB/before.yaml"
  edit_manifest 'del(.spec.nodePools[] | select(.name == "w-b"))' && says builtin/kept plan || code=1
  mv "$LAB/before.yaml" "$LAB/machines.yaml"
  return "$code"
}

metrics_of_nodes() { [ "$(admin top nodes --no-headers | grep --count '[0-9]Mi')" -ge "$1" ]; }

# The provisioner has one pod, so the test is worth something only if that one is lost.
provisioner_moves_to_a() {
  local others=(--selector 'quorate.dev/provider!=a') pod=(--namespace kube-system --selector app=local-path-provisioner)
  admin cordon "${others[@]}" && admin delete pods "${pod[@]}" && admin wait --for=condition=Ready --timeout=60s pods "${pod[@]}"
  admin uncordon "${others[@]}" && says "$CLUSTER-cp-a-" admin get pods "${pod[@]}" --output wide
}

waiting_client_is_reset() {
  in_builtin exec friend -- sh -c "wget -O- http://$web_a:81 >/data/waited 2>&1 &" \
    && within 10 says GET in_builtin logs web-a && ci/lab/tools/firewall cut a \
    && within 40 says 'reset by peer' in_builtin exec friend -- cat /data/waited
}

new_pod_is_protected() {
  builtin_pod web-new web b && in_builtin wait --for=condition=Ready --timeout=60s pod web-new \
    && within 30 only_friend_reaches "$(builtin_address web-new)"
}

no_volume_is_left() {
  local left
  left=$(on "$(worker_at b)" ls /opt/local-path-provisioner) && ! grep _builtin_ <<<"$left"
}

step_builtin() {
  check "pods with NetworkPolicies" pods_with_policies || return
  if ! admin get daemonset kube-router --namespace kube-system &>/dev/null; then
    check "status warns that nothing enforces them" unenforced_policy_reported
  fi
  edit_manifest '.spec.kubernetes += {networkPolicy: {}, localStorage: {}, metricsServer: {}}'
  check "the built-in add-ons restart no pod" undisturbed apply || return
  check "policies hold across providers, on one node and through a Service" within 30 only_friend_reaches "$web_a" "$web_b" "$web_service"
  check "status no longer warns" no_policy_warning
  check "a policy for the mesh admits the load balancer" load_balancer_reaches_both
  check "a neighbor of a node reaches no pod" neighbor_is_kept_out
  check "a claim without a class gets a volume that outlives its pod" volume_outlives_its_pod
  check "without its directory, the volume does not mount" missing_data_stops_pod
  check "the data guard blocks the removal of its node" volume_blocks_removal
  check "all nodes have metrics" within 60 metrics_of_nodes 5
  check "the provisioner runs at provider a" provisioner_moves_to_a
  check "without a: the agent resets a waiting client that denies all ingress" waiting_client_is_reset
  check "without a: the Service responds, and its policy holds" within 30 only_friend_reaches "$web_service"{,,,}
  check "without a: a new pod gets its policy" new_pod_is_protected
  check "without a: a new claim gets a volume" pod_with_claim third new
  check "without a: the other nodes have metrics" within 30 metrics_of_nodes 3
  ci/lab/tools/firewall heal
  check "provider a is back" within 120 nodes_ready 5
  check "the namespace is deleted" admin delete namespace builtin --timeout=120s
  check "the directories of its volumes are deleted" within 90 no_volume_is_left
}
