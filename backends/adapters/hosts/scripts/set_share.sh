# Sets the new cluster's traffic share without a reload, and prints the share that is in effect. Q_OWNER;
# Q_SHARE: epoch, step and percentage; Q_OVERRIDE: not empty for the way back, which also replaces a share of a
# later epoch, and leaves the new cluster in service if it is.

require_old_cluster
lock_share
# shellcheck disable=SC2086 # three numbers
set -- $Q_SHARE
if [ -n "$Q_OVERRIDE" ]; then
    set -- $(($1 > epoch ? $1 : epoch + 1)) $((step > 0)) 0
    # Quorate has recorded the way back, so it does not have to wait for this machine's disk.
    ask_haproxy "set map $share_map percent 0" >/dev/null || true
fi
store_share "$@"
activate_share
print_share
