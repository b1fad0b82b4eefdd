//! All objects of a project.

use super::catalog::{HetznerLocation, ServerImage, ServerType};
use super::labels::HetznerLabels;
use crate::FakeCloudObject;
use crate::machines::{PrivateAddress, SimulatedMachine};
use ipnet::Ipv4Net;
use quorate_manifest::time::{Span, Time};
use serde_json::Value;
use std::collections::BTreeMap;
use std::net::Ipv4Addr;

/// An object that an action affects: the vendor's name for its kind, and its ID.
pub(super) type ActionSubject = (&'static str, u64);

#[derive(Debug, Clone)]
pub(super) struct HetznerAction {
    pub(super) id: u64,
    pub(super) command: &'static str,
    pub(super) started_at: Time,
    pub(super) ends_at: Time,
    pub(super) is_finished: bool,
    /// Code and message of a failure.
    pub(super) error: Option<(&'static str, &'static str)>,
    pub(super) subjects: Vec<ActionSubject>,
    pub(super) effect: HetznerEffect,
}

/// What an action changes when it finishes.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum HetznerEffect {
    Nothing,
    /// The server's disk is ready; the server starts if `starts` is set.
    Created {
        server: u64,
        starts: bool,
    },
    /// The creation failed.
    Failed {
        server: u64,
    },
    Power {
        server: u64,
        generation: u32,
        status: HetznerStatus,
    },
    Attached {
        server: u64,
        network: u64,
    },
    Detached {
        server: u64,
        network: u64,
    },
    FirewallChanged {
        server: u64,
        firewall: u64,
    },
    Deleted {
        server: u64,
    },
}

/// A scheduled event.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum HetznerEvent {
    ActionFinished(u64),
    /// A guest has shut itself down.
    ShutDown {
        server: u64,
        generation: u32,
    },
}

/// The kinds of objects that clients create.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum HetznerKind {
    Server,
    Volume,
    Network,
    Firewall,
    SshKey,
    PlacementGroup,
    PrimaryIp,
}

impl HetznerKind {
    pub(super) const ALL: [Self; 7] = [
        Self::Server,
        Self::Volume,
        Self::Network,
        Self::Firewall,
        Self::SshKey,
        Self::PlacementGroup,
        Self::PrimaryIp,
    ];

    /// The name of the collection in paths and lists.
    pub(super) fn plural(self) -> &'static str {
        match self {
            Self::Server => "servers",
            Self::Volume => "volumes",
            Self::Network => "networks",
            Self::Firewall => "firewalls",
            Self::SshKey => "ssh_keys",
            Self::PlacementGroup => "placement_groups",
            Self::PrimaryIp => "primary_ips",
        }
    }

    pub(super) fn singular(self) -> &'static str {
        self.plural().trim_end_matches('s')
    }
}

/// The fields that all kinds of objects have.
#[derive(Debug, Clone, Default)]
pub(super) struct HetznerObject {
    pub(super) id: u64,
    pub(super) name: String,
    pub(super) labels: HetznerLabels,
    pub(super) created_at: Time,
    /// Lists show the object from this time on.
    pub(super) listed_from: Time,
    /// Whether the object is protected from deletion.
    pub(super) protected: bool,
}

/// The vendor's server states that the model uses.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum HetznerStatus {
    Initializing,
    Starting,
    Running,
    Stopping,
    Off,
    Deleting,
    /// The creation failed.
    Unknown,
}

impl HetznerStatus {
    pub(super) fn as_str(self) -> &'static str {
        match self {
            Self::Initializing => "initializing",
            Self::Starting => "starting",
            Self::Running => "running",
            Self::Stopping => "stopping",
            Self::Off => "off",
            Self::Deleting => "deleting",
            Self::Unknown => "unknown",
        }
    }
}

/// A server's attachment to a private network.
#[derive(Debug, Clone)]
pub(super) struct HetznerAttachment {
    pub(super) network: u64,
    pub(super) address: Ipv4Addr,
    pub(super) aliases: Vec<Ipv4Addr>,
    /// Until the attachment is complete, the address is only reserved.
    pub(super) is_complete: bool,
}

