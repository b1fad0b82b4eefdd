# shellcheck shell=bash disable=SC2034,SC2153,SC2154
# The cluster of bench/create, made with ssh and kubeadm. Quorate makes only the machines and the mesh. Sourced after
# ci/lab/lib/kubeadm.sh.

# everywhere COMMAND...: for each machine, all at once.
everywhere() {
  local machine pid bad=0 pids=()
  for machine in "${NODES[@]}"; do
    "$@" "$machine" &
    pids+=($!)
  done
  for pid in "${pids[@]}"; do wait "$pid" || bad=1; done
  return "$bad"
}

admin() { on "$FIRST" kubectl --kubeconfig /etc/kubernetes/admin.conf "$@"; }

all_ready() {
  local nodes
  nodes=$(admin get nodes --no-headers --output wide)
  echo "$nodes"
  [ "$(awk '$2 == "Ready"' <<<"$nodes" | wc -l)" = "${#NODES[@]}" ]
}

# Workers need nothing that control planes change when they join.
join_all() {
  local worker pid pids=()
  for worker in "${WORKERS[@]}"; do
    join "$worker" &
    pids+=($!)
  done
  join "$SECOND" && join "$THIRD" || return 1
  for pid in "${pids[@]}"; do wait "$pid" || return 1; done
}

write_machines() {
  MANIFEST=machines write_manifest COUNT_A=2 COUNT_B=2 COUNT_C=1 TYPE_A=2x2GiB TYPE_B=2x2GiB TYPE_C=2x2GiB \
    IMAGE="$(ci/lab/images/kubernetes-rootfs)"
}

machines_prepared() {
  check "machines from nothing" apply \
    && check "machines prepared" everywhere prepare \
    && check "a name for the API server" everywhere name_api \
    && check "pods' networks routed" everywhere route_pods
}

BALANCERS=("$CLUSTER"-lb-{a,b,c}-1)
ADDONS=$LAB/addons-by-hand

# Upstream's objects, changed where they would not work. As in Quorate's, the readiness probe of metrics-server starts at
# once. This is not timed.
addons_written() {
  local file
  rm -rf "$ADDONS" && mkdir -p "$ADDONS/metrics" || return
  cp "$(release_file kube-router "$KUBE_ROUTER" kubeadm-kuberouter.yaml)" "$ADDONS/"
  sed "s|image: .*/busybox\$|image: $BUSYBOX|" "$(release_file local-path-provisioner "$LOCAL_PATH" local-path-storage.yaml)" \
    >"$ADDONS/storage.yaml"
  for file in apiservice deployment rbac service; do
    cp "$(release_file metrics-server "$METRICS_SERVER" "$file.yaml")" "$ADDONS/metrics/"
  done
  cat >"$ADDONS/metrics/kustomization.yaml" <<END
resources: [apiservice.yaml, deployment.yaml, rbac.yaml, service.yaml]
labels: [{ pairs: { k8s-app: metrics-server }, includeSelectors: true }]
replicas: [{ name: metrics-server, count: 2 }]
images:
  - name: gcr.io/k8s-staging-metrics-server/metrics-server
    newName: registry.k8s.io/metrics-server/metrics-server
    newTag: v$METRICS_SERVER
END
  cat >"$ADDONS/kustomization.yaml" <<END
resources: [kubeadm-kuberouter.yaml, storage.yaml, metrics]
images: [{ name: docker.io/cloudnativelabs/kube-router, newTag: v$KUBE_ROUTER }]
patches:
  - target: { kind: Deployment, name: metrics-server }
    patch: |
      - { op: remove, path: /spec/template/spec/containers/0/readinessProbe/initialDelaySeconds }
      - { op: replace, path: /spec/template/spec/containers/0/readinessProbe/periodSeconds, value: 2 }
  - target: { kind: DaemonSet }
    patch: |
      - { op: remove, path: /spec/template/spec/initContainers }
      - { op: replace, path: /spec/template/spec/containers/0/imagePullPolicy, value: IfNotPresent }
      - op: replace
        path: /spec/template/spec/containers/0/args
        value: [--run-router=false, --run-service-proxy=false, --enable-cni=false, --service-cluster-ip-range=$SERVICES]
END
  "$packages/bin/kubectl" kustomize "$ADDONS" >"$ADDONS/all.yaml"
}

balancers_started() {
  local machine servers
  servers=$(for machine in "${CONTROL_PLANES[@]}"; do echo "  server $machine $(mesh_address "$machine"):6443 check"; done)
  for machine in "${BALANCERS[@]}"; do
    on "$machine" 'cat >/etc/haproxy/haproxy.cfg && systemctl enable --now haproxy' <<END || return
listen api
  bind :6443
  timeout connect 2s
  timeout client 1h
  timeout server 1h
$servers
END
  done
}

# approved NODE...: waits for the requests of these kubelets, and approves them.
approved() {
  local node requests
  requests=$(admin get csr --no-headers --field-selector spec.signerName=kubernetes.io/kubelet-serving)
  for node; do grep --quiet "system:node:$node " <<<"$requests" || return 1; done
  # shellcheck disable=SC2046 # a list of words
  admin certificate approve $(cut -d ' ' -f 1 <<<"$requests")
}

addons_applied() { admin apply --filename - <"$ADDONS/all.yaml" && within 120 approved "$FIRST" "${WORKERS[@]}"; }

# together FUNCTION FUNCTION
together() {
  local other code=0
  "$1" &
  other=$!
  "$2" || code=1
  wait "$other" && return "$code"
}

manifest_by_hand() {
  # shellcheck disable=SC2016 # a variable of jq
  write_machines && edit_manifest --arg image "$(ci/lab/images/rootfs)" \
    '.spec.nodePools |= . + map(. + { name: "lb-\(.name)", count: 1, machineType: "1x512MiB", $image })'
}

steps_by_hand() {
  machines_prepared \
    && SERVING_CERTIFICATES=true check "the first control plane, and load balancers" together balancers_started init \
    && check "four more nodes, and the add-ons" together addons_applied join_all \
    && check "all certificates approved" within 60 approved "${NODES[@]}"
}
