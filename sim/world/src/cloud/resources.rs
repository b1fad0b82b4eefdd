//! The true state of all resources at the providers. The engine sees this state only through requests.
//!
//! This module does not depend on requests or the rules of a provider.

use quorate_manifest::time::Time;
use quorate_model::call::{Call, IdempotencyKey, MachineState, ProviderResource};
use quorate_model::mesh::{MeshKey, PeerTable, links_fingerprint};
use quorate_model::random::{hash_name, mix};
use quorate_model::resource::{Kind, Resource, ResourceId, ResourceSpec};
use std::collections::{BTreeMap, BTreeSet};
use std::net::Ipv4Addr;
use std::sync::Arc;

/// The state of a resource at its provider.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum ResourceState {
    Building,
    Running,
    Stopped,
    Failed,
    Deleting,
    Gone,
}

/// Whether a machine's operating system runs.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub enum MachinePower {
    /// Being built, stopped or killed.
    #[default]
    Off,
    /// Switched on, but ssh does not respond yet.
    Booting,
    /// ssh responds.
    Up,
    /// Paused, with its memory intact.
    Paused,
}

/// A component that was installed on a machine.
#[derive(Debug, Clone, PartialEq)]
pub(super) struct InstalledResource {
    pub(super) resource: Arc<Resource>,
    pub(super) fingerprint: u64,
    /// The addresses of other machines that were passed to the component.
    pub(super) addresses: Vec<(ResourceId, Ipv4Addr)>,
    /// The public key of a mesh peer.
    pub(super) mesh_key: Option<MeshKey>,
    /// The peers that mesh links lead to.
    pub(super) peers: PeerTable,
}

impl InstalledResource {
    /// A component without addresses or mesh data, as the cluster's adapter installs it.
    pub(super) fn bare(resource: Arc<Resource>) -> Self {
        Self {
            fingerprint: resource.spec.fingerprint(),
            resource,
            addresses: Vec::new(),
            mesh_key: None,
            peers: PeerTable::default(),
        }
    }

    /// A component that a call installs; a mesh peer keeps its existing key.
    pub(super) fn new(resource: &Arc<Resource>, call: &Call, previous: Option<&Self>) -> Self {
        let machine = resource.id.machine();
        let spec_fingerprint = resource.spec.fingerprint_with(&call.addresses);
        let (fingerprint, mesh_key) = match resource.spec.kind() {
            Kind::Links => {
                let table = call.peers.fingerprint();
                (links_fingerprint(spec_fingerprint, table, &machine), None)
            }
            Kind::Peer => {
                let existing_key = previous.and_then(|previous| previous.mesh_key);
                let new_key = || MeshKey::simulated(&machine, call.key.0);
                (spec_fingerprint, Some(existing_key.unwrap_or_else(new_key)))
            }
            _ => (spec_fingerprint, None),
        };
        Self {
            resource: Arc::clone(resource),
            fingerprint,
            addresses: call.addresses.clone(),
            mesh_key,
            peers: call.peers.clone(),
        }
    }
}

/// What runs inside a machine.
#[derive(Debug, Clone, Default)]
pub(super) struct MachineRuntime {
    pub(super) power: MachinePower,
    /// The number of boots. Work that started before a reboot never completes.
    pub(super) boot_count: u32,
    pub(super) installed: BTreeMap<ResourceId, InstalledResource>,
    /// Components that a request is installing or removing, with the number of the request.
    pub(super) locks: BTreeMap<ResourceId, u64>,
    /// Identifies the run and the plan that last changed the machine. Unrelated to a resource's serial number.
    pub(super) serial: Option<quorate_model::call::StateSerial>,
}

/// A resource that exists or has existed.
#[derive(Debug, Clone)]
pub(super) struct SimResource {
    pub(super) account: usize,
    pub(super) desired: Arc<Resource>,
    pub(super) kind: Kind,
    pub(super) fingerprint: u64,
    pub(super) provider_id: String,
    /// The only address of a machine. It is public unless the machine's spec is private.
    pub(super) address: Option<Ipv4Addr>,
    pub(super) state: ResourceState,
    pub(super) created_at: Time,
    pub(super) gone_at: Option<Time>,
    /// Reads show the resource from this time on.
    pub(super) visible_from: Time,
    /// Reads may show the resource until this time, even though it is gone.
    pub(super) visible_until: Time,
    /// Whether building the machine will fail.
    pub(super) will_fail: bool,
    /// The number of changes to a record set. `published` is the revision that the name servers serve.
    pub(super) revision: u32,
    pub(super) published: u32,
    pub(super) addresses: Vec<(ResourceId, Ipv4Addr)>,
    /// The power state and the installed components; `None` unless the resource is a machine.
    pub(super) runtime: Option<MachineRuntime>,
}

