//! The ports on which a cluster's own components listen. Only the cluster's machines need them, and they connect
//! through the mesh.
//!
//! On existing hosts only these ports are closed, unless the manifest has a `firewall` section.

use super::API_PORT;
use crate::resource::ClusterPorts;
use quorate_manifest::manifest::Protocol::{Tcp, Udp};
use quorate_manifest::manifest::{CniName, Kubernetes, LbKind, Manifest, NodePool, Protocol, Role};
use quorate_manifest::units::PortRange;

/// The name of a component, its protocol, and its first and last port.
type PortRow = (&'static str, Protocol, u16, u16);

const API_SERVER: PortRow = ("API server", Tcp, API_PORT, API_PORT);

const CONTROL_PLANE: [PortRow; 3] = [
    ("etcd", Tcp, 2_379, 2_380),
    ("controller manager", Tcp, 10_257, 10_257),
    ("scheduler", Tcp, 10_259, 10_259),
];

const EVERY_NODE: [PortRow; 2] = [
    ("kubelet", Tcp, 10_250, 10_250),
    ("kube-proxy", Tcp, 10_256, 10_256),
];

const CILIUM: [PortRow; 3] = [
    ("VXLAN", Udp, 8_472, 8_472),
    ("Cilium's health", Tcp, 4_240, 4_240),
    ("Hubble", Tcp, 4_244, 4_244),
];

const CALICO: [PortRow; 1] = [("VXLAN", Udp, 4_789, 4_789)];

const FLANNEL: [PortRow; 1] = [("VXLAN", Udp, 8_472, 8_472)];

/// Kubernetes' default node port range, and the API server argument that overrides it.
const NODE_PORTS: PortRange = PortRange {
    first: 30_000,
    last: 32_767,
};
const NODE_PORTS_ARGUMENT: &str = "service-node-port-range";

/// Returns the cluster's ports that the packet filter closes on a pool's machines.
pub(super) fn cluster_ports(manifest: &Manifest, pool: &NodePool) -> Vec<ClusterPorts> {
    let Some(kubernetes) = &manifest.spec.kubernetes else {
        return Vec::new();
    };
    let is_control_plane = pool.roles.contains(&Role::ControlPlane);
    let closes_api = is_control_plane && has_api_balancer(manifest);
    let mut ports: Vec<_> = closes_api
        .then(|| from_row(API_SERVER))
        .into_iter()
        .collect();
    ports.extend(component_ports(kubernetes, pool));
    if is_control_plane || pool.roles.contains(&Role::Worker) {
        let PortRange { first, last } = node_ports(kubernetes);
        ports.extend([Tcp, Udp].map(|protocol| from_row(("node ports", protocol, first, last))));
    }
    ports
}

/// Returns the ports on which Kubernetes and its network plugin listen on a pool's machines, except the API port.
#[must_use]
pub fn component_ports(kubernetes: &Kubernetes, pool: &NodePool) -> Vec<ClusterPorts> {
    let control_plane = pool.roles.contains(&Role::ControlPlane);
    let mut rows: Vec<PortRow> = Vec::new();
    if control_plane {
        rows.extend(CONTROL_PLANE);
    }
    if control_plane || pool.roles.contains(&Role::Worker) {
        rows.extend(EVERY_NODE);
        rows.extend(match kubernetes.cni.name {
            CniName::Cilium => &CILIUM[..],
            CniName::Calico => &CALICO,
            CniName::Flannel => &FLANNEL,
            CniName::Bridge => &[],
        });
    }
    rows.into_iter().map(from_row).collect()
}

fn from_row((component, protocol, first, last): PortRow) -> ClusterPorts {
    ClusterPorts {
        component: component.to_owned(),
        protocol,
        ports: PortRange { first, last },
    }
}

/// The range of node ports.
#[must_use]
pub fn node_ports(kubernetes: &Kubernetes) -> PortRange {
    let arguments = kubernetes.api_server.extra_args.pairs();
    let mut arguments = arguments.into_iter();
    let found = arguments.find(|(name, _)| *name == NODE_PORTS_ARGUMENT);
    found
        .and_then(|(_, range)| range.parse().ok())
        .unwrap_or(NODE_PORTS)
}

/// Whether clients reach the API servers through a load balancer.
pub(super) fn has_api_balancer(manifest: &Manifest) -> bool {
    let balancers = manifest.spec.load_balancers.iter();
    let mut listeners = balancers.flat_map(|balancer| &balancer.listeners);
    listeners.any(|it| it.kind == LbKind::Api)
}
