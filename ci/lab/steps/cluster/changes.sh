# shellcheck shell=bash disable=SC2154
# Part of ci/lab/lanes/cluster: control planes that move or are replaced, a quorum that is restored, an upgrade, a takeover.
# Sourced.

# The same manifest is applied to a cluster of an earlier release. No machine is replaced or restarted.
taken_over() {
  local before
  before=$(identities) && plan | tee "$LAB/takeover.log"
  edit_applied "an earlier cluster taken over" && diff <(echo "$before") <(identities)
}

# Moves the control plane from a to d, member by member.
migrated() {
  CHANGES+=(IN_A="# " IN_D=)
  applied_under_writes "control plane moved from a to d" && control_planes_at b c d
}

# Each worker, and since when it is ready.
workers_ready_since() {
  admin get nodes --selector '!node-role.kubernetes.io/control-plane' --no-headers \
    --output 'custom-columns=NAME:.metadata.name,SINCE:.status.conditions[?(@.type=="Ready")].lastTransitionTime'
}

# No control plane keeps its name, and no worker is without the API for so long that its node is not ready.
control_planes_replaced() {
  # Six control planes fill two cores, so the web server has no users meanwhile.
  # shellcheck disable=SC2034
  local names ready HAS_WEB=
  names=$(control_planes) && ready=$(workers_ready_since) || return 1
  CHANGES+=(TYPE_CP=2x3GiB)
  applied_under_writes "all control planes replaced" || return 1
  ! control_planes | grep --fixed-strings --line-regexp "$names" || return 1
  diff <(echo "$ready") <(workers_ready_since) && return 0
  admin get events --field-selector involvedObject.kind=Node --sort-by .lastTimestamp | grep -- -w-
  return 1
}

# A container with much to write ends late, and libvirt reports that as an error.
unplugged() {
  virsh --quiet destroy "$1"
  [ "$(virsh domstate "$1")" = "shut off" ]
}

# restored MACHINE...: these control planes are lost with their disks, and so is the quorum. The cluster
# is restored from a snapshot: it has what was written before the snapshot, and nothing later.
restored() {
  local machine name snapshot gone=()
  admin create configmap before --namespace default || return 1
  snapshot=$("$QUORATE" etcd snapshot "$LAB/machines.yaml" --state "$STATE") || return 1
  admin create configmap after --namespace default || return 1
  for machine; do
    name=$CLUSTER-${machine//\//-}
    within 60 unplugged "$name" && virsh --quiet undefine "$name" || return 1
    gone+=(--gone "$CLUSTER/$machine")
  done
  admin --request-timeout=3s create configmap rejected --namespace default \
    && { echo "there is still a quorum"; return 1; }
  timed "a lost quorum restored from a snapshot" "$QUORATE" etcd restore "$LAB/machines.yaml" \
    --state "$STATE" --snapshot "$snapshot" "${gone[@]}" --yes || return 1
  within 120 nodes_ready 5 && admin get configmap before --namespace default || return 1
  ! admin get configmap after --namespace default
}

# Upgrades Kubernetes: control planes one after the other, then workers, with one extra node in each pool. An API
# server that ends breaks its open requests; clients retry, so few writes fail.
upgraded() {
  CHANGES+=(VERSION="v$TO" PACKAGES="preinstalled: /usr/lib/kubernetes/v$TO")
  applied_under_writes "Kubernetes $FROM becomes $TO" && within 60 release_runs "$(ci/lab/images/kubernetes "$TO")" \
    && certificates_unchanged
}

# No API server got a new certificate, which would restart it once more: its names have not changed.
certificates_unchanged() {
  local pods
  pods=$(admin get pods --namespace kube-system --selector component=kube-apiserver --output yaml) \
    || return 1
  grep -q advertise-address <<<"$pods" && ! grep quorate.dev/certificate <<<"$pods"
}

# release_runs DIRECTORY: all kubelets, and the images of all parts of Kubernetes, etcd and CoreDNS included,
# are those of this release.
release_runs() {
  local selector name
  diff <({
    admin get nodes --output 'jsonpath={range .items[*]}{.status.nodeInfo.kubeletVersion}{"\n"}{end}'
    for selector in tier=control-plane k8s-app=kube-proxy k8s-app=kube-dns; do
      admin get pods --namespace kube-system --selector "$selector" --output \
        'jsonpath={range .items[*]}{.spec.containers[0].image}{"\n"}{end}'
    done
  } | sort --unique) <({
    cat "$1/version"
    for name in etcd coredns kube-{apiserver,controller-manager,scheduler,proxy}; do image "$name" "$1"; done
  } | sort)
}

# control_planes_at PROVIDER...: etcd's members are there.
control_planes_at() {
  local there
  there=$(admin get nodes --no-headers --selector node-role.kubernetes.io/control-plane \
    --label-columns quorate.dev/provider | awk '{ print $NF }' | sort | tr '\n' ' ')
  echo "control planes at $there"
  [ "$there" = "$* " ]
}
