# shellcheck shell=bash disable=SC2034,SC2154
# The steps that run under load. Sourced by ci/lab/lanes/migration.

# Moments of a switchover, as kill-hook reads them. The directions alternate, so an even number ends where it began.
KILL_MOMENTS=(before-position instead-of-stop-writes before-stop-writes 'after-stop-writes before-position'
  instead-of-promote before-promote after-promote before-follow)

# status_is EXPRESSION: the Python expression is true for `status`, the output of `quorate traffic status`.
status_is() {
  as_reader 'quorate traffic status shop.yaml --json >status.json || [ $? = 2 ]' && cat "$READER/status.json" \
    && /usr/bin/python3 -c "import json, sys; status = json.load(sys.stdin); sys.exit(not ($1))" <"$READER/status.json"
}

is_healthy() { status_is "status['listeners'] and all(listener['$1']['healthy'] for listener in status['listeners'])"; }

# continues_after TIME: each kind of client has succeeded a second after that time.
continues_after() {
  awk -v time="$1" '$2 > time + 1 && $4 != "failed" && !seen[$1]++ { kinds++ } END { exit kinds < 4 }' "$load_log"
}

# under_load COMMAND...: sets $load_log. The clients have a high priority, because real ones do not share the servers' CPUs.
under_load() {
  local addresses start end code=1
  load_log=$READER/load/$(now_ms).log
  mapfile -t addresses < <(awk '$2 == "shop.example.com" { print $1 }' "$LAB/hosts")
  nice -n -5 /usr/bin/python3 "$SHOP/shoppers.py" "$OLD_NODE" 80 "${addresses[@]}" >>"$load_log" 9>&- &
  BACKGROUND+=($!)
  if within 30 continues_after "$EPOCHREALTIME"; then
    start=$EPOCHREALTIME
    "$@"
    code=$? end=$EPOCHREALTIME
    echo "command $start $end - $*" >>"$load_log"
    within 15 continues_after "$end" || { tail "$load_log"; code=1; }
  else
    echo "The shop does not serve all clients before the step:"
    grep failed "$load_log" | tail
  fi
  kill "${BACKGROUND[-1]}"
  wait "${BACKGROUND[-1]}" || code=1
  unset 'BACKGROUND[-1]'
  return "$code"
}

audit() { echo "$load_log"; note=$(/usr/bin/python3 "$SHOP/audit.py" "$load_log" "$@"); }

# measure NAME EXPECTED COMMAND...: EXPECTED has the arguments of audit.py. Fails only if the command does.
measure() {
  check "$1" under_load "${@:3}" || return
  # shellcheck disable=SC2086 # a list of words
  check "$1, measured" audit $2 || true
}

step_replicate() {
  measure "the new cluster copies the database" 'old old' deploy new && check "the new side is healthy" within 60 is_healthy new
}

step_there() { measure "data and traffic move to the new cluster" 'new new --shifted' guide 'shift shop.yaml 100'; }

traffic_back() { measure "the traffic goes back" 'old new --shifted' guide 'shift shop.yaml 0'; }

data_back() { measure "the data goes back" 'old old' guide 'switchover shop.yaml'; }

step_back() { traffic_back && data_back; }

on_primary() { psql -Xqw "host=$OLD_DATABASE,$NEW_DATABASE target_session_attrs=primary connect_timeout=10" --command "$1"; }

# The new side becomes unhealthy after its first request. It recovers before the end, so that only the share can keep later
# requests away from it.
fail_during_shift() {
  local shifting start='' code=0
  guide 'shift shop.yaml 100' &
  shifting=$!
  until grep --quiet '^read [0-9. ]* new ' "$load_log" || ! kill -0 "$shifting" 2>/dev/null; do sleep 0.2; done
  kill -0 "$shifting" && on_primary "INSERT INTO unhealthy VALUES ('shop-%')" && start=$EPOCHREALTIME
  wait "$shifting" || code=$?
  [ -n "$start" ] || return
  note="the shift ended with exit code $code, $(since "$start") s after the fault"
  on_primary 'DELETE FROM unhealthy' && [ "$code" = 1 ] && within 60 is_healthy new && status_is "status['share'] == 0"
}

step_rollback() { measure "failed health checks take the traffic back" 'old new --rolled-back' fail_during_shift && data_back; }

# was_killed TIMES
was_killed() {
  [ "$(grep --count 'lab: quorate was killed' "$READER/output")" = "$1" ] || { echo "quorate was not killed $1 times."; return 1; }
}

# killed_switchover MOMENT SIDE
killed_switchover() {
  local commands
  commands=$(block 'switchover shop.yaml') && echo "$1" >"$READER/kill-at" \
    && as_reader "${commands/--to old/--to $2}" && was_killed 1
}

killed_shift() {
  local shifting share
  : >"$READER/output"
  guide 'shift shop.yaml 100' &
  shifting=$!
  for share in 10 50 100; do
    within 60 grep --quiet "sending $share% of new connections" "$READER/output" \
      && kill -0 "$shifting" && kill -KILL "$(<"$READER/quorate.pid")" || break
  done
  wait "$shifting" && was_killed 3
}

# The pod of the former primary is replaced while the probe tries to write to it.
replace_old_pod() {
  as_reader 'kubectl --kubeconfig old.kubeconfig delete pod postgres-0' \
    && within 120 as_reader 'QUORATE_SIDE=old migration/postgres follow'
}

step_kills() {
  local moment sides=(old new) turn=0
  for moment in "${KILL_MOMENTS[@]}"; do
    measure "a switchover to ${sides[turn]} is killed $moment" "new ${sides[turn]}" killed_switchover "$moment" "${sides[turn]}" || return
    turn=$((1 - turn))
  done
  measure "the old database stays read-only in a new pod" 'new new' replace_old_pod \
    && check "the old side is healthy" within 60 is_healthy old \
    && traffic_back && measure "a shift is killed at each share" 'new new --shifted' killed_shift
}

# The lab keeps the database's port open, because the audit reads the orders through it.
step_finish() { measure "the old cluster is removed" 'new new --one-database' guide 'sed -i.bak'; }

# Returns to the state after `replicate`.
step_reset() {
  check "the old cluster has the traffic" guide 'shift shop.yaml 0' && check "it has the data" guide 'switchover shop.yaml' \
    && check "no node is marked as unhealthy" on_primary 'DELETE FROM unhealthy'
}
