# shellcheck shell=bash disable=SC2154,SC2034
# Part of ci/lab/lanes/volumes: the clients, the GitOps loop, the watch of volume moves, and what their logs show. Sourced.

LOAD=()

service_address() { admin get service "$1" --output 'jsonpath={.spec.clusterIP}'; }

load_add() {
  background "${IN_CLUSTER[@]}" "$@" 2>>"$LOGS/load.errors"
  LOAD+=($!)
}

# Each workload has acknowledged a write when this returns. The logs of writes continue from step to step.
load_start() {
  local workload address
  load_end
  cluster_enter || return
  load_add "$KUBECTL" proxy >"$LOGS/proxy.log"
  for workload in "${WORKLOADS[@]}"; do
    address=$(service_address "$workload") || return
    load_add /usr/bin/python3 "$SOURCES/clients.py" write "$workload" "$address" >>"$LOGS/$workload.writes"
  done
  within 20 grep Starting "$LOGS/proxy.log" || return
  load_add /usr/bin/python3 "$SOURCES/controllers.py" reapply "${CLAIMS[@]}" >"$LOGS/reapplied"
  load_add /usr/bin/python3 "$SOURCES/controllers.py" watch "${CLAIMS[@]}" >"$LOGS/phases"
  within 60 written_since "$(now_ms)" && within 20 grep ' 200$' "$LOGS/reapplied" && LOAD_BEGAN=$(now_ms)
}

# written_since MILLISECONDS
written_since() {
  local workload
  for workload in "${WORKLOADS[@]}"; do
    awk -v since="$1" '{ last = $1 } END { exit last <= since }' "$LOGS/$workload.writes" \
      || { echo "$workload acknowledges no write"; tail -5 "$LOGS/load.errors"; return 1; }
  done
}

# Fails if a workload no longer accepts writes, or if a process of the load has ended early.
load_stop() {
  local code=0 process
  [ "${#LOAD[@]}" != 0 ] || return 0
  within 30 written_since "$(now_ms)" || code=1
  for process in "${LOAD[@]}"; do kill -0 "$process" || code=1; done
  load_end
  return "$code"
}

load_end() {
  while [ "${#LOAD[@]}" != 0 ]; do
    background_stop TERM "${LOAD[-1]}"
    unset 'LOAD[-1]'
  done
}

# writes_kept [MILLISECONDS]: each pod has all writes that its workload has acknowledged, or those before this time.
writes_kept() {
  local before=${1:-$(now_ms)} workload addresses address count
  cluster_enter || return
  note=
  for workload in "${WORKLOADS[@]}"; do
    addresses=$(admin get pods --selector "app=$workload" --output 'jsonpath={.items[*].status.podIP}' | grep .) || return
    for address in $addresses; do
      count=$(awk -v before="$before" '$1 < before' "$LOGS/$workload.writes" \
        | "${IN_CLUSTER[@]}" /usr/bin/python3 "$SOURCES/clients.py" verify "$workload" "$address") || return
    done
    note+="${note:+, }$workload $count"
  done
}

writes_forget() { truncate --size 0 "$LOGS"/*.writes; }

# pause_ms WORKLOAD: the longest time between two acknowledgements since `load_start`.
pause_ms() {
  awk -v since="$LOAD_BEGAN" '$1 > since && $1 - last > longest { longest = $1 - last } { last = $1 }
    END { print longest; exit !longest }' "$LOGS/$1.writes"
}

# phase_ms CLAIM PHASE: how long its move was in this phase.
phase_ms() {
  awk -v claim="$1" -v phase="$2" '$2 == claim { if (began) total += $1 - began; began = $3 == phase ? $1 : 0 }
    END { print total; exit !total }' "$LOGS/phases"
}

in_seconds() { printf '%d.%d s' $(($1 / 1000)) $(($1 % 1000 / 100)); }

# Prints the phase of each move that has a record.
recorded_phases() {
  admin get configmaps --namespace kube-system --selector quorate.dev/volume-move \
    --output 'jsonpath={.items[*].metadata.labels.quorate\.dev/volume-move}'
}

no_moves() { local phases && phases=$(recorded_phases) && echo "$phases" && [ -z "$phases" ]; }
