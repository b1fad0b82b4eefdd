//! The journal state, which is the result of applying all entries, and the rules for which entry may follow which.

mod calls;
mod serials;

use super::{JournalEntry, Protection};
use quorate_model::call::{ClusterCa, Verb};
use quorate_model::mesh::{MeshPeer, PeerTable};
use quorate_model::resource::ResourceId;
use std::collections::{BTreeMap, BTreeSet};
use std::net::Ipv4Addr;

/// The state after all entries so far.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub struct JournalState {
    /// The cluster's identity, or `None` in an empty journal.
    pub uid: Option<u64>,
    /// Whether the cluster was destroyed, and no run has started since.
    pub destroyed: bool,
    /// The number of runs (plan executions) started.
    pub runs: u32,
    /// The fingerprint of each run's plan. Adopted runs have none.
    pub plans: BTreeMap<u32, u64>,
    /// Whether the last run is still in progress, or was interrupted by a crash.
    pub running: bool,
    /// Mesh addresses, which machines keep forever.
    pub addresses: BTreeMap<ResourceId, Ipv4Addr>,
    /// The known peers of the mesh.
    pub peers: PeerTable,
    /// The number of changes of each resource that are known to have succeeded. The resource's next idempotency key
    /// depends on it.
    pub incarnations: BTreeMap<ResourceId, u32>,
    /// A random input of the idempotency keys of an adopted state. Without it, keys of the lost state would repeat,
    /// because `incarnations` counts from zero again.
    pub key_salt: Option<u64>,
    /// Resources whose creation was ever started, whatever the outcome.
    pub attempted: BTreeSet<ResourceId>,
    /// The mutating calls whose result is not known, by resource.
    pub in_flight: BTreeMap<ResourceId, Verb>,
    /// Machines that were prepared after their creation: their `host` resource was created.
    pub prepared: BTreeSet<ResourceId>,
    /// The machine on which `kubeadm init` was last started.
    pub first_control_plane: Option<ResourceId>,
    /// Whether `kubeadm init` is known to have succeeded.
    pub initialised: bool,
    /// Resources that Quorate is known to have created, and has not removed since. If an observation does not show one,
    /// the provider's list may just be lagging.
    pub created: BTreeSet<ResourceId>,
    /// The cluster's CAs, once they have been observed.
    pub ca: Option<ClusterCa>,
    /// The CAs that are about to replace `ca`.
    pub next_ca: Option<ClusterCa>,
    /// Created resources that Quorate has tried to delete. They may be gone, whatever the response was.
    pub deleting: BTreeSet<ResourceId>,
    /// Which machines are removed only after a user's confirmation.
    pub protection: Protection,
    /// Machines, etcd members and DNS records whose removal needs no further notice or confirmation.
    pub allowed_removals: BTreeSet<ResourceId>,
}

/// An entry that cannot follow the ones before it.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[error("entry {number} of the journal ({entry}) is invalid: {why}")]
pub struct InvalidEntry {
    /// The entry's number, counted from 1.
    pub number: u64,
    /// The entry's [`JournalEntry::title`].
    pub entry: String,
    /// The rule that the entry breaks.
    pub why: String,
}

/// Whether an entry is valid. The error is the broken rule.
type EntryCheck = Result<(), String>;

fn ensure(condition: bool, why: impl FnOnce() -> String) -> EntryCheck {
    if condition { Ok(()) } else { Err(why()) }
}

impl JournalState {
    /// Replays a trusted journal: one that an engine wrote, or that has already passed [`Self::read`].
    ///
    /// # Panics
    /// As [`Self::apply`].
    #[must_use]
    pub fn replay(entries: &[JournalEntry]) -> Self {
        Self::read(entries).unwrap_or_else(|invalid| panic!("{invalid}"))
    }

    /// Validates and replays an untrusted journal, such as an imported file.
    ///
    /// # Errors
    /// At the first invalid entry.
    pub fn read(entries: &[JournalEntry]) -> Result<Self, InvalidEntry> {
        let mut state = Self::default();
        for (number, entry) in (1..).zip(entries) {
            state.try_apply(entry).map_err(|why| InvalidEntry {
                number,
                entry: entry.title(),
                why,
            })?;
        }
        Ok(state)
    }

    /// Adds one entry.
    ///
    /// # Panics
    /// If the entry is invalid, which means that the engine that wrote it has a bug.
    pub fn apply(&mut self, entry: &JournalEntry) {
        if let Err(why) = self.try_apply(entry) {
            panic!("{why}: {}", entry.title());
        }
    }

