# shellcheck shell=bash
# How lanes of the lab report: one line for each check, a summary, an exit code. Sourced.

. ci/results/record.sh

checks=0 failures=0 note=
RED=()

# check NAME COMMAND...: prints one line, with $note if the command set it; the command's output
# follows only if it failed. The command runs in this shell, so its variables remain. If it ends with 77,
# the lane cannot run here, and ends with the reason.
check() {
  local name=$1 begun=$EPOCHREALTIME verdict=ok code=0
  shift
  checks=$((checks + 1)) note=
  "$@" >"$LAB/check.log" 2>&1 || code=$?
  [ "$code" != 77 ] || { tail -1 "$LAB/check.log"; exit 77; }
  [ "$code" = 0 ] || verdict=FAILED
  printf '%-7s %6.1fs  %s%s\n' "$verdict" "$(since "$begun")" "$name" "${note:+: $note}"
  record_event check "$name" "$verdict" "$(since "$begun")" "$note"
  [ "${VARIANT:-}" != kubernetes ] || record_event kubernetes "$KUBERNETES"
  [ "$verdict" = ok ] && return 0
  failures=$((failures + 1))
  RED+=("$name")
  # Programs say at the end what went wrong.
  tail -40 "$LAB/check.log" | sed 's/^/        | /'
  return 1
}

# within SECONDS COMMAND...: repeats the command until it succeeds; prints the last output if it does not.
within() {
  local until=$((SECONDS + $1)) said
  shift
  until said=$("$@" 2>&1); do
    [ "$SECONDS" -lt "$until" ] || { echo "$said"; return 1; }
    sleep 0.5
  done
}

now_ms() { echo "$((${EPOCHREALTIME/[.,]/} / 1000))"; }

since() { awk -v from="$1" -v to="$EPOCHREALTIME" 'BEGIN { print to - from }'; }

# The last line of a lane; its code is the lane's.
summary() {
  local name
  record_event end
  for name in "${RED[@]}"; do printf 'FAILED  %s\n' "$name"; done
  printf '%s checks, %s failed, %s s\n' "$checks" "$failures" "$SECONDS"
  [ "$failures" = 0 ] && [ "$checks" -gt 0 ]
}
