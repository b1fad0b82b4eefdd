# shellcheck shell=bash
# Applies what `quorate objects` prints to a real API server, and checks its scheduler. Sourced.
#
# The pods do nothing; only their nodes matter. Of three pods of `near` two belong at the provider they
# prefer and one elsewhere; of `apart` one belongs at each provider that has workers.

# Merges our fields into deployments of another field manager; everything else is only a dry run.
objects_placed() {
  local manifest=$LAB/placed.yaml name
  { cat "$LAB/machines.yaml"; cat <<'END'; } >"$manifest"
  storage: { engine: longhorn, replicas: 2, spread: provider }
  workloads:
    - { name: near, replicas: 3, requests: { cpu: 10m, memory: 16Mi }, prefer: { provider: b } }
    - { name: apart, replicas: 2, requests: { cpu: 10m, memory: 16Mi }, spread: { across: provider } }
END
  "$QUORATE" objects "$manifest" --only storage \
    | admin apply --server-side --dry-run=server --filename - || return 1
  for name in near apart; do deploy_empty "$name" || return 1; done
  "$QUORATE" objects "$manifest" --only workloads \
    | admin apply --server-side --validate=false --namespace default --filename - || return 1
  scaled near 3 && scaled apart 2 && pods_placed
}

pods_placed() { pods_at near "1 a 2 b" && pods_at apart "1 a 1 b"; }

# New pods are placed like the old ones, and of more pods, one is at another provider, too.
placement_kept() {
  local name
  for name in near apart; do
    admin rollout restart "deployment/$name" --namespace default && rolled_out "$name" || return 1
  done
  within 20 pods_placed && scaled near 6 && pods_at near "[1-5] a [1-5] b"
}

placed_pods_delete() { admin delete deployment,poddisruptionbudget --namespace default near apart --cascade=foreground; }

rolled_out() { admin rollout status "deployment/$1" --namespace default --timeout=90s; }

# scaled NAME REPLICAS
scaled() { admin scale "deployment/$1" --namespace default --replicas="$2" && rolled_out "$1"; }

# deploy_empty NAME: a deployment without replicas, by another field manager.
deploy_empty() {
  admin apply --server-side --field-manager=another-manager --filename - <<END
apiVersion: apps/v1
kind: Deployment
metadata: { name: $1, namespace: default }
spec:
  selector: { matchLabels: { app.kubernetes.io/name: $1 } }
  replicas: 0
  template:
    metadata: { labels: { app.kubernetes.io/name: $1 } }
    spec:
      terminationGracePeriodSeconds: 0
      containers:
      - name: idle
        image: $(image pause)
        imagePullPolicy: Never
        resources: { requests: { cpu: 10m, memory: 16Mi } }
END
}

# pods_at NAME "COUNT PROVIDER...": its pods run at these providers. A count may be a pattern.
pods_at() {
  local there
  there=$(admin get pods --namespace default --no-headers --selector "app.kubernetes.io/name=$1" \
    --output custom-columns=:.spec.nodeName \
    | while read -r node; do
      admin get node "$node" --output 'jsonpath={.metadata.labels.quorate\.dev/provider}{"\n"}'
    done | sort | uniq --count | xargs)
  echo "$1 stands at: $there"
  # shellcheck disable=SC2053 # a pattern
  [[ $there == $2 ]]
}