pub(super) struct HetznerServer {
    pub(super) base: HetznerObject,
    pub(super) status: HetznerStatus,
    pub(super) server_type: &'static ServerType,
    pub(super) image: &'static ServerImage,
    pub(super) location: &'static HetznerLocation,
    pub(super) group: Option<u64>,
    pub(super) nets: Vec<HetznerAttachment>,
    pub(super) volumes: Vec<u64>,
    /// The IDs of the server's primary IPs.
    pub(super) ipv4: Option<u64>,
    pub(super) ipv6: Option<u64>,
    pub(super) rebuild_protected: bool,
    pub(super) user_data: Option<String>,
    /// Counts power changes, so that an older action does not undo a newer one.
    pub(super) generation: u32,
    /// How long lists still show the server after its deletion.
    pub(super) linger: Span,
}

#[derive(Debug, Clone)]
pub(super) struct HetznerSubnet {
    pub(super) block: Ipv4Net,
    pub(super) kind: String,
    pub(super) zone: String,
    pub(super) vswitch: Option<u64>,
}

pub(super) struct HetznerNetwork {
    pub(super) base: HetznerObject,
    pub(super) block: Ipv4Net,
    pub(super) subnets: Vec<HetznerSubnet>,
    pub(super) routes: Vec<(Ipv4Net, Ipv4Addr)>,
    pub(super) exposes_routes: bool,
}

/// The servers to which a firewall applies.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) enum FirewallScope {
    Server(u64),
    Selector(String),
}

pub(super) struct HetznerFirewall {
    pub(super) base: HetznerObject,
    pub(super) rules: Vec<Value>,
    pub(super) scopes: Vec<FirewallScope>,
    /// Servers on which the firewall is not active yet.
    pub(super) pending: Vec<u64>,
}

pub(super) struct HetznerKey {
    pub(super) base: HetznerObject,
    pub(super) public_key: String,
    pub(super) fingerprint: String,
}

pub(super) struct HetznerVolume {
    pub(super) base: HetznerObject,
    pub(super) gib: u64,
    pub(super) location: &'static HetznerLocation,
}

pub(super) struct PlacementGroup {
    pub(super) base: HetznerObject,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum HetznerAddress {
    V4(Ipv4Addr),
    /// The nth /64 of the documentation range.
    V6(u16),
}

pub(super) struct PrimaryIp {
    pub(super) base: HetznerObject,
    pub(super) ip: HetznerAddress,
    pub(super) location: &'static HetznerLocation,
    pub(super) server: Option<u64>,
    /// Whether the address is deleted together with its server.
    pub(super) auto_delete: bool,
}

/// All objects by ID. IDs are unique across all kinds.
#[derive(Default)]
pub(super) struct HetznerStore {
    id_count: u64,
    /// The number of IPv6 and IPv4 addresses allocated so far, in that order.
    pub(super) address_counts: [u32; 2],
    pub(super) servers: BTreeMap<u64, HetznerServer>,
    pub(super) volumes: BTreeMap<u64, HetznerVolume>,
    pub(super) networks: BTreeMap<u64, HetznerNetwork>,
    pub(super) firewalls: BTreeMap<u64, HetznerFirewall>,
    pub(super) keys: BTreeMap<u64, HetznerKey>,
    pub(super) groups: BTreeMap<u64, PlacementGroup>,
    pub(super) primary_ips: BTreeMap<u64, PrimaryIp>,
    pub(super) actions: BTreeMap<u64, HetznerAction>,
    pub(super) events: BTreeMap<(Time, u64), HetznerEvent>,
}

/// Chosen so that IDs are large, as in real projects.
const FIRST_ID: u64 = 10_000_000;

impl HetznerStore {
    pub(super) fn next_id(&mut self) -> u64 {
        self.id_count += 1;
        FIRST_ID + self.id_count
    }

