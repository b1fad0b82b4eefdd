# shellcheck shell=bash disable=SC2154
# Part of ci/lab/lanes/cluster: a server of our own fills up, pods burst to a pool at a cloud, and it shrinks again. Sourced.
#
# Machines of the lab show all processors of the host. A pod requests two fifths of them, so a node takes two.

burst_pools_added() {
  static_host_create "$(ci/lab/images/kubernetes-rootfs)" || return 1
  write_manifest "${CHANGES[@]}" BURST='' OWN_ADDRESS="$OWN_ADDRESS" CORES="$(nproc)"
  apply && within 90 nodes_ready 6 || return 1
  "$QUORATE" run "$LAB/machines.yaml" --state "$STATE" --interval 10 --listen 127.0.0.1:0 >"$LAB/burst.log" 2>&1 9>&- &
  BACKGROUND+=("$!")
  BURST_SERVICE=$!
}

# burst_deployed NAME REPLICAS LABEL: pods for the nodes with this label.
burst_deployed() {
  admin apply --filename - <<END
apiVersion: apps/v1
kind: Deployment
metadata: { name: $1, namespace: default }
spec:
  selector: { matchLabels: { app.kubernetes.io/name: $1 } }
  replicas: $2
  template:
    metadata: { labels: { app.kubernetes.io/name: $1 } }
    spec:
      terminationGracePeriodSeconds: 0
      nodeSelector: { $3: "yes" }
      containers:
      - { name: idle, image: "$(image pause)", imagePullPolicy: Never, resources: { requests: { cpu: $(($(nproc) * 400))m } } }
END
}

# burst_sizes SIZE...: the sizes that the service has given pools so far, as POOL=NODES.
burst_sizes() {
  local sizes
  sizes=$(sed -n 's/^\([a-z]*\) is scaled to \([0-9]*\) nodes.*/\1=\2/p' "$LAB/burst.log" | xargs)
  echo "pools were scaled to: $sizes"
  [ "$sizes" = "$*" ]
}

status_says() { { "$QUORATE" status "$LAB/machines.yaml" --state "$STATE" --no-mesh --full || true; } | grep -F "$1"; }

own_server_full() { burst_deployed rush 2 burst && rolled_out rush && pods_at rush "2 own" && burst_sizes; }

misspelt_pods_unschedulable() {
  [ "$(admin get pods --namespace default --selector app.kubernetes.io/name=misspelt \
    --output 'jsonpath={.items[*].status.conditions[*].reason}')" = "Unschedulable Unschedulable Unschedulable" ]
}

# The service logs a workload only once, so it is suspended until all three pods are unschedulable.
misspelt_pod_named() {
  local code=0
  kill -STOP "$BURST_SERVICE" || return 1
  burst_deployed misspelt 3 brust && within 30 misspelt_pods_unschedulable || code=1
  kill -CONT "$BURST_SERVICE" && [ "$code" = 0 ] || return 1
  within 60 grep -F "no node pool can scale up for 3 pods of default/misspelt" "$LAB/burst.log" \
    && status_says "a new node of cloud is excluded by its node selector" && burst_sizes
}

pods_burst() {
  burst_deployed rush 6 burst || return 1
  admin rollout status deployment/rush --namespace default --timeout=400s \
    && pods_at rush "4 c 2 own" && burst_sizes cloud=2
}

# One pod is left on each node, so the server has room for one more. A pod that must not be evicted keeps its node.
cloud_nodes_idle() {
  local node pod
  for node in $(admin get nodes --selector burst=yes --output 'jsonpath={.items[*].metadata.name}'); do
    pod=$(admin get pods --namespace default --selector app.kubernetes.io/name=rush \
      --field-selector "spec.nodeName=$node" --output 'jsonpath={.items[0].metadata.name}')
    admin annotate pod --namespace default "$pod" controller.kubernetes.io/pod-deletion-cost=100
    [ "$node" != "$CLUSTER-cloud-1" ] \
      || admin annotate pod --namespace default "$pod" cluster-autoscaler.kubernetes.io/safe-to-evict=false
  done
  scaled rush 3 && within 30 pods_at rush "2 c 1 own" \
    && status_says "cloud/1 is not removed: a pod of default/rush cannot be evicted, because it has the annotation safe-to-evict"
}

# The pods of the lost pool would wait, because the server has room for only one of them.
listed_and_assessed() {
  "${WITH_DNS[@]}" "$QUORATE" report --kubeconfig "$LAB/kubeconfig" --json - \
    | python3 -c 'import json, sys
found = json.load(sys.stdin)["cluster"]
loss = next(it for it in found["losses"] if it["name"] == "pool-cloud")
print(found["nodes"], loss)
sys.exit(found["nodes"] != 8 or len(loss["waiting"]) != 1)'
}

pool_shrunk() {
  within 780 burst_sizes cloud=2 cloud=1 >/dev/null && within 180 nodes_ready 7 && rolled_out rush \
    && admin get node "$CLUSTER-cloud-1" && burst_sizes cloud=2 cloud=1
}

burst_pools_removed() {
  kill "$BURST_SERVICE" && wait "$BURST_SERVICE"
  unset 'BACKGROUND[-1]'
  cat "$LAB/burst.log"
  admin delete deployment --namespace default rush misspelt --cascade=foreground
  write_manifest "${CHANGES[@]}" && apply && within 60 nodes_ready 5 && static_host_remove
}
