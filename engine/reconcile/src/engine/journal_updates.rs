//! Updates the journal from an observation: changes that succeeded although their response was lost, the cluster's CAs,
//! and the mesh peers.
//!
//! This module makes no decisions about the cluster.

use super::Engine;
use crate::journal::JournalEntry;
use crate::plan::with_api_port;
use crate::seam::Effect;
use quorate_model::call::{ProviderResource, Verb};
use quorate_model::graph::Desired;
use quorate_model::mesh::MeshPeer;
use quorate_model::observation::{HostAddresses, Observation};
use quorate_model::resource::{Kind, ResourceId};
use std::collections::BTreeSet;

impl Engine {
    /// Confirms the creations that got no response, but whose resources exist.
    pub(super) fn confirm_creations(&mut self, observed: &Observation, out: &mut Vec<Effect>) {
        if self.journal.in_flight.is_empty() {
            return;
        }
        let listed: BTreeSet<_> = observed
            .listed()
            .map(|(_, resource)| &resource.id)
            .collect();
        let created = |id: &ResourceId| exists(observed, &listed, id);
        for entry in self.journal.confirmations(created) {
            self.record(entry, out);
        }
    }

    /// Confirms the tag updates that got no response, but have taken effect. No later plan would repeat them.
    pub(super) fn confirm_tag_updates(&mut self, observed: &Observation, out: &mut Vec<Effect>) {
        for (_, listed) in observed.listed() {
            if listed.kind == Kind::Machine
                && self.journal.in_flight.get(&listed.id) == Some(&Verb::Update)
                && !listed.fields.contains_key(ProviderResource::OUTDATED_TAGS)
            {
                let (resource, verb) = (listed.id.clone(), Verb::Update);
                self.record(JournalEntry::Confirmed { resource, verb }, out);
            }
        }
    }

    /// Confirms machines that were prepared by a call without a response, although a later attempt failed. Without this
    /// entry, such a machine would count as new once it becomes unreachable, and would never be repaired.
    pub(super) fn confirm_preparations(&mut self, observed: &Observation, out: &mut Vec<Effect>) {
        for machine in observed.machines.keys() {
            if self.journal.is_unprepared(machine)
                && observed.installed(machine, Kind::Host).is_some()
            {
                let (resource, verb) = (machine.child("host"), Verb::Create);
                self.record(JournalEntry::Confirmed { resource, verb }, out);
            }
        }
    }

    /// Confirms a `kubeadm init` that got no response, but has succeeded.
    pub(super) fn confirm_init(&mut self, observed: &Observation, out: &mut Vec<Effect>) {
        if observed.cluster().is_none() || self.journal.initialised {
            return;
        }
        let in_flight = self
            .journal
            .in_flight
            .iter()
            .find(|(_, verb)| **verb == Verb::Init);
        let Some((resource, verb)) = in_flight.map(|(id, verb)| (id.clone(), *verb)) else {
            return;
        };
        self.record(JournalEntry::Confirmed { resource, verb }, out);
    }

    /// Records the cluster's CAs when it first responds. In a rotation, the new CAs are announced before anything uses
    /// them, and pinned once nothing trusts the old ones.
    pub(super) fn pin_ca(&mut self, observed: &Observation, out: &mut Vec<Effect>) {
        let Some(view) = observed.cluster() else {
            return;
        };
        let is_announced = |ca| self.journal.next_ca == Some(ca);
        if let Some(ca) = view.ca.as_deref().copied()
            && (self.journal.ca.is_none() || is_announced(ca))
        {
            self.record(JournalEntry::CaPinned { ca }, out);
        }
        if let Some(ca) = view.next_ca.as_deref().copied()
            && self.journal.next_ca != Some(ca)
            && self.journal.ca.is_some_and(|pinned| pinned != ca)
        {
            self.record(JournalEntry::CaAnnounced { ca }, out);
        }
    }

    /// Records the mesh peers whose key or address has changed, and those that are gone. A peer whose settings differ
    /// from its spec is recorded only after its update. With `is_adopting`, such a peer is recorded at once, because
    /// without an entry the other machines would drop it until the update.
    pub(super) fn update_peers(
        &mut self,
        desired: &Desired,
        observed: &Observation,
        is_adopting: bool,
        out: &mut Vec<Effect>,
    ) {
        let addresses = self.machine_addresses(observed);
        let hosts = HostAddresses::of(&observed.history);
        for node in &desired.topology.nodes {
            let Some(Ok(report)) = observed.machines.get(&node.id) else {
                continue;
            };
            // Skip a static host whose address the journal records under a different machine ID. It keeps that ID.
            let existing = node.existing.as_deref();
            if existing.is_some_and(|at| hosts.other_at(&node.id, at).is_some()) {
                continue;
            }
            let peer = desired.with_fingerprint(&node.id.child("peer"));
            let (peer, fingerprint) = peer.expect("every node is a peer");
            let installed = observed.installed(&node.id, Kind::Peer);
            let interim_spec =
                || with_api_port(&desired.topology.manifest, &node.provider, &peer.spec);
            let is_current = is_adopting
                || installed
                    .is_some_and(|it| it == fingerprint || it == interim_spec().fingerprint());
            let Some(key) = report.mesh_key.filter(|_| is_current) else {
                continue;
            };
            let endpoints = addresses.get(&node.id).copied().unwrap_or_default();
            let peer = MeshPeer::new(&node.id, &peer.spec, key, endpoints).expect("a peer's spec");
            if self.journal.peers.get(&node.id) != Some(&peer) {
                self.record(JournalEntry::PeerUpdated { peer }, out);
            }
        }
        let listed: BTreeSet<_> = observed
            .listed()
            .map(|(_, resource)| &resource.id)
            .collect();
        let all_responded = observed.providers.values().all(Result::is_ok);
        let is_static = |id: &ResourceId| {
            self.journal.prepared.contains(id) && !self.journal.created.contains(id)
        };
        let is_present =
            |id: &ResourceId| desired.get(id).is_some() || listed.contains(id) || is_static(id);
        let recorded = self.journal.peers.keys().filter(|_| all_responded);
        let gone: Vec<_> = recorded.filter(|id| !is_present(id)).cloned().collect();
        for machine in gone {
            self.record(JournalEntry::PeerRemoved { machine }, out);
        }
    }
}

/// Whether the observation shows a resource: at a provider, on a machine, or in the cluster. `listed` has the IDs of
/// all resources that providers list.
fn exists(observed: &Observation, listed: &BTreeSet<&ResourceId>, id: &ResourceId) -> bool {
    let machine = id.machine();
    let installed = || match observed.machines.get(&machine) {
        Some(Ok(view)) => view.installed.iter().any(|(kind, _)| {
            let part = kind.on_machine();
            part.is_some_and(|part| machine.child(part) == *id)
        }),
        Some(Err(_)) | None => false,
    };
    let storage = || {
        let found = observed
            .cluster()
            .is_some_and(|view| view.storage.is_some());
        found && id.as_str().matches('/').count() == 1 && id.as_str().ends_with("/storage")
    };
    listed.contains(id) || installed() || storage() || observed.addon(id).is_some()
}
