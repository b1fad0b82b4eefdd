# shellcheck shell=bash disable=SC2034,SC2154
# Part of ci/lab/lanes/cluster: provider a fails partly. Sourced after ci/lab/steps/cluster/locality.sh.
# $CASES and $BASELINE_CASES select the cases, and $STATUS_FAULTS the faults during which `status` runs.
# Most are faults of ci/lab/lib/degradation.sh.

readonly SHOP_PATHS=(/ /none-at-a /none-at-c)
# Requests are judged from this second after the fault began, for $JUDGED_FOR seconds.
readonly JUDGED_FROM=15 JUDGED_FOR=${JUDGED_FOR:-15}

# Shows that the faults do harm if nothing reacts to them.
step_baseline() {
  local fault undelayed=0
  check "the shop runs without local traffic and automatic avoidance" shop_runs_with "${ANY_PROVIDER[@]}" || return
  check "without delay" measured_without_delay baseline-undelayed /
  check "with $ROUND_TRIP ms, requests are slower and cross providers" slower_with_delay
  check "the simulator agrees" as_predicted baseline none 0
  for fault in ${BASELINE_CASES-loss-15 loss-30 large forwarding}; do
    check "$fault: requests fail" requests_suffer "$fault"
    check "$fault: the simulator agrees" as_predicted baseline "$fault" 0
    check "$fault: the shop recovers" shop_recovers || return
  done
}

step_degraded() {
  local case
  check "CoreDNS runs on every worker node" dns_on_each_worker || return
  check "the shop runs with local traffic" shop_runs_with "${SAME_PROVIDER[@]}" || return
  for case in ${CASES:-everywhere busy return loss-30 loss-60 one-way large slow forwarding path init-dns}; do
    check "$case: traffic is local" traffic_is_local
    trial "$case"
    case $case in
      path) bad_path_relayed ;;
      everywhere) loss_everywhere_ignored ;;
      init-dns) loss_with_dns_of_init ;;
      busy) check "busy CPUs change nothing" changes_nothing cpus_busy ;;
      return)
        fault_avoided loss-15
        check "traffic returns by itself, and no request fails" drops_nothing returned traffic_returns ;;
      *) fault_avoided "$case" ;;
    esac
    check "$case: the shop recovers" shop_recovers || return
  done
}

# Witnesses ping these pods. Quorate creates such a DaemonSet only from Kubernetes 1.35 on.
dns_on_each_worker() {
  [[ $FROM == 1.34.* ]] || return 0
  admin get deployment coredns --namespace kube-system --output json | jq '
    .spec.template | .metadata.labels.lab = "dns" | del(.spec.tolerations, .spec.affinity)
    | { apiVersion: "apps/v1", kind: "DaemonSet", metadata: { name: "lab-dns", namespace: "kube-system" },
        spec: { selector: { matchLabels: .metadata.labels }, template: . } }' | admin apply --filename - \
    && admin rollout status daemonset lab-dns --namespace kube-system --timeout 90s
}

shop_recovers() { degradation_end a && witnesses_reset && within 30 no_detours && shop_serves; }

slower_with_delay() {
  trial baseline && customers_for 10 / && requests_meet / 0 ".failed == 0 and .median > $undelayed + $ROUND_TRIP and .crossing > 50"
}

# A share near 30% needs about 600 requests to be known within four percentage points.
requests_suffer() {
  trial "baseline-$1" && degrade a "$1" && sleep 3 && customers_for $((2 * JUDGED_FOR)) / && agents_saved "$TRIAL" "$DEGRADED_AT" \
    && degradation_end a && requests_meet / 0 '.failed >= 1'
}

# Saves the output of `quorate status`, and how long it took.
status_saved() {
  local begun=$EPOCHREALTIME
  COLUMNS=600 timeout 60 "$QUORATE" status "$LAB/machines.yaml" --state "$STATE" >"$TRIAL/status" 2>"$TRIAL/status-errors" </dev/null
  since "$begun" >"$TRIAL/status-seconds"
}

# status_begins_with PATTERN
status_begins_with() {
  cat "$TRIAL"/status{,-errors}
  note="\"$(head -n 1 "$TRIAL/status")\" after $(cat "$TRIAL/status-seconds") s"
  [[ $(head -n 1 "$TRIAL/status") =~ ^$1 ]] && ! grep 'Kubernetes could not be observed' "$TRIAL/status" \
    && { [[ $1 == *large* ]] || ! grep MTU "$TRIAL/status"; }
}

# cause_of FAULT: a pattern for what `status` says.
cause_of() {
  case $1 in
    large) echo 'Provider a has lost its large packets' ;;
    slow) echo 'Provider a has been slow' ;;
    forwarding) echo 'Node w-a/[0-9]+ has not forwarded packets' ;;
    *) echo 'Provider a has lost [0-9]+% of its packets' ;;
  esac
}

# Asks each member on its own machine, so the answer does not depend on the mesh.
etcd_leader() {
  local machine
  for machine in $(witnesses); do
    on "$machine" curl --silent --max-time 5 http://127.0.0.1:2381/metrics | sed -n "s/^etcd_server_is_leader 1\$/$machine/p"
  done
}

etcd_leader_left() { note=$(cat "$TRIAL/leader") && [[ $note == *-cp-[bc]-* && $note != *-cp-a-* ]]; }

