# Sets the new cluster's traffic share without a reload, and prints the share that is in effect. Q_OWNER;
# Q_SHARE: epoch, step and percentage; Q_OVERRIDE: not empty if it also replaces a share of a later epoch.

require_old_cluster
lock_share
# shellcheck disable=SC2086 # three numbers
set -- $Q_SHARE
[ -z "$Q_OVERRIDE" ] || [ "$1" -gt "$epoch" ] || set -- $((epoch + 1)) "$2" "$3"
store_share "$@"
activate_share
print_share
