//! Resources: the parts of a cluster, each with a stable id and a desired spec.
//!
//! This module does not know how a resource is created.

mod access;
mod addon;
mod creation;
mod id;
mod kind;
mod rules;
mod settings;
mod spec;
mod steering;

pub use access::{ClusterPorts, HostFirewall, MachineAccess, OpenPort, RolePorts};
pub use addon::AddonSpec;
pub use creation::CreationOptions;
pub use id::{CaRotationStep, ResourceId};
pub use kind::Kind;
pub use rules::{ANYWHERE, FirewallRules, is_inside};
pub use settings::NodeSettings;
pub use spec::ResourceSpec;
pub use steering::{LocalBackends, Steering};

use ipnet::Ipv4Net;
use quorate_manifest::manifest::{BackendCheck, OldCluster, Protocol, Taint};
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;
use std::net::Ipv4Addr;

/// A desired resource.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
pub struct Resource {
    /// The resource's stable id.
    pub id: ResourceId,
    /// Its provider's name in the manifest; empty for parts of the whole cluster.
    pub provider: String,
    /// Its desired state.
    pub spec: ResourceSpec,
}

/// A provider at which volumes can keep all their replicas. Such volumes are fast, but are lost with the provider.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct LocalVolumes {
    /// The provider's name.
    pub provider: String,
    /// The number of replicas of such a volume, limited by the number of nodes at the provider.
    #[serde(rename = "copies")]
    pub replicas: u32,
    /// The name of Longhorn's StorageClass, if the manifest sets one.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub class: Option<String>,
}

/// One forwarded port of a load balancer.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct ForwardedPort {
    /// The names of the load balancer and its listener, such as `web/https`.
    #[serde(rename = "role")]
    pub listener: String,
    /// Whether the backends are API servers rather than workers.
    pub api: bool,
    /// The port for clients.
    pub port: u16,
    /// The port of the backends.
    pub target_port: u16,
    /// The machines to which traffic is forwarded.
    pub backends: Vec<ProxyBackend>,
    /// The health check of the backends.
    pub check: BackendCheck,
    /// Whether backends get the client's address through the PROXY protocol.
    #[serde(default)]
    pub proxy_protocol: bool,
    /// Whether a client always gets the same backend.
    #[serde(default)]
    pub sticky: bool,
    /// TCP or UDP.
    #[serde(default, skip_serializing_if = "Protocol::is_tcp")]
    pub protocol: Protocol,
    /// Whether the port is open only while a LoadBalancer Service claims it, and forwards to that Service's node port.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub service: bool,
    /// The backends that get traffic only while no other backend is healthy.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub avoided: Vec<Ipv4Addr>,
    /// During a migration, the cluster that gets the connections that have not been shifted to the backends yet.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub old_cluster: Option<OldCluster>,
    /// How the load balancer chooses among the healthy backends.
    #[serde(default, skip_serializing_if = "Steering::is_default")]
    pub steering: Steering,
}

impl ForwardedPort {
    /// Returns the preference for local backends. Sticky sessions have none, because a client must get the same
    /// backend at every load balancer.
    #[must_use]
    pub fn local_backends(&self) -> Option<&LocalBackends> {
        self.steering.local.as_ref().filter(|_| !self.sticky)
    }

    /// Whether this port worsens the [rank](crate::dns_checks) of the load balancer when it has no healthy backend.
    #[must_use]
    pub fn counts_for_rank(&self) -> bool {
        self.steering.publishes_rank
            && !self.api
            && !self.needs_agent()
            && self.old_cluster.is_none()
    }

    /// Whether the load balancer's failover agent configures this port.
    #[must_use]
    pub fn needs_agent(&self) -> bool {
        self.service || !self.protocol.is_tcp()
    }
}

/// A load balancer with ports for Services.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct ServiceBalancer {
    /// Its name in the manifest.
    pub name: String,
    /// The ports that Services may claim.
    pub ports: Vec<(u16, Protocol)>,
    /// The ports that are reserved for one Service, each with that Service's `namespace/name`.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub reserved: Vec<((u16, Protocol), String)>,
    /// The mesh addresses of the machines to which clients should connect.
    pub machines: Vec<Ipv4Addr>,
}

/// The settings of an agent that sets topology hints.
#[derive(Debug, Clone, PartialEq, Eq, Default, Serialize, Deserialize)]
#[serde(default)]
pub struct HintDuty {
    /// The largest expected share of calls from each provider, in parts per million.
    pub caller_shares: BTreeMap<String, u32>,
    /// All agents with this duty. The last one that stops removes the hints.
    pub agents: Vec<Ipv4Addr>,
}

/// The duties that only some failover agents have. All addresses are mesh addresses.
#[derive(Debug, Clone, PartialEq, Eq, Default, Serialize, Deserialize)]
#[serde(default)]
pub struct AgentDuties {
    /// If set, a witness evicts stateless pods from lost nodes before their toleration ends. This applies only to pods
    /// whose `tolerationSeconds` has this value, which is the cluster's default.
    pub evicts: Option<u64>,
    /// The machines at providers that the manifest avoids. A witness removes their pods from the endpoints of Services,
    /// although the machines respond.
    pub avoided: Vec<Ipv4Addr>,
    /// On a control plane node: the load balancers whose ports the agent assigns to Services.
    pub balancers: Vec<ServiceBalancer>,
    /// On a load balancer: the control plane nodes that the agent queries for the assignment of ports to Services.
    pub controllers: Vec<Ipv4Addr>,
    /// Whether the node marks the packets with which agents probe its pods, so that NetworkPolicies do not block them.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub marks_probes: bool,
    /// On a control plane node: the settings with which the agent sets topology hints on EndpointSlices.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub hints: Option<HintDuty>,
    /// The machines of each provider.
    #[serde(skip_serializing_if = "BTreeMap::is_empty")]
    pub providers: BTreeMap<String, Vec<Ipv4Addr>>,
    /// Whether the agents move traffic away from degraded nodes, providers and paths.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub avoids_degraded: bool,
    /// How long clients may still connect to the load balancers of an avoided provider.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub drain_seconds: Option<u64>,
    /// Whether a machine behind a NAT switches back to its configured relay node when that node works again.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub returns_to_relay_nodes: bool,
}

impl AgentDuties {
    /// Whether the agent has none of these duties.
    #[must_use]
    pub fn is_empty(&self) -> bool {
        *self == Self::default()
    }
}

/// A machine that receives forwarded traffic through the mesh.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct ProxyBackend {
    /// The machine.
    pub machine: ResourceId,
    /// Its mesh address.
    pub address: Ipv4Addr,
}

/// Labels, annotations and taints of a node.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct NodeMetadata {
    /// Labels, in order of key.
    pub labels: Vec<(String, String)>,
    /// Annotations, in order of key.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub annotations: Vec<(String, String)>,
    /// Taints, in the manifest's order.
    pub taints: Vec<Taint>,
}

/// The pods' network on one node: a bridge that other nodes reach through the mesh.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct PodBridge {
    /// Addresses of the pods on this node.
    pub subnet: Ipv4Net,
    /// Addresses of all pods.
    pub all: Ipv4Net,
    /// The MTU, in bytes.
    pub mtu: u16,
}
