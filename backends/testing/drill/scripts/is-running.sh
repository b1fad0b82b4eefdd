# Fails while a process does not run. Argument: Q_PROCESS.
[ -n "$pids" ] || fail 75 "no $Q_PROCESS runs on this machine"
