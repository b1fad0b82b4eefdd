# Sets how a machine reaches package sources and registries. Part of other scripts. Q_HTTP_PROXY: the
# proxy; Q_NO_PROXY: what is reached without it, with commas; Q_RESOLVERS: name servers, with spaces. Each
# may be empty or unset, which restores the machine's own settings.

containerd_proxy=/etc/systemd/system/containerd.service.d/quorate-proxy.conf
resolved_more=/etc/systemd/resolved.conf.d/quorate.conf
network_manager_more=/etc/NetworkManager/conf.d/quorate.conf

# set_file FILE TEXT: writes the file, or removes it if the text is empty. Sets `changed` if that changes it.
set_file() {
    if [ -n "$2" ]; then
        (umask 022 && mkdir -p "${1%/*}")
        write_if_changed "$1" <<END
$2
END
    elif [ -e "$1" ]; then
        rm "$1"
        changed=yes
    fi
}

# Only Quorate's own downloads and containerd get the proxy. kubeadm would hand it on to the API server,
# whose requests to kubelets and webhooks have to stay in the mesh.
set_proxy() {
    variables=
    service=
    if [ -n "${Q_HTTP_PROXY:-}" ]; then
        variables=$(printf '%s\n' "http_proxy=$Q_HTTP_PROXY" "https_proxy=$Q_HTTP_PROXY" \
            "no_proxy=localhost,127.0.0.1${Q_NO_PROXY:+,$Q_NO_PROXY}")
        service=$(echo '[Service]' && echo "$variables" | sed 's/^/Environment=/')
    fi
    set_file "$var/http-proxy" "$variables"
    changed=
    set_file "$containerd_proxy" "$service"
    # Pods keep running. The mark lets the next run do it after an interruption.
    [ -z "$changed" ] || : >"$var/http-proxy.changed"
    if [ -e "$var/http-proxy.changed" ] && systemd; then
        systemctl daemon-reload
        ! has containerd || systemctl try-restart containerd.service
    fi
    rm -f "$var/http-proxy.changed"
}

set_resolvers() {
    servers=${Q_RESOLVERS:-}
    changed=
    if systemd && systemctl -q is-active systemd-resolved.service; then
        set_file "$resolved_more" "${servers:+$(printf '[Resolve]\nDNS=%s' "$servers")}"
        [ -z "$changed$servers" ] || systemctl restart systemd-resolved.service
    elif systemd && systemctl -q is-active NetworkManager.service; then
        servers=$(echo "$servers" | tr ' ' ,)
        set_file "$network_manager_more" "${servers:+$(printf '[global-dns-domain-*]\nservers=%s' "$servers")}"
        [ -z "$changed$servers" ] || systemctl reload NetworkManager.service
    elif [ -n "$servers" ]; then
        note "this machine has neither systemd-resolved nor NetworkManager, so \`egress.resolvers\` has no" \
            "effect: write the servers into its /etc/resolv.conf"
    fi
}
