//! The desired state of each kind of resource, and its fingerprint.

use super::{
    AddonSpec, AgentDuties, CreationOptions, ForwardedPort, Kind, LocalVolumes, MachineAccess,
    NodeMetadata, NodeSettings, OpenPort, PodBridge, ProxyBackend, ResourceId, RolePorts,
};
use crate::random::{hash_name, mix};
use ipnet::Ipv4Net;
use quorate_manifest::manifest::{DnsCheck, Domain, Egress, Role, StorageEngine};
use quorate_manifest::units::PortRange;
use serde::{Deserialize, Serialize};
use std::borrow::Cow;
use std::collections::BTreeMap;
use std::net::Ipv4Addr;

/// The desired state of a resource.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
#[serde(tag = "kind", rename_all = "kebab-case")]
pub enum ResourceSpec {
    /// See [`Kind::Network`].
    Network {
        /// The provider's region.
        region: String,
        /// Its address range.
        cidr: Ipv4Net,
    },
    /// See [`Kind::Firewall`].
    Firewall {
        /// The provider's region.
        region: String,
        /// UDP port of the mesh, open to the other nodes.
        mesh_port: u16,
        /// TCP and UDP ports open to the internet on all machines.
        public_ports: Vec<PortRange>,
        /// SSH access, on all machines.
        #[serde(
            default = "OpenPort::ssh",
            skip_serializing_if = "OpenPort::is_plain_ssh"
        )]
        ssh: OpenPort,
        /// The ports that are open only on machines with a given role, sorted by role.
        #[serde(default, skip_serializing_if = "Vec::is_empty")]
        roles: Vec<RolePorts>,
    },
    /// See [`Kind::Machine`].
    Machine {
        /// The provider's region.
        region: String,
        /// The provider's zone.
        zone: String,
        /// The provider's machine type; empty for existing hosts.
        machine_type: String,
        /// The provider's image; empty for existing hosts.
        image: String,
        /// Whether the provider may reclaim it at any time.
        spot: bool,
        /// The size of its boot disk in GiB, if the manifest sets one.
        #[serde(default, skip_serializing_if = "Option::is_none")]
        system_disk_gib: Option<u64>,
        /// Its roles.
        roles: Vec<Role>,
        /// The address of an existing host, which is never created or deleted.
        existing: Option<String>,
        /// The options that apply only when it is created.
        #[serde(default, skip_serializing_if = "CreationOptions::is_empty")]
        creation: CreationOptions,
    },
    /// See [`Kind::Host`].
    Host {
        /// Kubernetes version of its packages; empty for a node without Kubernetes.
        kubernetes: String,
        /// Whether it is a control plane node, and so needs the control plane's images.
        #[serde(rename = "plane", default, skip_serializing_if = "std::ops::Not::not")]
        is_control_plane: bool,
        /// The pods' network on it, if the `bridge` CNI is used.
        #[serde(default, skip_serializing_if = "Option::is_none")]
        pods: Option<PodBridge>,
        /// Whether volumes are attached through iSCSI, as Longhorn's are.
        #[serde(default, skip_serializing_if = "std::ops::Not::not")]
        iscsi: bool,
        /// The machine's HTTP proxy and name servers.
        #[serde(default, skip_serializing_if = "Egress::is_default")]
        egress: Egress,
    },
    /// The user's settings on a prepared machine. They are updated separately from [`Self::Host`], so that their
    /// rollout never delays a repair.
    HostSettings {
        /// See [`crate::host_settings`].
        settings: NodeSettings,
    },
    /// See [`Kind::Peer`].
    Peer {
        /// Its mesh address, which never changes.
        address: Ipv4Addr,
        /// UDP port.
        port: u16,
        /// The MTU, in bytes.
        mtu: u16,
        /// The network that the mesh runs on: see [`crate::mesh::MeshPeer::underlay`].
        underlay: String,
        /// Whether it is behind a NAT: see [`crate::mesh::MeshPeer::dial_out`].
        dial_out: bool,
        /// Addresses of its pods.
        #[serde(default, skip_serializing_if = "Option::is_none")]
        pods: Option<Ipv4Net>,
        /// The traffic that its packet filter accepts outside the mesh, and who may log in.
        #[serde(default, skip_serializing_if = "MachineAccess::is_default")]
        access: MachineAccess,
    },
    /// See [`Kind::Links`]. The peers are part of the call and not of the spec, because their keys are generated on the
    /// machines.
    Links {
        /// The interval at which a machine behind a NAT sends keepalives, in seconds; 0 turns them off.
        keepalive_s: u16,
    },
    /// See [`Kind::EtcdMember`].
    EtcdMember {
        /// Its address for the other members: the node's mesh address.
        address: Ipv4Addr,
        /// The heartbeat interval, in milliseconds.
        heartbeat_ms: u32,
        /// The election timeout, in milliseconds.
        election_ms: u32,
    },
    /// See [`Kind::ControlPlane`].
    ControlPlane {
        /// Kubernetes version.
        version: String,
        /// The address of its API server: the node's mesh address.
        address: Ipv4Addr,
        /// The additional SANs of its certificate, sorted.
        names: Vec<String>,
        /// Labels, annotations and taints of the node.
        #[serde(rename = "place")]
        metadata: NodeMetadata,
        /// The manifest's settings of its components, of its kubelet and of kube-proxy.
        #[serde(default, skip_serializing_if = "NodeSettings::is_empty")]
        settings: NodeSettings,
    },
    /// See [`Kind::Worker`].
    Worker {
        /// Kubernetes version.
        version: String,
        /// The node's mesh address.
        address: Ipv4Addr,
        /// Labels, annotations and taints of the node.
        #[serde(rename = "place")]
        metadata: NodeMetadata,
        /// The manifest's kubelet settings. Empty on a control plane node, which has them in its control plane spec.
        #[serde(default, skip_serializing_if = "NodeSettings::is_empty")]
        settings: NodeSettings,
    },
    /// See [`Kind::LoadBalancer`].
    #[serde(rename = "balancer")]
    LoadBalancer {
        /// Its forwarded ports.
        forwards: Vec<ForwardedPort>,
    },
    /// See [`Kind::ApiProxy`].
    ApiProxy {
        /// The API's host name, which each node resolves locally to an API server.
        name: String,
        /// Its port on the loopback address.
        port: u16,
        /// The API servers.
        servers: Vec<ProxyBackend>,
    },
    /// See [`Kind::FailoverAgent`]. All addresses are mesh addresses.
    FailoverAgent {
        /// The address of the agent's own machine.
        address: Ipv4Addr,
        /// The witnesses, a majority of which decides that a machine is lost.
        witnesses: Vec<Ipv4Addr>,
        /// The nodes that may relay traffic around a broken path.
        #[serde(rename = "hubs")]
        relay_nodes: Vec<Ipv4Addr>,
        /// The agent's additional duties.
        #[serde(default, skip_serializing_if = "AgentDuties::is_empty")]
        duties: AgentDuties,
    },
    /// See [`Kind::Standby`].
    Standby {
        /// A hash of the parts of the manifest that a standby reads only at startup, such as the settings of DNS health
        /// checks, and of the names of the files and credentials that it needs.
        #[serde(rename = "names")]
        config_hash: u64,
    },
    /// See [`Kind::RecordSet`].
    RecordSet {
        /// The zone.
        zone: String,
        /// The full name.
        name: String,
        /// The TTL, in seconds.
        ttl_s: u32,
        /// The machines whose public addresses the record set contains.
        machines: Vec<ResourceId>,
        /// The health check that removes unhealthy addresses.
        check: Option<DnsCheck>,
    },
    /// See [`Kind::StoragePool`].
    StoragePool {
        /// The storage system.
        engine: StorageEngine,
        /// The number of replicas of each volume.
        replicas: u32,
        /// The failure domain over which replicas are spread.
        spread: Domain,
        /// The file with the release to install; `None` for the upstream project's own.
        #[serde(default, skip_serializing_if = "Option::is_none")]
        manifest: Option<String>,
        /// The providers at which a volume can keep all its replicas.
        #[serde(rename = "near", default, skip_serializing_if = "Vec::is_empty")]
        local_volumes: Vec<LocalVolumes>,
        /// Whether Longhorn is kept from force-deleting the pods of a lost node.
        #[serde(default, skip_serializing_if = "std::ops::Not::not")]
        keeps_pods: bool,
    },
    /// See [`Kind::Addon`].
    Addon(AddonSpec),
}

