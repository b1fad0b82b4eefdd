# shellcheck shell=bash disable=SC2154
# Part of ci/lab/lanes/cluster with Cilium: its operators and agents, and a NetworkPolicy across providers. Sourced.

operators_spread() {
  local nodes
  nodes=$(admin get pods --namespace kube-system --selector io.cilium/app=operator \
    --field-selector status.phase=Running --output 'jsonpath={.items[*].spec.nodeName}')
  echo "operators run on: $nodes"
  # shellcheck disable=SC2086 # a list of words
  [ "$(wc -w <<<"$nodes")" = 2 ] && [ "$(admin get nodes $nodes \
    --output 'jsonpath={range .items[*]}{.metadata.labels.quorate\.dev/provider}{"\n"}{end}' | sort -u | wc -l)" = 2 ]
}

# An agent finds the rules of the one before it on its node, and has to reach the API servers all the same.
agents_restarted() {
  admin rollout restart daemonset/cilium --namespace kube-system \
    && admin rollout status daemonset/cilium --namespace kube-system --timeout=240s && within 30 pods_reach
}

in_policies() { admin --namespace policies "$@"; }

# policy_pod NAME PROVIDER IMAGE COMMAND: prints a pod on the worker of this provider.
policy_pod() {
  cat <<END
---
apiVersion: v1
kind: Pod
metadata: { name: $1, labels: { app: $1 } }
spec:
  terminationGracePeriodSeconds: 0
  nodeSelector: { quorate.dev/provider: $2 }
  containers: [{ name: main, image: "$3", imagePullPolicy: Never, command: [$4] }]
END
}

# reached_by POD...: exactly these of the two clients can connect to the server, by the name of its service.
reached_by() {
  local pod reached=()
  for pod in friend stranger; do
    in_policies exec "$pod" -- timeout 3 bash -c ': </dev/tcp/server/1053' && reached+=("$pod")
  done
  echo "the server is reached by: ${reached[*]}"
  [ "${reached[*]}" = "$*" ]
}

# The clients run Cilium's own image, because that has bash. The server is CoreDNS on a port of its own.
policy_enforced() {
  local bash
  bash=$(admin get daemonset cilium --namespace kube-system --output 'jsonpath={..containers[0].image}')
  admin create namespace policies || return 1
  within 20 in_policies get serviceaccount default || return 1
  {
    policy_pod server b "$(image coredns)" '/coredns, -dns.port=1053'
    policy_pod friend a "$bash" 'sleep, infinity'
    policy_pod stranger a "$bash" 'sleep, infinity'
  } | in_policies apply --filename - || return 1
  in_policies expose pod server --port 1053 || return 1
  in_policies wait pods --all --for condition=Ready --timeout 90s || return 1
  within 30 reached_by friend stranger || { echo "control: not even without a policy"; return 1; }
  in_policies apply --filename - <<END || return 1
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata: { name: friends }
spec:
  podSelector: { matchLabels: { app: server } }
  ingress: [{ from: [{ podSelector: { matchLabels: { app: friend } } }] }]
END
  within 30 reached_by friend || return 1
  in_policies delete networkpolicy friends && within 30 reached_by friend stranger || return 1
  admin delete namespace policies
}
