# shellcheck shell=bash disable=SC2034,SC2154
# Part of ci/lab/lanes/cluster: the shop's pods leave a provider that is down, and return. Sourced after ci/lab/steps/cluster/degraded.sh.

step_respread() {
  local begun healed
  check "the shop runs with local traffic" shop_runs_with "${SAME_PROVIDER[@]}" || return
  trial outage
  begun=$(now_ms)
  check "provider c is cut off, also from this host" ci/lab/tools/firewall silence c || return
  sleep 12
  status_saved
  check "status names the provider" status_begins_with 'Provider c has been unreachable'
  check "it answers within 10 s" awk '{ print; exit $1 > 10 }' "$TRIAL/status-seconds"
  check "it says that the listener serves" grep 'Listener edge/web serves' "$TRIAL/status"
  check "the pods run at the other providers" within 120 slowly shop_has_left c
  healed=$EPOCHSECONDS
  ci/lab/tools/firewall heal
  check "the provider returns" within 90 slowly nodes_ready "$NODES"
  agents_saved "$TRIAL" "$begun"
  trial concentrated
  check "status reports the lost redundancy" within 30 redundancy_is_lost
  check "the pods spread again, and no request fails" drops_nothing respread within 240 slowly shop_is_spread
  check "the witnesses have waited a minute before that" first_eviction_waited "$healed"
  trial spread
  check "no more pods are replaced, and status reports no lost redundancy" spread_stays
  check "the shop recovers" shop_recovers
}

# slowly COMMAND...: for long waits, in which kubectl would take CPU time from the cluster.
slowly() { sleep 3 && "$@"; }

shop_has_left() { shop_pods | awk -v provider="$1" '{ print } $2 != provider { count++ } END { exit count != 6 }'; }

# first_eviction_waited SECONDS_SINCE_EPOCH: a witness looks every 5 s, so its minute can begin that much earlier.
first_eviction_waited() {
  local first
  first=$(web get events --field-selector reason=QuorateRespread --output json \
    | jq --exit-status '[.items[].firstTimestamp | fromdate] | min') || return
  note="$((first - $1)) s after the return"
  [ $((first - $1)) -ge 55 ]
}

redundancy_is_lost() { status_saved && cat "$TRIAL/status" && grep 'Lost redundancy.*users/web' "$TRIAL/status"; }

spread_stays() {
  local before
  before=$(shop_pods) && sleep 20 && status_saved && cat "$TRIAL/status" && shop_is_spread && diff <(echo "$before") <(shop_pods) \
    && [ -s "$TRIAL/status" ] && ! grep -E 'Lost redundancy.*users/|Kubernetes could not be observed' "$TRIAL/status"
}
