# shellcheck shell=bash disable=SC2154,SC2034
# Part of ci/lab/lanes/volumes: `apply` leaves a provider, and is killed in each phase of a volume move. Sourced.

readonly MOVE_PHASES=(copying stopping syncing binding starting)

# A phase can end before the signal arrives. So a kill counts only for the phases that the records have afterward, and the
# next volume provides another chance. Both file servers get a kill in each phase, so that their pauses can be compared.
killed_in_each_phase() {
  local claim phase events follower hit='' kills=0 until=$((SECONDS + ${APPLY_SECONDS:-1500}))
  exec {events}< <(exec tail --lines=+1 --follow --pid $$ "$LOGS/phases" 9>&-)
  follower=$!
  apply_start
  while apply_runs && ((SECONDS < until)); do
    read -r -t 1 -u "$events" _ claim phase || continue
    [[ $phase != "done" && ($claim =~ files|small || $hit != *"$phase"*) ]] || continue
    # This leaves a partial copy.
    [ "$claim $phase" != "files-data copying" ] || sleep 5
    apply_stop KILL
    [ "$APPLY_CODE" = 137 ] || break
    hit+=" $(recorded_phases)" kills=$((kills + 1))
    apply_start
  done
  kill "$follower"
  exec {events}<&-
  apply_stop KILL
  cat "$APPLY_LOG"
  note="$kills kills" KILLED_IN=$hit
  [ "$APPLY_CODE" = 0 ]
}

each_phase_was_hit() {
  local phase
  for phase in "${MOVE_PHASES[@]}"; do says "$phase" echo "$KILLED_IN" || return; done
}

step_kills() {
  check "clients write, and a loop reapplies the claims" load_start || return
  check "plain rsync copies $MEGABYTES MB in $FILES files" plain_rsync || return
  leave_requested
  check "apply is killed and run again until it has left the provider $(away)" killed_in_each_phase || return
  check "it was killed in each phase: ${MOVE_PHASES[*]}" each_phase_was_hit
  check "the old machine is deleted, and nothing is left to do" within 30 provider_left
  data_checks
  check "the copy takes at most 1.3 times as long as plain rsync" copy_is_fast
  check "the pause does not grow with the bytes" pause_ignores_bytes
}
