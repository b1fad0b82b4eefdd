# Removes the failover agent. Q_OWNER.

check_owner
lock
remove_failover
