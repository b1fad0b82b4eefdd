# shellcheck shell=bash disable=SC2034,SC2120
# A web server in the lab's cluster, and its users: outside by its name, and in its pods by the address of its
# Service. Sourced after ci/lab/lib/clients.sh. The manifest needs `WEB=`.

readonly WEB_SERVICE=10.96.0.80
USERS=() USER_ROWS=()
# Set while the web server exists.
HAS_WEB=

web() { admin --namespace users "$@"; }

# Six pods, and a Service with nothing but Kubernetes' defaults.
web_deployed() {
  admin apply --filename - <<END || return 1
apiVersion: v1
kind: List
items: [
  { apiVersion: v1, kind: Namespace, metadata: { name: users } },
  { apiVersion: v1, kind: Service, metadata: { name: web, namespace: users }, spec: {
    type: NodePort, clusterIP: $WEB_SERVICE, selector: { app: web },
    ports: [{ port: 80, targetPort: 8080, nodePort: 30080 }] } },
  { apiVersion: apps/v1, kind: Deployment, metadata: { name: web, namespace: users }, spec: {
    replicas: 6, selector: { matchLabels: { app: web } },
    template: { metadata: { labels: { app: web } }, spec: {
      topologySpreadConstraints: [{ maxSkew: 1, topologyKey: quorate.dev/provider, whenUnsatisfiable: DoNotSchedule,
        nodeTaintsPolicy: Honor, labelSelector: { matchLabels: { app: web } } }],
      containers: [{ name: web, image: "docker.io/lab/web:1", imagePullPolicy: Never,
        startupProbe: { tcpSocket: { port: 8080 }, periodSeconds: 1, failureThreshold: 100 },
        lifecycle: { preStop: { sleep: { seconds: 4 } } } }] } } } } ]
END
  HAS_WEB=yes
  web_serves
}

web_deleted() { HAS_WEB= && web delete deployment,service web --cascade=foreground; }

# ready_endpoints SERVICE COUNT
ready_endpoints() {
  local ready
  ready=$(web --request-timeout=3s get endpointslices --selector "kubernetes.io/service-name=$1" \
    --output 'jsonpath={.items[*].endpoints[?(@.conditions.ready==true)].targetRef.name}') || return 1
  echo "ready: $ready"
  [ "$(wc -w <<<"$ready")" = "$2" ]
}

web_serves() { within 120 ready_endpoints web 6 && within 60 users_served_for 3; }

users_served_for() { users_begin && sleep "$1" && users_end && users_all_served; }

# web_processes [PATTERN]: one on each worker whose name does not match.
web_processes() {
  local machine
  for machine in $(machines | grep -- -w- | grep --invert-match -- "${1:-^$}"); do
    pgrep --exact lab-web | sed 's,.*,/proc/&/cgroup,' | xargs -r grep --files-with-matches "/$machine\b" \
      | head -n 1 | tr -cd '0-9\n'
  done
}

# users_begin [PATTERN]: machines whose name matches will be lost, and get no users. $CALLERS limits the pods with users.
users_begin() {
  local pod
  : >"$LAB/users.log"
  "${WITH_DNS[@]}" nice -n -5 python3 ci/lab/workloads/users.py outside www.qlab.test $$ new new kept >>"$LAB/users.log" 9>&- &
  USERS=($!)
  for pod in $(web_processes "$@" | tail -n "${CALLERS:-+1}"); do
    nsenter --net --target "$pod" nice -n -5 python3 ci/lab/workloads/users.py inside "$WEB_SERVICE" "$pod" new patient kept \
      >>"$LAB/users.log" 9>&- &
    USERS+=($!)
  done
}

# Those whose pod was deleted have ended with it.
users_end() {
  kill -TERM "${USERS[@]}" 2>/dev/null
  wait "${USERS[@]}"
  return 0
}

users_all_served() {
  grep --quiet ^inside "$LAB/users.log" && grep --quiet ^outside "$LAB/users.log" \
    && ! grep --invert-match ' ok$' "$LAB/users.log"
}

# users_figures [SINCE]: of the requests that ended after this time, in milliseconds. For each place and kind: how
# many there were, how many failed, and after how many seconds the last one began that failed, and the last one that
# failed or took 0.9 s.
users_figures() {
  awk -v since="${1:-}" '
    function later(times) { if ($3 - since > times[who]) times[who] = $3 - since }
    since == "" { since = $3 }
    $4 >= since {
      who = $1 " " $2; all[who]++
      if ($5 != "ok") { bad[who]++; later(failed) }
      if ($5 != "ok" || $4 - $3 >= 900) later(slow)
    }
    END { for (who in all) print who, all[who], bad[who] + 0, failed[who] / 1000, slow[who] / 1000 }' \
    "$LAB/users.log" | sort
}

# users_table WHAT [SINCE]
users_table() {
  USER_ROWS+=("$(echo "users, $1" && users_figures "${2:-}" | awk '{
    printf "  %-7s %-7s %6d requests, %4d failed (%5.2f %%), the last at %5.1f s, slow until %5.1f s\n",
      $1, $2, $3, $4, 100 * $4 / $3, $5, $6 }')")
  echo "${USER_ROWS[-1]}"
}

# users_served_after SINCE SECONDS: there were users of all five kinds, and none that began later has failed.
users_served_after() {
  awk -v since="$1" -v limit="$2" '$5 != "ok" && $3 - since > limit * 1000' "$LAB/users.log" | head >&2
  users_figures "$1" | awk -v limit="$2" '$5 > last { last = $5 }
    END { printf "the last failure at %.1f s\n", last; exit NR != 5 || last > limit }'
}
