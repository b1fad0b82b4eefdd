# Helpers for a Kubernetes node. Part of other scripts. Q_VERSION: the release, such as `v1.35.2`;
# Q_NODE: the node's name; Q_RUNTIME: the socket of the container runtime; Q_LOCAL: the URL of this
# machine's proxy to the API servers; Q_IGNORE: preflight checks to ignore, with commas; Q_OFFLINE:
# yes if images come with the packages; Q_PLUGIN: `later` if the network plugin is installed into the
# cluster.

kube=/etc/kubernetes
run=/run/quorate
bin=$opt/kubernetes/${Q_VERSION#v}/bin
PATH=$bin:$PATH

mkdir -p "$run"
chmod 0700 "$run"
tmp=$(mktemp -d "$run/work.XXXXXX")
aside=
trap '[ "$aside" != maint ] || set_local_server ready; rm -rf "$tmp"' EXIT

# Checks that the requested release is installed. kubeadm is the first program of a release to be
# linked.
check_tools() {
    for tool in kubeadm kubelet kubectl; do
        has $tool || fail 75 "the machine is not prepared for Kubernetes yet: no $tool"
    done
    # Its version was checked when it was unpacked.
    [ "$(command -v kubeadm)" != "$bin/kubeadm" ] || return 0
    here=$(kubeadm version -o short)
    [ "$here" = "$Q_VERSION" ] ||
        fail 75 "the machine is not prepared for $Q_VERSION yet: kubeadm is $here"
}

# Uses the programs of the running release. Another one may be wanted and not be installed yet.
use_running_release() {
    running=$(sed -n 's|^ *image: .*/kube-apiserver:v||p' $kube/manifests/kube-apiserver.yaml)
    [ ! -x "$kubernetes/$running/bin/kubeadm" ] || PATH=$kubernetes/$running/bin:$PATH
    has kubeadm || fail 65 "this machine has no kubeadm"
}

# Selects the kubelet of the release for its next start.
switch_kubelet() {
    [ -x "$bin/kubelet" ] || return 0
    link=/usr/local/bin/kubelet
    [ "$(readlink -f $link)" != "$(readlink -f "$bin/kubelet")" ] || return 0
    ln -sfn "$bin/kubelet" $link.new
    mv -fT $link.new $link
    systemctl daemon-reload
}

# api ARGUMENTS...: kubectl as administrator, with the API server at $at, by default the one on this
# machine.
at=https://127.0.0.1:6443
api() {
    kubectl --kubeconfig "$kube/admin.conf" --server "$at" \
        --request-timeout 20s "$@"
}

api_answers() {
    [ -s "$kube/admin.conf" ] && [ "$(api get --raw /readyz 2>/dev/null)" = ok ]
}

api_silent() {
    ! api_answers
}

# await SECONDS COMMAND...: until it succeeds.
await() {
    end=$(($(date +%s) + $1))
    shift
    until "$@"; do
        [ "$(date +%s)" -lt "$end" ] || return 1
        sleep 0.5
    done
}

# first_lines N: the first N different lines, up to 300 characters each, as one line for a message.
first_lines() {
    cut -c 1-300 | awk '!seen[$0]++' | head -n "$1" | paste -sd ' ' -
}

# Lets the kubeconfigs of this node trust the same authorities as its other parts. kubeadm puts only the
# first one into those that it renews.
trust_in_kubeconfigs() {
    trusted=$(base64 <"$kube/pki/ca.crt" | tr -d '\n')
    for name in admin super-admin controller-manager scheduler kubelet; do
        [ -s "$kube/$name.conf" ] || continue
        sed "s|^\( *certificate-authority-data: \).*|\1$trusted|" "$kube/$name.conf" >"$tmp/$name.conf"
        cmp -s "$tmp/$name.conf" "$kube/$name.conf" || write_file "$kube/$name.conf" <"$tmp/$name.conf"
    done
}

# Makes the folder of static pods, which kubeadm does not create on workers. Without it the kubelet logs
# an error every second.
static_pod_folder() {
    mkdir -p "$kube/manifests"
}

# node_field JSONPATH: reads this node from the API with the kubelet's credentials.
node_field() {
    kubectl --kubeconfig "$kube/kubelet.conf" --request-timeout 10s get node "$Q_NODE" \
        -o "jsonpath=$1" 2>"$tmp/node"
}

node_ready() {
    said=$(node_field '{range .status.conditions[?(@.type=="Ready")]}{.status} {.message}{end}') ||
        { said=$(first_lines 1 <"$tmp/node") && return 1; }
    case $said in
    "True "*) return 0 ;;
    *[Nn]etwork" "[Pp]lugin* | *NetworkPluginNotReady* | *NetworkReady=false*)
        # The network plugin will be installed when this node exists.
        [ "$Q_PLUGIN" = later ] ;;
    *) return 1 ;;
    esac
}

# await_ready SECONDS: waits with `kubectl wait`, because polling would use half a processor.
await_ready() {
    end=$(($(date +%s) + $1))
    until node_ready; do
        [ "$(date +%s)" -lt "$end" ] ||
            fail 1 "the node is not Ready after $1 s: ${said:-it reports no reason}"
        kubectl --kubeconfig "$kube/kubelet.conf" wait --for condition=Ready --timeout 3s \
            "node/$Q_NODE" >/dev/null 2>&1 || sleep 0.5
    done
}

# Whether the running kubelet has the requested release.
has_release() {
    [ "$(node_field '{.status.nodeInfo.kubeletVersion}')" = "$Q_VERSION" ]
}

upgrade_kubelet() {
    switch_kubelet
    # This flag has no effect since 1.27, and kubelet 1.35 does not start with it. kubeadm 1.35
    # removes it, but a worker may have skipped that release.
    case $Q_VERSION in
    v1.[12][0-9].* | v1.3[0-4].*) ;;
    *) sed -i 's/ *--pod-infra-container-image=[^ "]*//' /var/lib/kubelet/kubeadm-flags.env ;;
    esac
    ! has_release || return 0
    systemctl restart kubelet
    await 120 has_release ||
        fail 1 "after its restart the kubelet still has release $(node_field '{.status.nodeInfo.kubeletVersion}')"
}

# await_restart SECONDS: waits until the local API server has restarted.
await_restart() {
    await 20 api_silent || true
    await "$1" api_answers ||
        fail 1 "the API server does not answer within $1 s after its restart: see its containers' logs"
}