    fn try_apply(&mut self, entry: &JournalEntry) -> EntryCheck {
        let is_init = matches!(entry, JournalEntry::Initialised { .. });
        ensure(is_init || self.uid.is_some(), || {
            "a journal begins with the cluster's identity".to_owned()
        })?;
        match entry {
            JournalEntry::Initialised { uid } => self.initialise(*uid)?,
            JournalEntry::RunStarted { run, plan, .. } => {
                self.destroyed = false;
                self.start_run(*run, *plan)?;
            }
            JournalEntry::RunsAdopted { last, key_salt } => self.adopt_runs(*last, *key_salt),
            JournalEntry::Allocated { machine, address } => {
                self.allocate_address(machine, *address)?
            }
            JournalEntry::PeerUpdated { peer } => self.update_peer(peer)?,
            JournalEntry::PeerRemoved { machine } => {
                let removed = self.peers.remove(machine);
                ensure(removed.is_some(), || {
                    format!("only a known peer is removed: {machine}")
                })?;
            }
            JournalEntry::Forgotten { machine, .. } => self.forget(machine)?,
            JournalEntry::Destroyed => self.reset_after_destroy(),
            JournalEntry::CaPinned { ca } => self.pin_ca(*ca)?,
            JournalEntry::CaAnnounced { ca } => {
                ensure(self.ca.is_some_and(|removed| removed != *ca), || {
                    "new certificate authorities replace known ones".to_owned()
                })?;
                self.next_ca = Some(*ca);
            }
            JournalEntry::CaForgotten => (self.ca, self.next_ca) = (None, None),
            JournalEntry::Vanished { resources } => {
                self.created.retain(|id| !resources.contains(id));
            }
            JournalEntry::ProtectionChanged { protection } => self.protection = protection.clone(),
            JournalEntry::RemovalsAllowed { resources } => {
                self.allowed_removals = resources.clone();
            }
            JournalEntry::Started {
                run,
                resource,
                verb,
                key,
                attempt,
                step: _,
            } => {
                self.ensure_current_run(*run)?;
                ensure(*attempt > 0, || {
                    format!("attempts count from 1: {verb} {resource}")
                })?;
                self.start_call(resource, *verb, *key)?;
            }
            JournalEntry::Finished {
                run,
                resource,
                verb,
                outcome,
                step: _,
            } => {
                self.ensure_current_run(*run)?;
                self.finish_call(resource, *verb, outcome)?;
            }
            JournalEntry::Confirmed { resource, verb } => self.confirm(resource, *verb)?,
            JournalEntry::RunEnded { run, .. } => {
                self.ensure_current_run(*run)?;
                self.running = false;
            }
        }
        Ok(())
    }

    fn initialise(&mut self, uid: u64) -> EntryCheck {
        ensure(self.created_nothing() || self.destroyed, || {
            "the identity is set once, before anything is created".to_owned()
        })?;
        *self = Self {
            uid: Some(uid),
            runs: self.runs,
            ..Self::default()
        };
        Ok(())
    }

    fn allocate_address(&mut self, machine: &ResourceId, address: Ipv4Addr) -> EntryCheck {
        let previous = self.addresses.insert(machine.clone(), address);
        ensure(previous.is_none_or(|before| before == address), || {
            format!("a machine keeps its mesh address: {machine}")
        })
    }

    fn update_peer(&mut self, peer: &MeshPeer) -> EntryCheck {
        let machine = &peer.machine;
        ensure(self.addresses.get(machine) == Some(&peer.address), || {
            format!("a peer has the mesh address of its machine: {machine}")
        })?;
        self.peers.insert(peer.clone());
        Ok(())
    }

    fn pin_ca(&mut self, ca: ClusterCa) -> EntryCheck {
        let previous = self.ca.replace(ca);
        let announced = self.next_ca.take_if(|next| *next == ca).is_some();
        ensure(
            announced || previous.is_none_or(|before| before == ca),
            || {
                "a cluster keeps its certificate authorities until it has announced others"
                    .to_owned()
            },
        )
    }

    /// Machines that have joined as control plane nodes and have not been removed since.
    pub fn control_planes(&self) -> impl Iterator<Item = ResourceId> {
        let joined = |id: &&ResourceId| id.machine().child("control-plane") == **id;
        self.created.iter().filter(joined).map(ResourceId::machine)
    }

    /// Whether it is certain that nothing was ever created. Any existing resources of this cluster then belong to
    /// another journal.
    #[must_use]
    pub fn created_nothing(&self) -> bool {
        self.incarnations.is_empty() && self.in_flight.is_empty()
    }

    /// Whether the machine or anything on it was created, or may have been, and was not removed
    /// since.
    #[must_use]
    pub fn knows(&self, machine: &ResourceId) -> bool {
        self.prepared.contains(machine)
            || self.peers.contains_key(machine)
            || self.resources_on(machine).next().is_some()
    }

    /// The machine and everything on it that was created, or may have been.
    fn resources_on<'a>(&'a self, machine: &'a ResourceId) -> impl Iterator<Item = &'a ResourceId> {
        let known = self.created.iter().chain(self.in_flight.keys());
        known.filter(move |id| id.machine() == *machine)
    }

    /// Treats the machine and everything on it as removed, so that new resources in its place get different idempotency
    /// keys. The mesh address stays reserved.
    fn forget(&mut self, machine: &ResourceId) -> EntryCheck {
        ensure(self.knows(machine), || {
            format!("only a known machine can be forgotten: {machine}")
        })?;
        let gone: BTreeSet<_> = self.resources_on(machine).cloned().collect();
        for id in gone {
            self.created.remove(&id);
            self.in_flight.remove(&id);
            *self.incarnations.entry(id).or_default() += 1;
        }
        self.prepared.remove(machine);
        self.peers.remove(machine);
        // If `kubeadm init` has not succeeded on this machine, it can start on another one.
        if !self.initialised && self.first_control_plane.as_ref() == Some(machine) {
            self.first_control_plane = None;
        }
        assert!(!self.knows(machine), "{machine} is forgotten");
        Ok(())
    }

    /// Keeps only the runs and the inputs of idempotency keys, because the keys must differ if the cluster is created
    /// again.
    fn reset_after_destroy(&mut self) {
        *self = Self {
            uid: self.uid,
            key_salt: self.key_salt,
            destroyed: true,
            runs: self.runs,
            plans: std::mem::take(&mut self.plans),
            incarnations: std::mem::take(&mut self.incarnations),
            ..Self::default()
        };
    }

    fn ensure_current_run(&self, run: u32) -> EntryCheck {
        ensure(self.running && self.runs == run, || {
            format!("run {run} is not the current one")
        })
    }
}
