# Checks of a machine that exists only to test an account. After updates.sh. Q_DO: the check; Q_WHAT: what it
# is about.

case $Q_DO in
address)
    ip -4 -o address | grep -qF " $Q_WHAT/" || fail 65 "no interface has $Q_WHAT, which its provider gives it"
    ;;
resolver)
    getent ahosts "$Q_WHAT" >/dev/null ||
        fail 65 "it cannot resolve $Q_WHAT: if its network provides no name servers, set \`egress.resolvers\`"
    ;;
registry)
    image=$(containerd config dump | sed -n -E "s/^ *sandbox(_image)? = [\"']([^\"']+)[\"']/\2/p" | head -n 1)
    proxied ctr --namespace k8s.io images pull "$image" >/dev/null || fail 65 "it cannot pull $image"
    ;;
boot) this_boot ;;
reboot)
    # After the answer to this call.
    (
        sleep 1
        systemctl reboot || reboot
    ) </dev/null >/dev/null 2>&1 &
    ;;
*) fail 65 "unknown check of a machine: $Q_DO" ;;
esac
