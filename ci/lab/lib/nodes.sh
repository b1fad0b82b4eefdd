# shellcheck shell=bash disable=SC2154
# Part of ci/lab/lanes/cluster: its nodes and pods. Sourced.

credentials() {
  "$QUORATE" kubeconfig "$LAB/machines.yaml" --state "$STATE" --to "$LAB/kubeconfig" \
    && [ "$(stat -c %a "$LAB/kubeconfig")" = 600 ]
}

worker_at() { machines | grep -- "-w-$1-"; }

# Each machine with its identity and its run at libvirt, and each node with its identity.
identities() {
  local name
  for name in $(machines); do echo "$name $(virsh domuuid "$name") $(virsh domid "$name")"; done
  admin get nodes --no-headers --output custom-columns=:.metadata.name,:.metadata.uid
}

# COUNT nodes, all of them Ready.
nodes_ready() {
  local nodes
  nodes=$(admin get nodes --no-headers --output wide) || return 1
  echo "$nodes"
  [ "$(awk '$2 == "Ready"' <<<"$nodes" | wc -l)" = "$1" ] && [ "$(wc -l <<<"$nodes")" = "$1" ]
}

# Every node has labels for its provider and region.
nodes_have_places() {
  local nodes
  nodes=$(admin get nodes --no-headers --label-columns quorate.dev/provider,topology.kubernetes.io/region)
  echo "$nodes"
  ! awk '$6 == "" || $7 == ""' <<<"$nodes" | grep .
}

# One idle pod on every node.
pods_run() {
  admin apply --filename - <<END || return 1
apiVersion: apps/v1
kind: DaemonSet
metadata: { name: idle, namespace: default }
spec:
  selector: { matchLabels: { app: idle } }
  template:
    metadata: { labels: { app: idle } }
    spec:
      terminationGracePeriodSeconds: 0
      tolerations: [{ operator: Exists }]
      containers: [{ name: idle, image: "$(image pause)", imagePullPolicy: Never }]
END
  within 90 pods_running "$1"
}

pods_running() {
  local pods
  pods=$(admin get pods --no-headers --output wide)
  echo "$pods"
  [ "$(awk '$3 == "Running"' <<<"$pods" | wc -l)" = "$1" ]
}

# Pods answer each other across providers, with full packets: from each node to every pod.
pods_reach() {
  local machine address bad=0 addresses size=1372
  # VXLAN takes 50 bytes.
  [ "$CNI" = bridge ] || size=1322
  addresses=$(admin get pods --output 'jsonpath={.items[*].status.podIP}') && [ -n "$addresses" ] || return 1
  for machine in $(machines | grep -v -- -lb-); do
    for address in $addresses; do
      on "$machine" ping -c 1 -W 2 -M "do" -s "$size" "$address" >/dev/null \
        || { echo "$machine does not reach $address"; bad=1; }
    done
  done
  return "$bad"
}
