# shellcheck shell=bash
# Faults on the lab's cluster by `quorate drill`, from a scenario that the simulator also plays. Sourced.

DRILL=scenarios/lab-losses.yaml
DRILL_TIMES=

# drill ARGUMENT...: with our name server as the resolver.
drill() {
  COLUMNS=200 "${WITH_DNS[@]}" nice -n -10 "$QUORATE" drill "$@" --on lab --manifest "$LAB/machines.yaml" \
    --state "$STATE" --kubeconfig "$LAB/kubeconfig" --dns-pid "$DNS_PID" 9>&-
}

# drilled SCENARIO: injects and undoes all its faults; prints predicted beside measured times.
drilled() {
  local code=0 times report
  report=$LAB/$(basename "$1" .yaml)
  drill "$1" --predict 100 --json "$report.json" --html "$report.html" >"$report.log" 2>&1 || code=$?
  cat "$report.log"
  times=$(sed -n '/^fault .* predicted .* measured /,/^$/p' "$report.log")
  [ -n "$times" ] || return 1
  DRILL_TIMES+=$times$'\n\n'
  note="$(grep --count 'close *$' <<<"$times") predictions close, $(grep --count 'off *$' <<<"$times") off"
  return "$code"
}

predictions_hold() { note=$(ci/lab/tools/predictions "$LAB/$(basename "$DRILL" .yaml).json") || { echo "$note"; return 1; }; }

# A worker is lost until its five pods run on the other one: the simulator has predicted when. A drill counts the
# pods of this name in all namespaces, so it is not that of the web server.
pods_replaced() {
  local code=0
  cp ci/lab/steps/cluster/lost-worker.yaml "$LAB/"
  echo "  workloads: [{ name: idle, replicas: 10, requests: { cpu: 10m, memory: 16Mi } }]" >>"$LAB/machines.yaml"
  deploy_empty idle && "$QUORATE" objects "$LAB/machines.yaml" --only workloads \
    | admin apply --server-side --validate=false --namespace default --filename - || return 1
  scaled idle 10 && pods_at idle "5 a 5 b" && drilled "$LAB/lost-worker.yaml" || code=1
  sed --in-place '/^  workloads:/d' "$LAB/machines.yaml"
  admin delete deployment,poddisruptionbudget --namespace default idle || code=1
  within 120 nodes_ready 5 && grep 'replacement pod of idle .*close *$' "$LAB/lost-worker.log" && return "$code"
}

# Kills a drill while it has switched a machine off: `quorate drill --undo` must start the machine.
drill_killed() {
  local pid tries
  # In the background, so that its process id is known.
  drill "$DRILL" --predict 0 >"$LAB/drill-killed.log" 2>&1 &
  pid=$!
  for ((tries = 0; tries < 600; tries++)); do
    [ "$(machines | wc -l)" = 8 ] || break
    sleep 0.1
  done
  pkill -KILL --parent "$pid" || kill -KILL "$pid"
  wait "$pid" 2>/dev/null
  [ "$(machines | wc -l)" = 7 ] || { echo "control: no machine was off"; return 1; }
  grep --quiet '"do":"start"' "$STATE/drill-undo.jsonl" || { echo "the undo file does not mention the machine"; return 1; }
  "$QUORATE" drill --undo --manifest "$LAB/machines.yaml" --state "$STATE" \
    --kubeconfig "$LAB/kubeconfig" || return 1
  [ "$(machines | wc -l)" = 8 ] && [ ! -s "$STATE/drill-undo.jsonl" ]
}

# What users see of lost workers, beside the prediction: without failover, and with it.
step_forecasts() {
  check "a web server" web_deployed || return
  check "drills with users, without failover" users_drilled plain 60 76000 5
  # Otherwise the worker node would stay avoided after its second loss.
  check "agents are installed" changed_under_users FAILOVER= DEGRADED=', degraded: false' || return
  check "the healthy worker node and the load balancer have CPU priority" cpu_priority "$(worker_at c)" "$CLUSTER-lb-c-1" || return
  # No multiple of the agents' 200 ms, so that the losses come at all points between two pings.
  check "drills with users, with failover" users_drilled failover 6 20030 31
}

# cpu_priority MACHINE...: until they stop. In a failover, kube-proxy runs on all nodes at once. The simulator assumes that
# each node has its own CPUs; on two shared cores, one sync takes up to 0.6 s instead of 0.06 s.
cpu_priority() {
  local machine
  for machine; do virsh schedinfo "$machine" --live cpu_shares=10000 || return; done
}

# users_drilled NAME SECONDS EVERY_MS TIMES: a worker is cut off. Times agree within a fifth, and the failed
# requests within a factor of two. It has half of the pods, so without failover half of the requests may fail.
users_drilled() {
  local code=0
  cat >"$LAB/users-$1.yaml" <<END
{ apiVersion: quorate.dev/v1, kind: Scenario, name: users-$1, manifest: machines.yaml, orchestrator: { heals: false },
  clients: [{ name: users, through: edge/web, rate: 10/s, connectTimeout: 1s, timeout: 5s },
    { name: hasty, through: edge/web, rate: 5/s, connectTimeout: 250ms, timeout: 250ms }],
  phases: [{ name: a worker is lost, for: $(($4 * $3))ms,
    faults: [{ do: net.partition, where: { name: w-b/1 }, at: 2s, for: $2s, every: $3ms }] }],
  expect: [{ measure: availability, of: users, atLeast: 40% }] }
END
  echo "  workloads: [{ name: web, replicas: 6, spread: { across: provider }, traffic: { rate: 15/s, through: edge/web } }]" \
    >>"$LAB/machines.yaml"
  drilled "$LAB/users-$1.yaml" || code=1
  write_manifest "${CHANGES[@]}"
  web_serves && [ "$(grep --count -E ' (users|hasty): (clean|downtime)  .*close *$' "$LAB/users-$1.log")" = 4 ] && return "$code"
}
