# shellcheck shell=bash disable=SC2034,SC2154
# Part of ci/lab/lanes/cluster: people, changed settings, a restarted mesh and a reboot, in a cluster that is in use. Sourced.
#
# The settings are added to the written manifest, so the next step that writes it would take them back. Run the
# step `settings` last on a cluster.

step_settings() {
  check "a person gets credentials for an hour, with the rights of a group" person_logs_in
  check "the audit log names that person" person_is_audited
  check "every machine has its packet filter, and kubelets are closed" packets_filtered
  check "pods on every node" pods_run 5
  check "pods reach each other after a restart of the mesh" mesh_restarted
  check "a pod with a disruption budget" guarded_pod_runs
  if check "settings and an ssh key are added while clients write" settings_applied; then
    check "API servers have their settings, and refuse privileged pods" within 30 api_servers_changed
    check "kubelets and kube-proxy have their settings, and pods have stayed" within 60 nodes_changed
    check "the key may log in to every machine, until it is removed" guest_comes_and_goes
    check "a drill: pods of a lost worker are replaced when predicted" pods_replaced
  fi
  if check "the plan names the maintenance window, and the disruption budget" reboot_planned; then
    check "a control plane reboots while clients write" rebooted
  fi
  nothing_left_to_do
}

person() { "${WITH_DNS[@]}" "$packages/bin/kubectl" --kubeconfig "$LAB/person.conf" --namespace default "$@"; }

# refused PATTERN COMMAND...: the command fails for this reason.
refused() {
  local reason=$1 said
  shift
  said=$("$@" 2>&1) && { echo "this is not refused: $*"; return 1; }
  echo "$said"
  grep --quiet -- "$reason" <<<"$said"
}

person_logs_in() {
  local certificate
  "$QUORATE" kubeconfig "$LAB/machines.yaml" --state "$STATE" --user ann@example.com --group lab:team --for 1h \
    --to "$LAB/person.conf" || return 1
  certificate=$(person config view --raw --output 'jsonpath={.users[0].user.client-certificate-data}' | base64 --decode)
  openssl x509 -noout -checkend 3000 <<<"$certificate" || return 1
  openssl x509 -noout -checkend 4000 <<<"$certificate" && return 1
  refused 'User "ann@example.com" cannot' person get configmaps || return 1
  admin create rolebinding lab-team --namespace default --clusterrole edit --group lab:team || return 1
  within 20 person create secret generic of-ann --from-literal=word=unlogged
}

# The log says who has created the Secret, and does not have its content.
person_is_audited() {
  local machine
  for machine in $(control_planes); do
    on "$machine" grep --recursive --no-filename of-ann /var/log/kubernetes/audit
  done >"$LAB/audited"
  cat "$LAB/audited"
  grep '"verb":"create"' "$LAB/audited" | grep --quiet '"username":"ann@example.com"' \
    && ! grep --quiet "$(printf unlogged | base64)" "$LAB/audited"
}

# This host is outside the mesh. The machines' image needs the package nftables.
packets_filtered() {
  local machine address
  for machine in $(machines); do
    on "$machine" nft list table inet quorate >/dev/null || { echo "$machine has no filter"; return 1; }
  done
  for machine in $(machines | grep -v -- -lb-); do
    address=$(public_address "$machine")
    on "$machine" nc -z -w 2 "$address" 10250 || { echo "control: no kubelet listens at $address"; return 1; }
    ! timeout 1 bash -c ": </dev/tcp/$address/10250" || { echo "the kubelet of $machine is open"; return 1; }
  done
}

# Where the kernel has no WireGuard, the mesh's interface ends with its agent, and Flannel's interface with it.
mesh_restarted() {
  local machine
  machine=$(machines | grep -m 1 -- -w-)
  within 30 pods_reach || { echo "control: not even before the restart"; return 1; }
  note=$(on "$machine" systemctl show --property ExecStart quorate-mesh | grep -q 'mesh run' && echo agent || echo kernel)
  on "$machine" systemctl restart quorate-mesh && timed "pods reach each other after a mesh restart" within 20 pods_reach
}

