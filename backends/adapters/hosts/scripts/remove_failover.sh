# Removes the failover agent. Q_OWNER.

check_owner
lock
remove_failover
select_proxy services
remove_proxy
