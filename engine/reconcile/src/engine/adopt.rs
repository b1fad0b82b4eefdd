//! Adopting a cluster whose journal was lost: writes a new journal from the last observation.
//!
//! A running cluster's journal needs more than its identity: the mesh addresses, because etcd members and certificates
//! are bound to them; what was created and prepared; which machines are control plane nodes; and that etcd was
//! initialised. Idempotency keys depend on how often a resource was changed, which cannot be observed. So a random salt
//! keeps the new keys from repeating those of the lost journal.

use super::Engine;
use crate::journal::{JournalEntry, JournalState};
use crate::seam::Effect;
use quorate_manifest::manifest::CniName;
use quorate_model::call::{MachineState, Verb};
use quorate_model::graph::{Desired, pod_subnet};
use quorate_model::mesh::MeshPeer;
use quorate_model::observation::Observation;
use quorate_model::resource::{Kind, ResourceId};
use std::collections::BTreeSet;

impl Engine {
    /// Derives entries from the last observation, for a journal that has only the cluster's identity. Unreachable
    /// machines get a new mesh address.
    ///
    /// A real cluster needs a random `key_salt`. Providers identify disks by idempotency keys, so with a key of the
    /// lost state, a new machine could attach or delete a disk that was kept.
    ///
    /// # Panics
    /// If the engine has not made an observation yet; see [`super::Mode::Observe`].
    #[must_use]
    pub fn adopted_entries(&self, key_salt: Option<u64>) -> Vec<JournalEntry> {
        let observed = self.observation.as_ref().expect("the engine has observed");
        let uid = self
            .journal
            .uid
            .expect("an engine that has observed has an identity");
        let mut journal = vec![JournalEntry::Initialised { uid }];
        journal.extend(observed_entries(observed, key_salt));
        let mut adopting_engine = self.clone();
        adopting_engine.journal = JournalState::replay(&journal);
        let mut out = Vec::new();
        // If the mesh has no address left, the next plan reports it.
        if let Ok(desired) = adopting_engine.desired(observed, &mut out) {
            adopting_engine.update_peers(&desired, observed, true, &mut out);
            let surplus = surplus_peers(&desired, observed);
            out.extend(surplus.map(|peer| Effect::Record(JournalEntry::PeerUpdated { peer })));
        }
        let recorded = out.into_iter().filter_map(|effect| match effect {
            Effect::Record(entry) => Some(entry),
            Effect::Call { .. } | Effect::WakeAt(_) | Effect::Notify(_) | Effect::Done(_) => None,
        });
        journal.drain(1..).chain(recorded).collect()
    }
}

/// The mesh peers of machines that are no longer in the manifest, as in the middle of a replacement. Without these
/// peers, the first plan would cut off those machines, along with their pods and etcd members.
fn surplus_peers<'a>(
    desired: &'a Desired,
    observed: &'a Observation,
) -> impl Iterator<Item = MeshPeer> + 'a {
    let spec = &desired.topology.manifest.spec;
    let bridge_cni = spec
        .kubernetes
        .as_ref()
        .filter(|it| it.cni.name == CniName::Bridge);
    let surplus = observed
        .listed()
        .filter(|(_, it)| desired.get(&it.id).is_none());
    surplus.filter_map(move |(provider, machine)| {
        let report = observed.machines.get(&machine.id)?.as_ref().ok()?;
        let (address, region) = (report.mesh_address?, machine.fields.get("region"));
        let mut kinds = report.installed.iter();
        let is_node = kinds.any(|(kind, _)| matches!(kind, Kind::ControlPlane | Kind::Worker));
        let node_bridge = bridge_cni.filter(|_| is_node);
        Some(MeshPeer {
            machine: machine.id.clone(),
            key: report.mesh_key?,
            address,
            port: spec.mesh.port,
            underlay: format!("{provider}/{}", region.map_or("", String::as_str)),
            // The machine is running, so it has no public address only if it is private.
            dial_out: machine.address.is_none() && machine.private.is_some(),
            public: machine.address,
            private: region.and(machine.private),
            pods: node_bridge.map(|it| pod_subnet(spec.mesh.cidr, it.pod_cidr, address)),
        })
    })
}

/// Entries that follow from the observation alone, without the manifest.
fn observed_entries(observed: &Observation, key_salt: Option<u64>) -> Vec<JournalEntry> {
    let confirmed = |resource, verb| JournalEntry::Confirmed { resource, verb };
    let created: BTreeSet<&ResourceId> = observed.listed().map(|(_, found)| &found.id).collect();
    let ids = created.iter().map(|id| (*id).clone());
    let mut entries: Vec<_> = ids.map(|id| confirmed(id, Verb::Create)).collect();
    let reports = observed.machines.values().flatten();
    let last = reports
        .filter_map(|report| Some(report.serial.as_ref()?.run))
        .max();
    if last.is_some() || key_salt.is_some() {
        let last = last.unwrap_or(0);
        entries.push(JournalEntry::RunsAdopted { last, key_salt });
    }
    // A stopped machine was not queried and may have data, so it counts as prepared.
    let listed = observed.listed().map(|(_, found)| found);
    let stopped = listed.filter(|found| found.state == MachineState::Stopped);
    let unqueried = stopped.filter(|found| !observed.machines.contains_key(&found.id));
    entries.extend(unqueried.map(|found| confirmed(found.id.child("host"), Verb::Create)));
    for (machine, response) in &observed.machines {
        let prepared = match response {
            Ok(_) => observed.installed(machine, Kind::Host).is_some(),
            // A created machine that is merely unreachable counts as prepared, so that it is not prepared again.
            Err(_) => created.contains(machine),
        };
        if prepared {
            entries.push(confirmed(machine.child("host"), Verb::Create));
        }
        let address = response.as_ref().ok().and_then(|view| view.mesh_address);
        entries.extend(address.map(|address| JournalEntry::Allocated {
            machine: machine.clone(),
            address,
        }));
        for (kind, part) in [
            (Kind::ControlPlane, "control-plane"),
            (Kind::Worker, "worker"),
        ] {
            if observed.installed(machine, kind).is_some() {
                entries.push(confirmed(machine.child(part), Verb::Create));
            }
        }
    }
    // If a machine has joined the cluster, the cluster was initialised.
    let has_joined = |machine: &&ResourceId| {
        let kinds = [Kind::EtcdMember, Kind::ControlPlane, Kind::Worker];
        let mut installed = kinds.iter().map(|kind| observed.installed(machine, *kind));
        installed.any(|fingerprint| fingerprint.is_some())
    };
    let member = observed.machines.keys().find(has_joined);
    entries.extend(member.map(|machine| confirmed(machine.child("etcd"), Verb::Init)));
    entries
}
