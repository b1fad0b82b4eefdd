# shellcheck shell=bash disable=SC2154,SC2034
# Part of ci/lab/lanes/volumes: its manifest, its machines, and `apply` in the background. Sourced.

APPLY_LOG=$LOGS/apply.log APPLY_PID=

# background COMMAND...: the process $! runs until `background_stop`, or until the lane ends.
background() {
  "$@" 9>&- &
  BACKGROUND+=($!)
}

# background_stop SIGNAL PID: returns the exit code of the process. The signal 0 only waits for it.
background_stop() {
  local index
  for index in "${!BACKGROUND[@]}"; do [ "${BACKGROUND[index]}" != "$2" ] || unset 'BACKGROUND[index]'; done
  kill "-$1" "$2"
  wait "$2"
} 2>/dev/null

# Of the providers a and d, `home` has a worker in the manifest, and `away` has none.
home() { jq --raw-output '.spec.nodePools[] | select(.name == "w-a" or .name == "w-d") | .provider' "$LAB/machines.yaml"; }
away() { home | tr ad da; }

# pool_add NAME PROVIDER: a node pool with one worker.
pool_add() {
  edit_manifest --arg name "$1" --arg provider "$2" \
    '.spec.nodePools |= map(select(.name != $name)) + [.[0] + { $name, $provider, roles: ["worker"] }]'
}

pool_remove() { edit_manifest --arg name "$1" '.spec.nodePools |= map(select(.name != $name))'; }

provider_swap() {
  local from to
  from=$(home) to=$(away)
  pool_remove "w-$from" && pool_add "w-$to" "$to"
}

# consent WORKLOAD...: only these workloads may be interrupted.
consent() { edit_manifest --args '.spec.volumes.mayInterrupt = [$ARGS.positional[] | "default/\(.)-data"]' "$@"; }

# machine_root MACHINE: its root directory on this host.
machine_root() { virsh dumpxml "$1" | sed -n "s|.*<source dir='\($ROOTS/.*\)'/>|\1|p" | grep .; }

# machine_deleted MACHINE: deletes it with its disk, without Quorate.
machine_deleted() {
  local root
  root=$(machine_root "$1") && within 60 switched_off "$1" && virsh --quiet undefine "$1" && rm -rf --one-file-system "$root" \
    && rmdir --ignore-fail-on-non-empty "${root%/*}"
}

# Sets IN_CLUSTER, which runs a program of this host in the network of the control plane node, with its credentials.
cluster_enter() {
  local process address
  process=$(pgrep --parent "$(virsh --quiet domid "$ADMIN_NODE")") && read -r address _ < <(mesh_interface "$ADMIN_NODE") || return
  (umask 077 && on "$ADMIN_NODE" cat /etc/kubernetes/admin.conf | sed "s|server: .*|server: https://$address:6443|" >"$LAB/kubeconfig")
  IN_CLUSTER=(nsenter --net --target "$process" env "KUBECONFIG=$LAB/kubeconfig" "HOME=$LAB/home" 'no_proxy=*' 'NO_PROXY=*')
}

# A frozen cluster uses no CPU time. The control plane stops first and continues last, so that it misses no heartbeat.
cluster_freeze() {
  close_ssh
  machines | xargs --no-run-if-empty --max-args=1 virsh --quiet suspend
}

cluster_thaw() {
  virsh --quiet list --state-paused --name | sed -n "/^$CLUSTER-/p" | sort --reverse \
    | xargs --no-run-if-empty --max-args=1 virsh --quiet resume
}

apply_start() {
  background "$QUORATE" apply "$LAB/machines.yaml" --state "$STATE" --yes >"$APPLY_LOG" 2>&1
  APPLY_PID=$!
}

apply_runs() { kill -0 "$APPLY_PID" 2>/dev/null; }

# apply_says SECONDS PATTERN: waits until `apply` has printed a line that matches.
apply_says() {
  local until=$((SECONDS + $1))
  while apply_runs && ((SECONDS < until)) && ! grep --quiet --extended-regexp -- "$2" "$APPLY_LOG"; do sleep 0.5; done
  says "$2" cat "$APPLY_LOG"
}

# apply_stop [SIGNAL]: sets APPLY_CODE to the exit code.
apply_stop() {
  [ -n "$APPLY_PID" ] || return 0
  background_stop "${1:-TERM}" "$APPLY_PID"
  APPLY_CODE=$? APPLY_PID=
  cat "$APPLY_LOG" >>"$LAB/applies.log"
}
