# shellcheck shell=bash disable=SC2154
# Sets Kubernetes up on the lab's machines by hand: settings and kubeadm's configuration. Sourced after
# ci/lab/lib/setup.sh; `packages` is the directory that ci/lab/images/kubernetes prints.

readonly PODS=10.244 SERVICES=10.96.0.0/16 API=api.$CLUSTER
# The kernel and its control groups are the host's.
readonly IGNORED=${IGNORED:-SystemVerification}
# Fixed secrets: the cluster lives for minutes, and only this host reaches it.
readonly TOKEN=abcdef.0123456789abcdef
CERTIFICATE_KEY=$(od -An -N32 -tx1 /dev/urandom | tr -d ' \n')
CONTROL_PLANES=("$CLUSTER"-{a,b,c}-1) WORKERS=("$CLUSTER"-{a,b}-2)
NODES=("${CONTROL_PLANES[@]}" "${WORKERS[@]}")
# shellcheck disable=SC2034 # scripts that source this file use them
FIRST=${CONTROL_PLANES[0]} SECOND=${CONTROL_PLANES[1]} THIRD=${CONTROL_PLANES[2]}

mesh_address() { mesh_interface "$1" | cut -d ' ' -f 1; }

# pods MACHINE: its network for pods.
pods() {
  local at
  for at in "${!NODES[@]}"; do
    [ "${NODES[at]}" != "$1" ] || echo "$PODS.$((at + 1)).0/24"
  done
}

# The API server by its name: the first machine's, and where that is silent another's.
name_api() {
  local other
  for other in "${CONTROL_PLANES[@]}"; do echo "$(mesh_address "$other") $other $API"; done \
    | on "$1" 'cat >>/etc/hosts'
}

# The machines' image has the programs, and the images in containerd's store.
prepare() {
  on "$1" bash -s -- "$(pods "$1")" "$PODS.0.0/16" "/usr/lib/kubernetes/$(cat "$packages/version")" <<'END'
set -e
subnet=$1 pods=$2 release=$3
mkdir -p /etc/containerd /etc/cni/net.d /opt/cni/bin
ln -s "$release"/bin/* /usr/local/bin/
cp "$release"/cni/* /opt/cni/bin/
pause=$(kubeadm config images list --kubernetes-version "${release##*/}" | grep /pause:)
containerd config default | sed -e 's/SystemdCgroup = false/SystemdCgroup = true/' \
  -e "s|^\( *sandbox\(_image\)\? = \).*|\1'$pause'|" >/etc/containerd/config.toml
cat >/etc/cni/net.d/10-pods.conflist <<JSON
{ "cniVersion": "0.4.0", "name": "pods", "plugins": [
  { "type": "bridge", "bridge": "cni0", "isGateway": true, "hairpinMode": true, "mtu": 1420,
    "ipam": { "type": "host-local", "ranges": [[{ "subnet": "$subnet" }]],
      "routes": [{ "dst": "0.0.0.0/0" }] } },
  { "type": "portmap", "capabilities": { "portMappings": true } } ] }
JSON
cat >/etc/systemd/system/kubelet.service <<'UNIT'
[Unit]
Description=kubelet
After=containerd.service
Wants=containerd.service
StartLimitIntervalSec=0

[Service]
EnvironmentFile=-/var/lib/kubelet/kubeadm-flags.env
ExecStart=/usr/local/bin/kubelet --bootstrap-kubeconfig=/etc/kubernetes/bootstrap-kubelet.conf \
  --kubeconfig=/etc/kubernetes/kubelet.conf --config=/var/lib/kubelet/config.yaml \
  $KUBELET_KUBEADM_ARGS
Restart=always
RestartSec=2

[Install]
WantedBy=multi-user.target
UNIT
sysctl --quiet --write net.ipv4.ip_forward=1 net.bridge.bridge-nf-call-iptables=1
# Pods speak to each other as themselves, to everybody else as their machine.
iptables --table nat --append POSTROUTING --source "$subnet" ! --destination "$pods" \
  --jump MASQUERADE
