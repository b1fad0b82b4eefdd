# Removes the standby with its credentials. Q_OWNER.

check_owner
lock
remove_standby
