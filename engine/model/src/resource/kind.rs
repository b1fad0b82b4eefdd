//! The kinds of resources.

use serde::{Deserialize, Serialize};
use std::fmt;

/// The kinds of resources.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Kind {
    /// A provider's private network in one region.
    Network,
    /// The provider's packet filter in front of its machines.
    Firewall,
    /// A virtual machine, or an existing host.
    Machine,
    /// A prepared operating system: container runtime, packages, kernel settings.
    Host,
    /// A machine as a peer of the mesh: its WireGuard interface, key and address. Also covers access from outside the
    /// mesh: the machine's packet filter, and the keys that may log in.
    Peer,
    /// A machine's tunnels to the other peers.
    Links,
    /// A member of etcd.
    EtcdMember,
    /// API server, controller manager and scheduler.
    ControlPlane,
    /// A kubelet that runs workloads.
    Worker,
    /// The process of a load balancer on one node.
    #[serde(rename = "balancer")]
    LoadBalancer,
    /// A node's own proxy to all API servers.
    ApiProxy,
    /// The addresses of one DNS name.
    RecordSet,
    /// The replicated storage.
    StoragePool,
    /// CoreDNS, which resolves names inside the cluster. kubeadm installs it, so it has no spec.
    ClusterDns,
    /// The replicated storage's record of a machine. The storage system discovers machines itself, so this has no spec.
    /// An update stops an evacuation, and a deletion removes the record.
    StorageNode,
    /// The process on a machine that moves traffic away from lost nodes and broken paths.
    FailoverAgent,
    /// A Quorate process on a machine, which reconciles the cluster while no other command holds the state.
    Standby,
    /// Kubernetes objects or a Helm release that Quorate applies and never deletes.
    Addon,
}

impl Kind {
    /// Whether a provider's API creates and deletes resources of this kind.
    #[must_use]
    pub fn at_provider(self) -> bool {
        matches!(
            self,
            Self::Network | Self::Firewall | Self::Machine | Self::RecordSet
        )
    }

    /// Returns the last segment of the id, if resources of this kind are on a machine.
    #[must_use]
    pub fn on_machine(self) -> Option<&'static str> {
        match self {
            Self::Host => Some("host"),
            Self::Peer => Some("peer"),
            Self::Links => Some("links"),
            Self::EtcdMember => Some("etcd"),
            Self::ControlPlane => Some("control-plane"),
            Self::Worker => Some("worker"),
            Self::LoadBalancer => Some("balancer"),
            Self::ApiProxy => Some("api-proxy"),
            Self::FailoverAgent => Some("failover"),
            Self::Standby => Some("standby"),
            Self::Network
            | Self::Firewall
            | Self::Machine
            | Self::RecordSet
            | Self::Addon
            | Self::StoragePool
            | Self::ClusterDns
            | Self::StorageNode => None,
        }
    }
}

impl fmt::Display for Kind {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.pad(match self {
            Self::Network => "network",
            Self::Firewall => "firewall",
            Self::Machine => "machine",
            Self::Host => "host",
            Self::Peer => "mesh peer",
            Self::Links => "mesh links",
            Self::EtcdMember => "etcd member",
            Self::ControlPlane => "control plane",
            Self::Worker => "worker",
            Self::LoadBalancer => "load balancer",
            Self::ApiProxy => "API proxy",
            Self::RecordSet => "record set",
            Self::StoragePool => "storage pool",
            Self::ClusterDns => "cluster DNS",
            Self::StorageNode => "storage node",
            Self::FailoverAgent => "failover agent",
            Self::Standby => "standby",
            Self::Addon => "add-on",
        })
    }
}
