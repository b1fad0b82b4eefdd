# shellcheck shell=bash disable=SC2154,SC2034
# Part of ci/lab/lanes/volumes: its workloads, and the checks of their volumes. Sourced.

SOURCES=ci/lab/workloads/volumes WORKLOAD_IMAGE=docker.io/lab/volumes:1
WORKLOADS=(kv postgres files small)
CLAIMS=(data-kv-{0,1,2} {postgres,files,small}-data)

helm() { cluster_enter && "${IN_CLUSTER[@]}" "$(ci/lab/images/helm)/bin/helm" "$@"; }

# postgres_release VERB [OPTION]...
postgres_release() { helm "$1" postgres "$SOURCES/chart" --values "$SOURCES/postgres.yaml" "${@:2}"; }

# file_server NAME [HELM OPTION]...: creates a Deployment that belongs to no Helm release.
file_server() { helm template "$1" "$SOURCES/chart" "${@:2}" | admin apply --filename -; }

# first_start COMMAND...: the workloads that the command creates may fill their empty volumes until they are ready.
first_start() {
  local keys=("${WORKLOADS[@]/#/--from-literal=}") code
  admin create configmap first-start "${keys[@]/%/=yes}" && "$@" && workloads_ready
  code=$?
  admin delete configmap first-start && return "$code"
}

workloads_create() {
  "$KUBECTL" create configmap scripts --from-file="$SOURCES"/{start,tree,files}.py --dry-run=client --output json \
    --from-literal "witness=$HOST_ADDRESS:$WITNESS_PORT" | admin apply --filename - \
    && file_server files --set "files=$FILES,megabytes=$MEGABYTES" && file_server small --set "files=$FILES" \
    && admin apply --filename - <"$SOURCES/kv.yaml" && postgres_release upgrade --install
}

workloads_deployed() {
  first_start workloads_create && claims_note && tree_sums >"$LOGS/trees.part" && mv "$LOGS/trees.part" "$LOGS/trees"
}

# Each claim has one pod, and it is ready.
pods_ready() {
  sleep 1
  admin get pods --selector "app in ($(IFS=, && echo "${WORKLOADS[*]}"))" --no-headers --output wide \
    | awk -v wanted="${#CLAIMS[@]}" '{ print } $2 == "1/1" && $3 == "Running" { ready++ } END { exit ready != wanted || NR != wanted }'
}

workloads_ready() { within 180 pods_ready; }

sql() { admin exec deployment/postgres -- psql --no-align --tuples-only --command "$1"; }

# volume_place CLAIM: prints the node and the path of its volume.
volume_place() {
  admin get persistentvolumes --output json | jq --raw-output --exit-status --arg claim "$1" '.items[]
    | select(.status.phase == "Bound" and .spec.claimRef.name == $claim) | .spec
    | (.nodeAffinity.required.nodeSelectorTerms[0] | .matchExpressions + .matchFields)[] as $term
    | select($term.key | IN("kubernetes.io/hostname", "metadata.name")) | "\($term.values[0]) \(.local.path)"'
}

volume_node() { volume_place "$1" | cut -d ' ' -f 1; }

# volume_dir CLAIM: the directory of its volume on this host.
volume_dir() {
  local place root
  place=$(volume_place "$1") && root=$(machine_root "${place%% *}") && echo "$root${place#* }"
}

tree_sum() { /usr/bin/python3 "$SOURCES/tree.py" "$1/tree"; }

tree_sums() {
  local claim directory sum
  for claim in "${CLAIMS[@]}"; do
    directory=$(volume_dir "$claim") && sum=$(tree_sum "$directory") || return
    echo "$claim $sum $(stat --format '%a %u:%g' "$directory")"
  done
}

trees_intact() { tree_sums | diff "$LOGS/trees" -; }

holes_kept() { [ "$(stat --format %b "$(volume_dir files-data)/tree/sparse")" -lt 2048 ]; }

claim_uids() { admin get persistentvolumeclaims "${CLAIMS[@]}" --output custom-columns=:metadata.name,:metadata.uid,:status.phase; }
claims_note() { claim_uids >"$LOGS/claims"; }
claims_kept() { claim_uids | diff "$LOGS/claims" -; }

starts_complete() {
  [ -s "$LOGS/starts" ] && ! grep --invert-match --extended-regexp ' (new|complete)$' "$LOGS/starts" || return 1
  note="$(grep --count ' complete$' "$LOGS/starts" || true) starts with existing data"
}