systemctl daemon-reload
systemctl restart containerd
systemctl --quiet enable kubelet
END
}

# Other machines' pods are behind those machines' ends of the mesh.
route_pods() {
  local other device address key
  read -r _ device < <(mesh_interface "$1")
  for other in "${NODES[@]}"; do
    [ "$other" != "$1" ] || continue
    address=$(mesh_address "$other")
    key=$(on "$1" wg show "$device" allowed-ips | awk -v ip="$address/32" 'index($0, ip) { print $1 }')
    on "$1" "wg set $device peer $key allowed-ips $address/32,$(pods "$other") \
      && ip route replace $(pods "$other") dev $device" || return 1
  done
}

# What init and join say alike of a machine.
registration() {
  cat <<END
nodeRegistration:
  name: $1
  criSocket: unix:///run/containerd/containerd.sock
  kubeletExtraArgs:
    - { name: node-ip, value: $(mesh_address "$1") }
END
}

init_config() {
  cat <<END
apiVersion: kubeadm.k8s.io/v1beta4
kind: InitConfiguration
bootstrapTokens:
  - { token: $TOKEN, ttl: 1h0m0s }
certificateKey: $CERTIFICATE_KEY
localAPIEndpoint:
  advertiseAddress: $(mesh_address "$1")
  bindPort: 6443
$(registration "$1")
---
apiVersion: kubeadm.k8s.io/v1beta4
kind: ClusterConfiguration
clusterName: $CLUSTER
kubernetesVersion: $(cat "$packages/version")
controlPlaneEndpoint: $API:6443
networking:
  serviceSubnet: $SERVICES
apiServer:
  certSANs: [$API, 127.0.0.1]
---
apiVersion: kubelet.config.k8s.io/v1beta1
kind: KubeletConfiguration
cgroupDriver: systemd
failCgroupV1: false
serverTLSBootstrap: ${SERVING_CERTIFICATES:-false}
# Nothing can be pulled again, however full the host's disk is.
imageGCHighThresholdPercent: 100
imageGCLowThresholdPercent: 99
evictionHard:
  memory.available: 100Mi
  nodefs.available: 0%
  nodefs.inodesFree: 0%
  imagefs.available: 0%
---
apiVersion: kubeproxy.config.k8s.io/v1alpha1
kind: KubeProxyConfiguration
mode: iptables
# A node's own connections to a Service need its mesh address as their source.
clusterCIDR: $PODS.0.0/16
# The table of connections is the host's: its size is not to be set.
conntrack:
  maxPerCore: 0
  min: 0
  tcpEstablishedTimeout: 0s
  tcpCloseWaitTimeout: 0s
END
}

join_config() {
  cat <<END
apiVersion: kubeadm.k8s.io/v1beta4
kind: JoinConfiguration
discovery:
  bootstrapToken:
    token: $TOKEN
    apiServerEndpoint: $API:6443
    caCertHashes: ["$2"]
$(registration "$1")
END
  [[ " ${CONTROL_PLANES[*]} " != *" $1 "* ]] || cat <<END
controlPlane:
  certificateKey: $CERTIFICATE_KEY
  localAPIEndpoint:
    advertiseAddress: $(mesh_address "$1")
    bindPort: 6443
END
}

init() {
  init_config "$FIRST" | on "$FIRST" 'umask 077; cat >/run/kubeadm.yaml'
  on "$FIRST" timeout 240 kubeadm init --config /run/kubeadm.yaml --upload-certs \
    --ignore-preflight-errors="$IGNORED"
}

join() {
  local hash
  hash=$(on "$FIRST" cat /etc/kubernetes/pki/ca.crt | openssl x509 -pubkey -noout \
    | openssl pkey -pubin -outform der | sha256sum | cut -d ' ' -f 1)
  join_config "$1" "sha256:$hash" | on "$1" 'umask 077; cat >/run/kubeadm.yaml'
  on "$1" timeout 240 kubeadm join --config /run/kubeadm.yaml --ignore-preflight-errors="$IGNORED"
}
