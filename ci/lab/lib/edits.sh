# shellcheck shell=bash disable=SC2154
# Edits the manifest of a running cluster, and shows what that disturbs. Sourced after ci/lab/lib/nodes.sh.

# edit_manifest [OPTION]... FILTER: edits the manifest with jq. It is JSON afterwards.
edit_manifest() {
  /usr/bin/python3 -c 'import json, sys, yaml; json.dump(yaml.safe_load(sys.stdin), sys.stdout)' <"$LAB/machines.yaml" \
    | jq "$@" >"$LAB/machines.new" && mv "$LAB/machines.new" "$LAB/machines.yaml"
}

# The containers that run, and the machines and Nodes.
running() {
  {
    admin get pods --all-namespaces --output json | jq --raw-output --exit-status '
      .items[] | select(.metadata.deletionTimestamp == null) | .metadata as $pod
      | .status.containerStatuses[]? | select(.state.running) | "\($pod.namespace)/\($pod.name) \(.containerID)"' \
      && identities
  } | sort
}

# undisturbed COMMAND...: the command succeeds, and whatever ran before it still runs.
undisturbed() {
  local before after tasks
  before=$(running) && "$@" || return 1
  sleep 5
  # A kubelet reports the end of a container late, so containerd is asked, too.
  tasks=$(on_each ctr --namespace k8s.io tasks list | awk '$3 == "RUNNING" { print $1 }') || return 1
  after=$(running | TASKS=$tasks awk -F :// 'NF == 1 || index(ENVIRON["TASKS"], $2)') || return 1
  ! comm -23 <(echo "$before") <(echo "$after") | sed 's/^/restarted or replaced: /' | grep . || return 1
  # shellcheck disable=SC2034 # `check` prints it
  note="$(grep --count :// <<<"$before") containers kept running"
}

# says PATTERN COMMAND...: its output matches, whatever its exit code is.
says() {
  local output
  output=$("${@:2}" 2>&1)
  echo "$output"
  grep --quiet --extended-regexp -- "$1" <<<"$output" || { echo "missing: $1"; return 1; }
}