impl SimResource {
    /// A resource that exists from now on and is visible at once.
    pub(super) fn new(
        account: usize,
        desired: &Arc<Resource>,
        provider_id: String,
        now: Time,
    ) -> Self {
        let kind = desired.spec.kind();
        Self {
            account,
            kind,
            fingerprint: desired.spec.fingerprint(),
            provider_id,
            address: None,
            state: ResourceState::Running,
            created_at: now,
            gone_at: None,
            visible_from: now,
            visible_until: now,
            will_fail: false,
            revision: 0,
            published: 0,
            addresses: Vec::new(),
            runtime: (kind == Kind::Machine).then(MachineRuntime::default),
            desired: Arc::clone(desired),
        }
    }

    pub(super) fn id(&self) -> &ResourceId {
        &self.desired.id
    }

    pub(super) fn is_active(&self) -> bool {
        !matches!(self.state, ResourceState::Deleting | ResourceState::Gone)
    }

    pub(super) fn exists(&self) -> bool {
        self.state != ResourceState::Gone
    }

    /// Whether the orchestrator created the resource. A static host existed before, and is never deleted.
    pub(super) fn is_created(&self) -> bool {
        !matches!(
            self.desired.spec,
            ResourceSpec::Machine {
                existing: Some(_),
                ..
            }
        )
    }

    pub(super) fn is_visible(&self, now: Time) -> bool {
        now >= self.visible_from && (self.exists() || now < self.visible_until)
    }

    pub(super) fn view(&self) -> ProviderResource {
        let state = match self.state {
            ResourceState::Building => MachineState::Building,
            ResourceState::Running => MachineState::Running,
            ResourceState::Stopped | ResourceState::Deleting | ResourceState::Gone => {
                MachineState::Stopped
            }
            ResourceState::Failed => MachineState::Error,
        };
        let is_private = self.desired.spec.creation().is_some_and(|it| it.private);
        ProviderResource {
            id: self.id().clone(),
            kind: self.kind,
            provider_id: self.provider_id.clone(),
            fingerprint: self.fingerprint,
            state,
            address: self.address.filter(|_| !is_private),
            private: self.address.filter(|_| is_private),
            powered_off: self.state == ResourceState::Stopped,
            partly_deleted: false,
            host_key: None,
            fields: self.desired.spec.reported_fields(),
        }
    }
}

/// All resources of a run. A resource's *serial number* is its index in `all`.
#[derive(Debug, Clone, Default)]
pub(super) struct SimResources {
    pub(super) all: Vec<SimResource>,
    by_id: BTreeMap<ResourceId, Vec<usize>>,
    by_key: BTreeMap<(usize, IdempotencyKey), usize>,
    used_addresses: BTreeSet<Ipv4Addr>,
    /// The accounts and regions with a network that the account's administrators created. Lists do not show it.
    pub(super) foreign_networks: BTreeSet<(usize, String)>,
}

/// Public addresses come from 198.18.0.0/15, which is reserved for benchmarks (RFC 2544).
const FIRST_ADDRESS: u32 = u32::from_be_bytes([198, 18, 0, 0]);
const ADDRESSES: u32 = 1 << 17;

impl SimResources {
    /// Serial numbers of all resources that ever had this id, the oldest first.
    pub(super) fn serials_of(&self, id: &ResourceId) -> &[usize] {
        self.by_id.get(id).map_or(&[], Vec::as_slice)
    }

    fn first(&self, id: &ResourceId, predicate: impl Fn(&SimResource) -> bool) -> Option<usize> {
        let mut all = self.serials_of(id).iter().copied();
        all.find(|&serial| predicate(&self.all[serial]))
    }

    /// Returns the resource in use: the oldest one that is not being deleted.
    pub(super) fn active(&self, account: usize, id: &ResourceId) -> Option<usize> {
        self.first(id, |resource| {
            resource.account == account && resource.is_active()
        })
    }

