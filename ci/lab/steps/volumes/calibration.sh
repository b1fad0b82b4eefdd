# shellcheck shell=bash disable=SC2154,SC2034
# Part of ci/lab/lanes/volumes: its checks pass while nothing moves, and notice damage that this step causes and undoes. Sourced.

# calibration_noticed CHECK PATTERN FILE: the check fails with this message while the file is missing.
calibration_noticed() {
  local output code=1
  mv "$3" "$LOGS/hidden" || return
  output=$("$1" 2>&1) || { says "$2" echo "$output" && code=0; }
  mv "$LOGS/hidden" "$3" && return "$code"
}

calibration_attribute() {
  local code=0
  setfattr --name user.extra "$1" || return
  ! trees_intact || code=1
  setfattr --remove user.extra "$1" && return "$code"
}

calibration_restart() { admin delete pod --selector app=small; }
calibration_partial_start() { calibration_restart && within 60 grep ' partial$' "$LOGS/starts" && starts_complete; }

calibration_partial() {
  calibration_noticed calibration_partial_start 'small-.* partial' "$1/inventory" && calibration_restart && workloads_ready \
    && sed --in-place '/ small-.* partial$/d' "$LOGS/starts"
}

step_calibration() {
  local directory
  directory=$(volume_dir small-data)
  check "clients write, and a loop reapplies the claims" load_start || return
  data_checks
  check "a lost write is noticed" calibration_noticed writes_kept 'has lost 1 of' \
    "$directory/writes/$(tail -1 "$LOGS/small.writes" | cut -d ' ' -f 2)"
  check "a changed extended attribute is noticed" calibration_attribute "$directory/tree/attributes"
  check "a start with a partial volume is noticed" calibration_partial "$directory"
}
