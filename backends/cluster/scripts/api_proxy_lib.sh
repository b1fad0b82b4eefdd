# This machine's proxy to the API servers: which of them it uses, and who uses it. Part of other scripts;
# after node_lib.sh.

# ask_proxy WORD...: sends a command to this machine's API proxy.
ask_proxy() {
    echo "$*" | timeout 5 socat -t 5 - "UNIX-CONNECT:$socket"
}

# set_local_server STATE: whether proxies and load balancers use the API server on this machine
# (`ready`) or not (`maint`). While its etcd restarts, that server lets all requests wait: also those
# of the kubelet, which has to start etcd, and of kubeadm, which waits for the kubelet. Does nothing
# if it is the only server.
set_local_server() {
    socket=$run-api-proxy.sock
    own=
    [ -S "$socket" ] && has socat || return 0
    own=$(awk -v at="$(pod_flag kube-apiserver advertise-address):6443" '
        $1 == "backend" { api = $2 == "api" }
        api && $1 == "server" { count++; if ($3 == at) name = $2 }
        END { if (count > 1) print name }' "$etc/api-proxy.cfg")
    [ -n "$own" ] || return 0
    aside=$1
    ask_proxy "set server api/$own state $1" >/dev/null || return 0
    # Load balancers and other nodes read this, and send no new clients that would wait.
    ask_proxy "set server own/$own state $1" >/dev/null || true
    [ "$1" = maint ] || return 0
    # Open connections would keep waiting.
    ask_proxy "shutdown sessions server api/$own" >/dev/null || true
    # By default, the others ask at least once a second.
    sleep 1
}

# Whether the proxy uses it. The status is the 18th field (HAProxy's management guide, 9.1).
local_server_up() {
    [ -z "$own" ] || ask_proxy show stat |
        awk -F , -v own="$own" '$1 == "api" && $2 == own && $18 ~ /^UP/ { up = 1 } END { exit !up }'
}

# Uses the local API server again after its restart, so that the kubelet is never newer than its API
# server.
use_local_server() {
    set_local_server ready
    await 20 local_server_up || fail 1 "this machine's proxy does not use the local API server"
}

# Lets the kubelet use this machine's proxy, so that it needs neither a load balancer nor DNS.
kubelet_through_proxy() {
    grep -qF " server: $Q_LOCAL" "$kube/kubelet.conf" && return 0
    sed "s|^\( *server: \).*|\1$Q_LOCAL|" "$kube/kubelet.conf" >"$kube/.kubelet.conf.new"
    chmod 0600 "$kube/.kubelet.conf.new"
    mv -f "$kube/.kubelet.conf.new" "$kube/kubelet.conf"
    # A kubelet that has just started ignores SIGTERM for five seconds. SIGKILL does no harm to it.
    systemctl kill --signal=KILL kubelet || true
    systemctl restart kubelet
}

# bootstrap_through_proxy COMMAND...: runs a join whose kubelet asks for its certificate through this
# machine's proxy. On a control plane, kubeadm would send it to the local API server, which starts later,
# and the kubelet's retries would take up to 20 s more. kubeadm reloads systemd before it starts the kubelet.
bootstrap_through_proxy() {
    [ "$Q_ROLE" = control-plane ] || { "$@"; return; }
    drop_in=/run/systemd/system/kubelet.service.d/20-quorate-join.conf
    mkdir -p "${drop_in%/*}"
    printf '[Service]\nExecStartPre=-/bin/sed -i "s|server: .*|server: %s|" %s\n' \
        "$Q_LOCAL" "$kube/bootstrap-kubelet.conf" >"$drop_in"
    joined=0
    "$@" || joined=$?
    rm "$drop_in"
    systemctl daemon-reload
    return $joined
}

# edit_configmap NAMESPACE NAME EXPRESSION: changes a ConfigMap with sed. $moved says whether it has changed.
edit_configmap() {
    moved=
    api -n "$1" get configmap "$2" --ignore-not-found -o yaml >"$tmp/before.yaml" || return 1
    sed "$3" "$tmp/before.yaml" >"$tmp/after.yaml"
    cmp -s "$tmp/before.yaml" "$tmp/after.yaml" && return 0
    api replace -f "$tmp/after.yaml" >/dev/null && moved=yes
}

# configmap_through_proxy NAMESPACE NAME: writes the address of the machine's own proxy into the
# kubeconfig of a ConfigMap.
configmap_through_proxy() {
    edit_configmap "$1" "$2" "s|^\( *server: \).*|\1$Q_LOCAL|"
}

# Lets kube-proxy use the machine's proxy. Some clusters have no kube-proxy.
kube_proxy_through_proxy() {
    configmap_through_proxy kube-system kube-proxy
    [ -z "$moved" ] || api -n kube-system rollout restart daemonset kube-proxy >/dev/null
}

# Lets nodes use the machine's proxy from the beginning of a join, which saves a restart of the
# kubelet. The cluster adds a signature to this ConfigMap for each token, so an update can conflict.
joins_through_proxy() {
    await 30 configmap_through_proxy kube-public cluster-info ||
        fail 1 "cannot update the ConfigMap cluster-info, which joins need"
}