impl ResourceSpec {
    /// The kind of the resource.
    #[must_use]
    pub fn kind(&self) -> Kind {
        match self {
            Self::Network { .. } => Kind::Network,
            Self::Firewall { .. } => Kind::Firewall,
            Self::Machine { .. } => Kind::Machine,
            Self::Host { .. } | Self::HostSettings { .. } => Kind::Host,
            Self::Peer { .. } => Kind::Peer,
            Self::Links { .. } => Kind::Links,
            Self::EtcdMember { .. } => Kind::EtcdMember,
            Self::ControlPlane { .. } => Kind::ControlPlane,
            Self::Worker { .. } => Kind::Worker,
            Self::LoadBalancer { .. } => Kind::LoadBalancer,
            Self::ApiProxy { .. } => Kind::ApiProxy,
            Self::FailoverAgent { .. } => Kind::FailoverAgent,
            Self::Standby { .. } => Kind::Standby,
            Self::RecordSet { .. } => Kind::RecordSet,
            Self::StoragePool { .. } => Kind::StoragePool,
            Self::Addon(_) => Kind::Addon,
        }
    }

    /// Returns the manifest's Kubernetes settings, if this is the spec of a control plane or a worker.
    #[must_use]
    pub fn settings(&self) -> Option<&NodeSettings> {
        match self {
            Self::ControlPlane { settings, .. } | Self::Worker { settings, .. } => Some(settings),
            Self::Network { .. }
            | Self::Firewall { .. }
            | Self::Machine { .. }
            | Self::Host { .. }
            | Self::HostSettings { .. }
            | Self::Peer { .. }
            | Self::Links { .. }
            | Self::EtcdMember { .. }
            | Self::LoadBalancer { .. }
            | Self::ApiProxy { .. }
            | Self::FailoverAgent { .. }
            | Self::Standby { .. }
            | Self::RecordSet { .. }
            | Self::Addon(_)
            | Self::StoragePool { .. } => None,
        }
    }

