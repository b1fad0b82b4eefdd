# Prints the settings of the failover agent, or nothing if the machine has none. Q_OWNER.

check_prepared
[ ! -e "$var/failover.json" ] || cat "$var/failover.json"