    /// The objects of a kind, in the order of their creation.
    pub(super) fn objects(&self, kind: HetznerKind) -> Vec<&HetznerObject> {
        match kind {
            HetznerKind::Server => self.servers.values().map(|it| &it.base).collect(),
            HetznerKind::Volume => self.volumes.values().map(|it| &it.base).collect(),
            HetznerKind::Network => self.networks.values().map(|it| &it.base).collect(),
            HetznerKind::Firewall => self.firewalls.values().map(|it| &it.base).collect(),
            HetznerKind::SshKey => self.keys.values().map(|it| &it.base).collect(),
            HetznerKind::PlacementGroup => self.groups.values().map(|it| &it.base).collect(),
            HetznerKind::PrimaryIp => self.primary_ips.values().map(|it| &it.base).collect(),
        }
    }

    pub(super) fn object_mut(&mut self, kind: HetznerKind, id: u64) -> Option<&mut HetznerObject> {
        Some(match kind {
            HetznerKind::Server => &mut self.servers.get_mut(&id)?.base,
            HetznerKind::Volume => &mut self.volumes.get_mut(&id)?.base,
            HetznerKind::Network => &mut self.networks.get_mut(&id)?.base,
            HetznerKind::Firewall => &mut self.firewalls.get_mut(&id)?.base,
            HetznerKind::SshKey => &mut self.keys.get_mut(&id)?.base,
            HetznerKind::PlacementGroup => &mut self.groups.get_mut(&id)?.base,
            HetznerKind::PrimaryIp => &mut self.primary_ips.get_mut(&id)?.base,
        })
    }

    pub(super) fn remove(&mut self, kind: HetznerKind, id: u64) {
        match kind {
            HetznerKind::Server => self.servers.retain(|other, _| *other != id),
            HetznerKind::Volume => self.volumes.retain(|other, _| *other != id),
            HetznerKind::Network => self.networks.retain(|other, _| *other != id),
            HetznerKind::Firewall => self.firewalls.retain(|other, _| *other != id),
            HetznerKind::SshKey => self.keys.retain(|other, _| *other != id),
            HetznerKind::PlacementGroup => self.groups.retain(|other, _| *other != id),
            HetznerKind::PrimaryIp => self.primary_ips.retain(|other, _| *other != id),
        }
    }

    /// Returns all servers except those whose creation failed.
    pub(super) fn machines(&self) -> Vec<SimulatedMachine> {
        let servers = self.servers.values();
        let built = servers.filter(|server| server.status != HetznerStatus::Unknown);
        let machines = built.map(|server| SimulatedMachine {
            id: server.base.id.to_string(),
            name: server.base.name.clone(),
            public: server.ipv4.and_then(|id| match self.primary_ips[&id].ip {
                HetznerAddress::V4(address) => Some(address),
                HetznerAddress::V6(_) => None,
            }),
            nat: false,
            system_disk_gib: None,
            disks_gib: server
                .volumes
                .iter()
                .map(|id| self.volumes[id].gib)
                .collect(),
            private: server
                .nets
                .iter()
                .map(|net| self.private_address(net))
                .collect(),
            user_data: server.user_data.clone().unwrap_or_default(),
        });
        machines.collect()
    }

    fn private_address(&self, net: &HetznerAttachment) -> PrivateAddress {
        PrivateAddress {
            network: net.network.to_string(),
            range: self.networks[&net.network].block,
            address: net.address,
        }
    }

    /// Describes all objects for tests, in the order of their creation.
    pub(super) fn describe_objects(&self) -> Vec<FakeCloudObject> {
        let mut all = Vec::new();
        for kind in HetznerKind::ALL {
            for base in self.objects(kind) {
                let mut object = FakeCloudObject::named(kind.singular(), base.id, &base.name);
                object.labels = base.labels.clone();
                if let Some(server) = self.servers.get(&base.id) {
                    object.state = server.status.as_str().to_owned();
                    object.private = server.nets.iter().map(|net| net.address).collect();
                    object.user_data = server.user_data.clone();
                }
                all.push(object);
            }
        }
        all.sort_by_key(|object| object.id);
        all
    }
}