    /// Returns the creation options, if this is the spec of a machine.
    #[must_use]
    pub fn creation(&self) -> Option<&CreationOptions> {
        let Self::Machine { creation, .. } = self else {
            return None;
        };
        Some(creation)
    }

    /// Returns the fields that providers report and that affect a plan, keyed by name.
    #[must_use]
    pub fn reported_fields(&self) -> BTreeMap<String, String> {
        match self {
            Self::Network { cidr, .. } => BTreeMap::from([("cidr".to_owned(), cidr.to_string())]),
            Self::RecordSet { zone, ttl_s, .. } => BTreeMap::from([
                ("zone".to_owned(), zone.clone()),
                ("ttl_s".to_owned(), ttl_s.to_string()),
            ]),
            _ => BTreeMap::new(),
        }
    }

    /// Returns the machines whose public addresses the resource contains.
    #[must_use]
    pub fn refers_to(&self) -> &[ResourceId] {
        match self {
            Self::RecordSet { machines, .. } => machines,
            Self::Network { .. }
            | Self::Firewall { .. }
            | Self::Machine { .. }
            | Self::Host { .. }
            | Self::HostSettings { .. }
            | Self::Peer { .. }
            | Self::Links { .. }
            | Self::EtcdMember { .. }
            | Self::ControlPlane { .. }
            | Self::Worker { .. }
            | Self::LoadBalancer { .. }
            | Self::ApiProxy { .. }
            | Self::FailoverAgent { .. }
            | Self::Standby { .. }
            | Self::Addon(_)
            | Self::StoragePool { .. } => &[],
        }
    }

    /// Returns [`Self::fingerprint`] combined with the addresses of the machines in [`Self::refers_to`], because a
    /// record set is outdated after a machine is replaced although its spec has not changed.
    #[must_use]
    pub fn fingerprint_with(&self, addresses: &[(ResourceId, Ipv4Addr)]) -> u64 {
        let address_of = |id: &ResourceId| addresses.iter().find(|(machine, _)| machine == id);
        let referenced = self.refers_to().iter().filter_map(address_of);
        referenced.fold(self.fingerprint(), |hash, (_, address)| {
            mix(hash ^ u64::from(address.to_bits()))
        })
    }

    /// A hash that is equal for equal specs, apart from most of their [`CreationOptions`]. It is
    /// stored with the resource.
    ///
    /// # Panics
    /// Never: a spec has no map with keys other than text.
    #[must_use]
    pub fn fingerprint(&self) -> u64 {
        // Only the digest counts: the other fields describe the add-on, and a new description is no reason to reapply.
        if let Self::Addon(addon) = self {
            return hash_name(&addon.digest);
        }
        let mut hashed = Cow::Borrowed(self);
        if self.creation().is_some_and(|it| !it.is_empty())
            && let Self::Machine { creation, .. } = hashed.to_mut()
        {
            *creation = creation.fingerprinted();
        }
        hash_name(&serde_json::to_string(&*hashed).expect("a spec is plain data"))
    }
}
