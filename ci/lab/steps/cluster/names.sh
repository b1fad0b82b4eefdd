# shellcheck shell=bash
# Names of services, asked for by a pod on every node while a provider is lost. Sourced after ci/lab/lib/clients.sh.
#
# A pod asks as most programs do: by the C library's resolver, with what kubelet wrote into the pod's
# /etc/resolv.conf. A question is answered if the answer comes within two seconds.

NAMES=()

# Pods begin to ask, twice a second each, and get answers.
names_begin() {
  admin apply --filename - <<'END' || return 1
apiVersion: apps/v1
kind: DaemonSet
metadata: { name: names, namespace: default }
spec:
  selector: { matchLabels: { app: names } }
  template:
    metadata: { labels: { app: names } }
    spec:
      terminationGracePeriodSeconds: 0
      tolerations: [{ operator: Exists }]
      containers:
      - name: names
        image: docker.io/lab/names:1
        imagePullPolicy: Never
        env: [{ name: NODE, valueFrom: { fieldRef: { fieldPath: spec.nodeName } } }]
        command:
        - sh
        - -c
        - |
          ask() {
            begun=$(date +%s%3N) how=lost
            timeout 2 getent ahostsv4 kubernetes.default.svc.cluster.local. >/dev/null && how=ok
            echo "$NODE $begun $how"
          }
          while :; do ask & sleep 0.5; done
END
  admin rollout status daemonset/names --namespace default --timeout=90s && within 60 names_resolve
}

names_resolve() { names_answered "$(($(now_ms) - 8000))"; }

# names_answered SINCE: of the questions since then, in milliseconds, at most 1 % had no answer.
names_answered() {
  admin get nodes --no-headers --output custom-columns=:.metadata.name >"$LAB/asking" || return 1
  admin logs --namespace default --selector app=names --tail=-1 --max-log-requests=20 \
    >"$LAB/asked.log" || return 1
  awk -v since="$1" '
    FILENAME == ARGV[1] { asked[$1] = 0; next }
    $1 in asked && $2 >= since { asked[$1]++; all++; if ($3 != "ok") { lost[$1]++; bad++ } }
    END {
      for (node in asked) {
        printf "%s: %d questions, %d without an answer\n", node, asked[node], lost[node]
        if (!asked[node]) silent = 1
      }
      printf "%6d asked, %5d without an answer\n", all, bad
      exit silent || !all || bad * 100 > all
    }' "$LAB/asking" "$LAB/asked.log"
}

# names_kept SINCE WHAT: the same for the table, which says what happened meanwhile. The pods are removed.
names_kept() {
  local said code=0
  said=$(names_answered "$1") || code=$?
  echo "$said"
  NAMES+=("$(printf '%-44s %s' "names, $2" "$(tail -n 1 <<<"$said")")")
  admin delete daemonset names --namespace default || code=1
  return "$code"
}
