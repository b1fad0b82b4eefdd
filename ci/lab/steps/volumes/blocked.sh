# shellcheck shell=bash disable=SC2154,SC2034
# Part of ci/lab/lanes/volumes: a workload's only pod is not interrupted without consent. Sourced.

blocked_apply() {
  local before output
  before=$(machines)
  if output=$(APPLY_SECONDS=120 applied); then printf '%s\n' "$output" "apply has succeeded"; return 1; fi
  says 'spec\.volumes\.mayInterrupt' echo "$output" && diff <(echo "$before") <(machines) && nodes_ready 4 && no_moves
}

blocked_plan_has_figures() {
  plan_says 'Moves default/files-data .*[0-9] [MG]iB in [0-9]+ files.* stop for about [0-9]' 'Moves default/'{postgres-data,data-kv-} \
    'egress cost of the volume moves'
}

step_blocked() {
  consent && provider_swap
  check "without consent, the plan names the claims and the field" \
    plan_says 'spec\.volumes\.mayInterrupt' default/{postgres,files,small}-data
  check "apply is blocked, creates no machine, cordons no node and stops no pod" undisturbed blocked_apply
  consent postgres files small
  check "with consent, the plan shows the bytes, the egress cost and the pause" blocked_plan_has_figures
  provider_swap
}
