# shellcheck shell=bash
# How a script records its result: see ci/results/record. Sourced in the root of the tree.

# record_as LANE SCRIPT ARGUMENT...: starts the script again, under the recorder. Call it before the script changes anything.
record_as() {
  [ "${RECORD_PARENT:-}" != "$PPID" ] || return 0
  command -v python3 >/dev/null || { echo "The result is not recorded, because python3 is missing." >&2; return 0; }
  exec ci/results/record "$@"
}

# record_event KIND VALUE...
record_event() {
  local IFS=$'\x1f'
  printf '%s\0' "$*" >>"${RECORD_EVENTS:-/dev/null}"
}

# record_steps STEP...: each of these steps gets a result of its own, even if the lane ends before it.
record_steps() { record_event steps "$@"; }

# record_step STEP COMMAND...: the command's checks and figures belong to this step. Checks outside of steps count for all of them.
record_step() {
  record_event begin "$1"
  "${@:2}"
  set -- "$?"
  record_event end
  return "$1"
}

# record_figures LINE...: what was measured, apart from the notes of checks.
record_figures() { record_event figures "$@"; }