# degraded_under_load FAULT: the fault has ended when this returns.
degraded_under_load() {
  local leader
  leader=$(witnesses | grep -- -a-)
  within 20 lead_etcd "$leader" && [ "$(etcd_leader)" = "$leader" ] && customers_begin "${SHOP_PATHS[@]}" || return
  degrade a "$1" || { customers_end; return 1; }
  sleep $((JUDGED_FROM + JUDGED_FOR))
  customers_end || return
  # All machines share the host's processors, so observing them would delay the requests.
  [[ " ${STATUS_FAULTS-$1} " != *" $1 "* ]] || status_saved
  etcd_leader >"$TRIAL/leader"
  on "$(worker_at a)" wg show quorate0 allowed-ips >"$TRIAL/tunnels"
  agents_saved "$TRIAL" "$DEGRADED_AT"
  degradation_end a
  note="the last failures began after $(last_failures | paste -sd /) s"
}

last_failures() {
  local path
  for path in "${SHOP_PATHS[@]}"; do figure "$path" "$DEGRADED_AT" '.lastFailure | short'; done
}

# judged PATH CONDITION
judged() { requests_meet "$1" $((DEGRADED_AT + JUDGED_FROM * 1000)) "$2"; }

fault_survived() {
  local path
  check "$1: the fault begins at the etcd leader's provider" degraded_under_load "$1" || return
  for path in "${SHOP_PATHS[@]}"; do check "$1: from $JUDGED_FROM s on, under 1% fail for $path" judged "$path" '.failed < 1'; done
  check "$1: the simulator agrees" as_predicted local "$1" $((DEGRADED_AT + JUDGED_FROM * 1000))
  return 0
}

fault_avoided() {
  fault_survived "$1" || return
  [ ! -e "$TRIAL/status" ] || check "$1: status names the cause" status_begins_with "$(cause_of "$1").*Traffic avoids it"
  [ "$1" != forwarding ] || return 0
  check "$1: the provider has left DNS and endpoints" judged /none-at-c '.addresses == [2] and .providers == "bc"'
  check "$1: the etcd leader has moved" etcd_leader_left
}

bad_path_relayed() {
  fault_survived path-to-b || return
  [ ! -e "$TRIAL/status" ] \
    || check "path-to-b: status names the cause" status_begins_with 'The path between providers a and b has lost.*Traffic is relayed'
  check "path-to-b: the worker node uses a relay" grep -F 254.88. "$TRIAL/tunnels"
  check "path-to-b: no provider is avoided" judged / '.addresses == [3] and .providers == "abc"'
}

# The lab's DNS health check has a timeout of 1 s, which its request to an API server can exceed under loss.
loss_everywhere_ignored() {
  check "DNS health checks have the default timeout and threshold" manifest_applied "${SAME_PROVIDER[@]}" DNS_CHECK='interval: 2s' \
    && check "15% loss everywhere changes nothing" changes_nothing loss_everywhere
  check "DNS health checks are as fast as before" manifest_applied "${SAME_PROVIDER[@]}"
}

# Clients use the degraded provider for up to three health checks and the TTL. Only its own pods can serve them meanwhile.
loss_with_dns_of_init() {
  local SHOP_TTL=60 path
  if check "init-dns: the record has the TTL and the health check that init writes" \
    manifest_applied "${SAME_PROVIDER[@]}" "DNS_TTL=${SHOP_TTL}s" DNS_CHECK='interval: 10s, threshold: 3' \
    && check "init-dns: 30% loss for 110 s" loss_for 110; then
    check "init-dns: from $JUDGED_FROM s on, under 1% fail for a Service with a pod at each provider" judged / '.failed < 1'
    for path in "${SHOP_PATHS[@]:1}"; do
      check "init-dns: from $JUDGED_FROM s on, under 33% fail for $path" judged "$path" '.failed < 33'
      check "init-dns: from 100 s on, under 1% fail for $path" requests_meet "$path" $((DEGRADED_AT + 100000)) '.failed < 1'
    done
  fi
  check "init-dns: the record is as before" manifest_applied "${SAME_PROVIDER[@]}"
}

# loss_for SECONDS
loss_for() {
  local code=0
  customers_begin "${SHOP_PATHS[@]}" || return
  degrade a loss-30 && sleep "$1" || code=1
  customers_end || code=1
  agents_saved "$TRIAL" "$DEGRADED_AT"
  degradation_end a
  note="the last failures began after $(last_failures | paste -sd /) s"
  return "$code"
}

loss_everywhere() { ci/lab/tools/firewall lose 15 && sleep 25; }

cpus_busy() {
  local busy=()
  for _ in $(seq $((2 * $(nproc)))); do
    timeout 25 sha256sum /dev/zero 9>&- &
    busy+=($!)
  done
  wait "${busy[@]}"
  [ $? = 124 ]
}

# changes_nothing COMMAND: no EndpointSlice is written, no load balancer leaves DNS, and no path is relayed.
changes_nothing() {
  local before begun code=0
  before=$(versions_of endpointslices) begun=$(now_ms)
  customers_begin / || return
  "$1" && no_detours || code=1
  customers_end || code=1
  agents_saved "$TRIAL" "$begun"
  ci/lab/tools/firewall heal
  diff <(echo "$before") <(versions_of endpointslices) || code=1
  requests_meet / 0 '.addresses == [3] and .failed < 1' && return "$code"
}

# The provider has to be healthy for a minute.
traffic_returns() {
  sleep 45
  [ "$(addresses_of_name)" = 2 ] || { echo "the provider is in DNS after only 45 s"; return 1; }
  within 60 provider_serves_again && within 20 ready_endpoints back 3
}

provider_serves_again() { sleep 2 && figure / $(($(now_ms) - 3000)) '.addresses == [3] and .providers == "abc"'; }
