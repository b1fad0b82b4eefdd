# Removes one of Quorate's HAProxies. Q_OWNER; Q_PROXY: its name.

select_proxy "$Q_PROXY"
[ -e "$proxy_config" ] || [ -e "$proxy_unit" ] || [ -e "$var/$proxy" ] || exit 0
check_owner
lock
remove_proxy
if [ "$proxy" = balancer ]; then
    select_proxy services
    remove_proxy
fi