# One pod on the control plane at provider b, with a budget that never lets it go.
guarded_pod_runs() {
  admin apply --filename - <<END || return 1
apiVersion: v1
kind: Namespace
metadata: { name: guarded }
---
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata: { name: only, namespace: guarded }
spec: { minAvailable: 1, selector: { matchLabels: { app: only } } }
---
apiVersion: apps/v1
kind: Deployment
metadata: { name: only, namespace: guarded }
spec:
  selector: { matchLabels: { app: only } }
  template:
    metadata: { labels: { app: only } }
    spec:
      terminationGracePeriodSeconds: 0
      nodeSelector: { quorate.dev/provider: b, node-role.kubernetes.io/control-plane: "" }
      tolerations: [{ key: node-role.kubernetes.io/control-plane, operator: Exists }]
      containers: [{ name: idle, image: "$(image pause)", imagePullPolicy: Never }]
END
  admin rollout status deployment/only --namespace guarded --timeout=60s
}

# pod_ids ARGUMENT...: prints the identity of these pods, and how often each has restarted.
pod_ids() {
  admin get pods "$@" --no-headers --output 'custom-columns=:.metadata.uid,:.status.containerStatuses[0].restartCount'
}

proxy_pods() { pod_ids --namespace kube-system --selector k8s-app=kube-proxy; }

# privileged_pod NAMESPACE: asks whether it would be admitted, and creates nothing.
privileged_pod() { admin run privileged --namespace "$1" --image "$(image pause)" --privileged --dry-run=server; }

# plan_says TEXT...: the plan has each of these texts.
plan_says() {
  local said text
  said=$("$QUORATE" plan "$LAB/machines.yaml" --state "$STATE" --json)
  for text; do
    grep --quiet --fixed-strings -- "$text" <<<"$said" || { plan; echo "the plan does not say: $text"; return 1; }
  done
}

settings_applied() {
  local server='podSecurity: {}, extraArgs: { default-unreachable-toleration-seconds: "17" }'
  privileged_pod default || { echo "control: privileged pods are refused already"; return 1; }
  pod_ids --namespace guarded >"$LAB/guarded.before" && proxy_pods >"$LAB/proxies.before" || return 1
  rm -f "$LAB/guest" "$LAB/guest.pub"
  ssh-keygen -q -t ed25519 -N '' -C guest -f "$LAB/guest"
  sed --in-place -e 's/^    # apiServer: .*/    apiServer: { }/' -e "s/^    apiServer: {/& $server,/" \
    -e '/^    kubelet:$/a\      maxPods: 77' -e '/^    kubeProxy:$/a\      configSyncPeriod: 17m0s' \
    -e "/^  ssh:\$/a\\    authorizedKeys: [$(cat "$LAB/guest.pub")]" "$LAB/machines.yaml"
  plan_says "kubelet.maxPods unset -> 77" && edit_applied "settings changed"
}

api_servers_changed() {
  [ "$(admin get pods --namespace kube-system --selector component=kube-apiserver --output yaml \
    | grep --count -- --admission-control-config-file)" = 3 ] || { echo "not three API servers have it"; return 1; }
  refused 'violates PodSecurity "baseline' privileged_pod default && privileged_pod kube-system || return 1
  admin run plain --namespace default --image "$(image pause)" --dry-run=server --output yaml \
    | grep 'tolerationSeconds: 17'
}

nodes_changed() {
  diff <(admin get nodes --output 'jsonpath={.items[*].status.capacity.pods}{"\n"}') - <<<"77 77 77 77 77" || return 1
  admin get configmap kube-proxy --namespace kube-system --output yaml | grep 'configSyncPeriod: 17m' || return 1
  admin rollout status daemonset/kube-proxy --namespace kube-system --timeout=5s || return 1
  proxy_pods | grep --fixed-strings --file <(cut -d ' ' -f 1 "$LAB/proxies.before") \
    && { echo "these pods of kube-proxy have the old settings"; return 1; }
  pod_ids --namespace guarded | diff "$LAB/guarded.before" -
}

guest_logs_in() {
  ssh -F none -i "$LAB/guest" -o IdentitiesOnly=yes -o StrictHostKeyChecking=no -o UserKnownHostsFile=/dev/null \
    -o BatchMode=yes -o ConnectTimeout=30 "$LOGIN@$(public_address "$1")" true
}

