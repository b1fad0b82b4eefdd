# shellcheck shell=bash disable=SC2154
# Part of ci/lab/lanes/storage and ci/lab/lanes/operators: their clusters, and what happens to their machines. Sourced.

# Values of the manifest of the current cluster.
CHANGES=()

# The API server listens in the mesh only, so kubectl runs on the control plane node $ADMIN_NODE.
ADMIN_NODE=$CLUSTER-cp-1
admin() {
  on "$ADMIN_NODE" "kubectl --kubeconfig /etc/kubernetes/admin.conf --request-timeout=60s $(printf '%q ' "$@")"
}

# change NAME=VALUE...: writes the manifest with these values, too.
change() {
  CHANGES+=("$@")
  write_manifest "${CHANGES[@]}"
}

# `apply` may wait for hours for copies to move. All that it printed stays in a file.
applied() {
  timeout --foreground "${APPLY_SECONDS:-1500}" "$QUORATE" apply "$LAB/machines.yaml" --state "$STATE" --yes 2>&1 \
    | tee --append "$LAB/applies.log"
}

# cluster_created NODES NAME=VALUE...
cluster_created() {
  CHANGES=()
  change "${@:2}" && applied && within 120 nodes_ready "$1"
}

cluster_destroyed() {
  close_ssh
  check "the cluster is destroyed" destroy
  check "nothing of the cluster is left" nothing_left
}

# identity POOL: tells the machine of this pool from others of the same name and UUID, by when its disk was made.
identity() {
  stat --format '%n@%W' "$(virsh dumpxml "$(worker "$1")" | sed -n "s|.*<source dir='\($ROOTS/.*\)'/>|\1|p")"
}

# exists IDENTITY
exists() { [ "$(stat --format '%n@%W' "${1%@*}" 2>/dev/null)" = "$1" ]; }

# worker POOL: the domain of the one machine of this pool, running or not.
worker() { virsh --quiet list --all --name | grep "^$CLUSTER-$1-[0-9]*\$"; }

# The power of a machine fails. A container with much to write ends late, and libvirt reports that as an error.
switched_off() {
  close_ssh
  virsh --quiet destroy "$1"
  [ "$(virsh domstate "$1")" = "shut off" ]
}

# stopped POOL: its machine is switched off, and Kubernetes has noticed that.
stopped() {
  local machine
  machine=$(worker "$1") && within 60 switched_off "$machine" \
    && within 120 admin wait --for=condition=Ready=Unknown --timeout=10s "node/$machine"
}

# still_runs POOL IDENTITY: this very machine.
still_runs() {
  exists "$2" || { echo "the machine of $1 is deleted"; return 1; }
  [ "$(virsh domstate "$CLUSTER-$(basename "${2%@*}" | cut -d _ -f 2- | tr _ -)")" = running ]
}

# plan_says PATTERN...: the plan has all of them.
plan_says() {
  local said pattern
  said=$(plan 2>&1)
  echo "$said" | tee --append "$LAB/applies.log"
  for pattern; do grep --quiet --extended-regexp "$pattern" <<<"$said" || { echo "missing: $pattern"; return 1; }; done
}
