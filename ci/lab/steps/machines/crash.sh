# shellcheck shell=bash disable=SC2034,SC2154
# Part of ci/lab/lanes/machines: kills Quorate at random instants while it works on three machines. Sourced.
#
# In turn, an apply from nothing is killed and applied again, a destroy is killed and applied again, and a destroy is killed and
# destroyed again. The instant of SIGKILL is drawn evenly over the time that an undisturbed command takes. Each time, one more run must
# end in the same state as an undisturbed one: libvirt has nothing twice, and nothing is left over.
# $KILLS is 100 by default. $SEED fixes the instants; what Quorate is doing then differs.

kills=${KILLS:-100} late=0 lasted=0

# Everything that exists, without the processes and the cluster's ID, which differ each time.
inventory() { leftovers | sed "/^process/d; s/$CLUSTER-[0-9a-f]\{16\}/$CLUSTER-*/" | sort; }

# measure COMMAND...: runs it undisturbed, and puts its duration in $lasted.
measure() {
  local from=$EPOCHREALTIME
  "$@" || return 1
  lasted=$(since "$from")
}

# kill_during SECONDS COMMAND: runs quorate and kills it at a random instant within SECONDS. Sometimes
# it has ended by then.
kill_during() {
  local pid code=0 delay
  delay=$(awk -v share="$RANDOM" -v all="$1" 'BEGIN { printf "%.3f", all * share / 32768 }')
  "$QUORATE" "$2" "$LAB/machines.yaml" --state "$STATE" --yes >/dev/null 2>&1 &
  pid=$!
  sleep "$delay"
  kill -KILL "$pid" 2>/dev/null
  wait "$pid" 2>/dev/null || code=$?
  # 128 + SIGKILL
  [ "$code" = 137 ] || late=$((late + 1))
  note="after $delay s, $(inventory | wc -l) things there"
}

complete() { diff "$LAB/whole" <(inventory) && only_machines {a,b,c}-1 && nothing_to_do; }

apply_killed() { kill_during "$create_s" apply; apply && complete; }
destroy_killed_then_applied() { kill_during "$destroy_s" destroy; apply && complete; }
destroy_killed() { kill_during "$destroy_s" destroy; destroy && nothing_left; }

step_crash() {
  local earlier_failures=$failures
  RANDOM=${SEED:-1}
  write_manifest COUNT_A=1 COUNT_B=1 COUNT_C=1
  check "an apply, undisturbed" measure apply || return
  create_s=$lasted
  check "libvirt has these three machines" only_machines {a,b,c}-1
  inventory >"$LAB/whole"
  check "a destroy, undisturbed" measure destroy || return
  destroy_s=$lasted

  for ((kill = 1; kill <= kills && failures == earlier_failures; kill++)); do
    case $((kill % 3)) in
      1) turn=apply_killed ;;
      2) turn=destroy_killed_then_applied ;;
      0) turn=destroy_killed ;;
    esac
    check "kill $kill: ${turn//_/ }" "$turn"
  done

  kills=$((kill - 1))
  check "destroyed" destroy
  check "nothing of the cluster is left" nothing_left
  echo "$late of $kills kills came after the end of the command"
  record_figures "$((kills - late)) of $kills kills interrupted a command."
  check "most came before" [ $((late * 2)) -lt "$kills" ]
}