guest_comes_and_goes() {
  local machine
  for machine in $(machines); do guest_logs_in "$machine" || return 1; done
  sed --in-place '/^    authorizedKeys:/d' "$LAB/machines.yaml"
  apply || return 1
  for machine in $(machines); do refused 'Permission denied' guest_logs_in "$machine" || return 1; done
}

# window WHEN: the manifest has a maintenance window of four hours, which opens at this time of `date`.
window() {
  sed --in-place '/^  maintenance:/d' "$LAB/machines.yaml"
  echo "  maintenance: { window: { start: \"$(date --utc --date "$1" +%H:%M)\", duration: 4h } }" >>"$LAB/machines.yaml"
}

rebooting_machine() { control_planes | grep -- -cp-b-; }

reboot_planned() {
  on "$(rebooting_machine)" touch /run/reboot-required || return 1
  window '+6 hours'
  plan_says "the maintenance window opens" '"changes": false' || return 1
  window '-1 hour'
  plan_says "the machine requires a reboot" '"name": "guarded/only"' '"cause": "never"'
}

# Prints when each machine has started: a container has the boot id of its host.
boots() {
  local machine
  for machine in $(machines); do echo "$machine $(on "$machine" cat /proc/1/stat | cut -d ' ' -f 22)"; done
}

# Only the machine that has asked for it reboots. Its pod was evicted, and the node takes a new one.
rebooted() {
  local machine code=0
  machine=$(rebooting_machine)
  admin delete poddisruptionbudget only --namespace guarded && boots >"$LAB/boots" || return 1
  pod_ids --namespace guarded >"$LAB/guarded.before" || return 1
  close_ssh
  edit_applied "a control plane rebooted" || code=1
  diff <(boots | grep --invert-match --line-regexp --fixed-strings --file "$LAB/boots" | awk '$2 { print $1 }') - \
    <<<"$machine" || { echo "exactly $machine has to reboot"; return 1; }
  within 60 nodes_ready 5 && admin rollout status deployment/only --namespace guarded --timeout=60s || return 1
  pod_ids --namespace guarded | grep --fixed-strings "$(cut -d ' ' -f 1 "$LAB/guarded.before")" \
    && { echo "the node was not drained"; return 1; }
  admin delete namespace guarded --wait=false && return "$code"
}

# What a node does by itself when Quorate is gone, and etcd's timing.
step_rollback() {
  check "a setting with which no API server starts, and quorate is killed" bad_setting_begun \
    && check "the node takes it back by itself" within 180 all_api_servers_ready
  write_manifest "${CHANGES[@]}"
  check "the old manifest is applied" apply
  check "etcd gets another timing while clients write" timing_changed
  nothing_left_to_do
}

bad_setting_begun() {
  local pid code=0
  sed --in-place -e 's/^    # apiServer: .*/    apiServer: { }/' \
    -e 's/^    apiServer: {/& extraArgs: { min-request-timeout: never },/' "$LAB/machines.yaml"
  "$QUORATE" apply "$LAB/machines.yaml" --state "$STATE" --yes &
  pid=$!
  within 90 some_control_plane grep --quiet never /etc/kubernetes/manifests/kube-apiserver.yaml || code=1
  kill -KILL "$pid"
  wait "$pid" 2>/dev/null
  [ "$code" = 0 ] && within 60 some_control_plane "! $LOCAL_API_READY"
}

readonly LOCAL_API_READY='kubectl --kubeconfig /etc/kubernetes/admin.conf --server https://127.0.0.1:6443 \
  --request-timeout 3s get --raw /readyz'

# some_control_plane COMMAND...: it succeeds on one of them.
some_control_plane() {
  local machine
  for machine in $(machines | grep -- -cp-); do
    ! on "$machine" "$@" || return 0
  done
  return 1
}

all_api_servers_ready() { ! some_control_plane "! $LOCAL_API_READY"; }

timing_changed() {
  CHANGES+=(ETCD_TIMES='heartbeat: 70ms, election: 700ms')
  applied_under_writes "etcd's timing changed" \
    && [ "$(admin get pods --namespace kube-system --selector component=etcd --output yaml \
      | grep --count -- --election-timeout=700)" = 3 ]
}