    pub(super) fn being_deleted(&self, account: usize, id: &ResourceId) -> Option<usize> {
        let is_deleting = |resource: &SimResource| {
            resource.account == account && resource.state == ResourceState::Deleting
        };
        self.first(id, is_deleting)
    }

    /// Returns the resource that a read shows for this id.
    pub(super) fn visible(&self, account: usize, id: &ResourceId, now: Time) -> Option<usize> {
        let is_listed =
            |resource: &SimResource| resource.account == account && resource.is_visible(now);
        self.first(id, |resource| is_listed(resource) && resource.is_active())
            .or_else(|| self.first(id, |resource| is_listed(resource) && resource.exists()))
            .or_else(|| self.first(id, is_listed))
    }

    /// The serial number of the machine with this id: of duplicates, the oldest that is not being deleted.
    pub(super) fn machine(&self, id: &ResourceId) -> Option<usize> {
        self.first(id, |resource| {
            resource.kind == Kind::Machine && resource.is_active()
        })
    }

    pub(super) fn by_key(&self, account: usize, key: IdempotencyKey) -> Option<usize> {
        self.by_key.get(&(account, key)).copied()
    }

    /// Whether machines still use a network or a firewall.
    pub(super) fn in_use(&self, shared: &SimResource) -> bool {
        let uses_it = |resource: &&SimResource| {
            resource.account == shared.account
                && resource.kind == Kind::Machine
                && resource.exists()
                && cluster(resource.id()) == cluster(shared.id())
                && region(&resource.desired.spec) == region(&shared.desired.spec)
        };
        matches!(shared.kind, Kind::Network | Kind::Firewall)
            && self.all.iter().any(|t| uses_it(&t))
    }

    /// The private network for a new machine.
    pub(super) fn network_for(&self, account: usize, machine: &Resource) -> Option<usize> {
        let fits = |resource: &SimResource| {
            resource.account == account
                && resource.kind == Kind::Network
                && resource.is_active()
                && cluster(resource.id()) == cluster(&machine.id)
                && region(&resource.desired.spec) == region(&machine.spec)
        };
        self.all.iter().position(fits)
    }

    /// Allocates a public address. It depends on the machine's id and the number of earlier machines with that id, so
    /// that other machines do not change it. If it is taken, the next free address is used.
    pub(super) fn allocate(&mut self, account: usize, id: &ResourceId) -> Ipv4Addr {
        assert!(
            self.used_addresses.len() < ADDRESSES as usize,
            "more machines than addresses"
        );
        let nth = self.serials_of(id).len() as u64;
        let start = mix(id.stable_hash() ^ mix(account as u64 ^ nth << 32)) as u32;
        let free = (0..ADDRESSES)
            .map(|step| Ipv4Addr::from(FIRST_ADDRESS + start.wrapping_add(step) % ADDRESSES))
            .find(|address| !self.used_addresses.contains(address))
            .expect("an address is left");
        self.used_addresses.insert(free);
        free
    }

    pub(super) fn reserve(&mut self, address: Ipv4Addr) -> Ipv4Addr {
        self.used_addresses.insert(address);
        address
    }

    pub(super) fn add(&mut self, resource: SimResource, key: Option<IdempotencyKey>) -> usize {
        let serial = self.all.len();
        self.by_id
            .entry(resource.id().clone())
            .or_default()
            .push(serial);
        if let Some(key) = key {
            self.by_key.insert((resource.account, key), serial);
        }
        self.all.push(resource);
        serial
    }
}

/// The provider's own id of the `nth` resource with this id.
pub(super) fn provider_id(prefix: &str, account: usize, id: &ResourceId, nth: usize) -> String {
    let number =
        mix(id.stable_hash() ^ mix(hash_name(prefix) ^ ((account as u64) << 32) ^ nth as u64));
    format!("{prefix}-{:010x}", number >> 24)
}

/// The cluster that a resource belongs to: the first part of its path.
pub(super) fn cluster(id: &ResourceId) -> &str {
    let path = id.as_str();
    let end = path.bytes().position(|byte| byte == b'/');
    &path[..end.unwrap_or(path.len())]
}

fn region(spec: &ResourceSpec) -> &str {
    super::faults::ResourceLocation::of(spec).region
}
