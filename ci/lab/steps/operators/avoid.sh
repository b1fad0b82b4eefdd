# shellcheck shell=bash disable=SC2154,SC2034
# Part of ci/lab/lanes/operators: `quorate traffic avoid` does other controllers no harm. Sourced.

readonly PLAIN_SERVICE=10.96.0.80 LOCAL_SERVICE=10.96.0.81

step_avoid() {
  local avoided primary
  check "the database is healthy" database_with default || return
  check "a Deployment and a StatefulSet run at three providers" avoided_workloads_run || return
  # The operator looks at the replica that sorts first.
  primary=$(primary)
  avoided=$(instances | awk -v primary="$primary" '$1 != primary { print $2; exit }')
  readiness >"$LOGS/readiness"
  check "provider $avoided is avoided: new connections go elsewhere within 5 s" connections_leave "$avoided"
  check "no pod became not ready, and no PodDisruptionBudget changed" readiness_unchanged
  check "the node-local Service answers on the avoided node" node_local_answers "$avoided"
  check "the StatefulSet replaces a deleted pod" ordered_pod_replaced
  check "the primary's node is isolated: the database fails over" primary_lost avoid "${PAUSE_LIMIT[default]}" isolate
  check "the provider is restored: connections return" connections_return "$avoided"
  check "these workloads are deleted" avoided_workloads delete
}

# worker_at PROVIDER
worker_at() { worker "w-$1" || worker "cp-$1"; }

avoided_workloads() { admin "$1" --filename - <ci/lab/workloads/operators/avoided.yaml; }

avoided_workloads_run() {
  avoided_workloads apply && within 180 admin rollout status deployment/plain statefulset/ordered --timeout=50s \
    && within 30 admin wait poddisruptionbudget/plain --for 'jsonpath={.status.currentHealthy}=3' --timeout=10s
}

traffic() { "$QUORATE" traffic "$1" "$LAB/machines.yaml" "$2" --state "$STATE" --yes; }

# The time of the last transition also shows a pod that was not ready for only a moment.
readiness() {
  admin get pods,poddisruptionbudgets --all-namespaces --output json | jq --raw-output '.items[]
    | select(.metadata.namespace != "kube-system") | [.kind, .metadata.name] + if .kind == "Pod"
      then [.status.conditions[] | select(.type == "Ready") | .status, .lastTransitionTime]
      else [.status.currentHealthy, .status.disruptionsAllowed] end | @tsv'
}

readiness_unchanged() { grep --quiet '^Pod.db-' "$LOGS/readiness" && diff "$LOGS/readiness" <(readiness); }

# arrivals_begin PROVIDER: connections from another provider to the plain Service.
arrivals_begin() {
  local pod
  pod=$(process_of plain "$(worker_at "$1")") && in_pod_on "$(worker_at "$(other_provider "$1")")" || return 1
  "${IN_POD[@]}" nice -n -5 python3 ci/lab/workloads/operators/arrivals.py "$PLAIN_SERVICE" "$pod" >"$LOGS/arrivals.log" 9>&- &
  CLIENTS+=($!) BACKGROUND+=($!)
}

arrived() { grep --quiet there "$LOGS/arrivals.log"; }

# The time counts from the start of the command.
connections_leave() {
  local begun code=0
  { arrivals_begin "$1" && within 20 arrived; } || { clients_end; return 1; }
  begun=$(now_ms)
  traffic avoid "$1" || code=1
  # Longer than a kubelet needs to report the state of its pods again.
  sleep 15
  clients_end
  note=$(awk -v begun="$begun" '$2 == "there" { last = $1 } $2 == "failed" { failed++ } { end = $1 } END {
    printf "the last one after %.1f s, %d of %d failed", (last - begun) / 1000, failed, NR
    exit failed || last > begun + 5000 || end < begun + 15000 }' "$LOGS/arrivals.log") || code=1
  RESULTS+=("$(printf '%-28s %s' "avoided connections" "$note")")
  return "$code"
}

connections_return() {
  local code=0
  traffic restore "$1" && arrivals_begin "$1" && within 30 arrived || code=1
  clients_end
  return "$code"
}

node_local_answers() {
  in_pod_on "$(worker_at "$1")" && "${IN_POD[@]}" python3 -c \
    "import http.client as h; c = h.HTTPConnection('$LOCAL_SERVICE', timeout=3); c.request('GET', '/'); c.getresponse()"
}

ordered_pod_replaced() {
  admin delete pod ordered-3 && within 60 admin wait pod/ordered-3 --for condition=Ready --timeout=20s
}
