//! Resolves the desired resources given the existing machines, and decides which machines keep their number in a pool.
//!
//! Used by the engine and by commands that only show a plan.

use super::surge::surge;
use crate::quorum::{FailureTolerance, Policy};
use quorate_manifest::manifest::{Manifest, Role};
use quorate_model::call::{MachineState, ProviderResource};
use quorate_model::graph::Desired;
use quorate_model::observation::{Observation, ProviderView};
use quorate_model::resource::{Kind, ResourceId};
use quorate_model::topology::{MeshFull, Node, Topology, TopologyInputs};
use std::collections::BTreeSet;
use std::sync::Arc;

/// A cache of the last resolved cluster, which is reused while the manifest and the inputs are unchanged.
#[derive(Debug, Clone, Default)]
pub(super) struct ResolvedCluster(Option<(Arc<Manifest>, TopologyInputs, Desired)>);

/// Returns the desired resources. Machines that match the manifest keep their numbers, and the others are replaced by
/// machines with new numbers. Networks keep their address ranges.
///
/// # Errors
/// If the mesh has no address left.
pub fn resolve_desired(
    manifest: &Arc<Manifest>,
    inputs: TopologyInputs,
    observed: &Observation,
) -> Result<Desired, MeshFull> {
    ResolvedCluster::default().desired(manifest, inputs, observed)
}

impl ResolvedCluster {
    /// The desired resources, as last resolved.
    pub(super) fn last(&self) -> Option<&Desired> {
        self.0.as_ref().map(|(_, _, desired)| desired)
    }

    /// See [`resolve_desired`].
    pub(super) fn desired(
        &mut self,
        manifest: &Arc<Manifest>,
        mut inputs: TopologyInputs,
        observed: &Observation,
    ) -> Result<Desired, MeshFull> {
        let usable = observed.usable_machines().map(|machine| machine.id.clone());
        inputs.existing.extend(usable);
        inputs.networks = observed.networks();
        inputs.gone = gone_machines(observed);
        loop {
            inputs.surge = surge(manifest, &inputs, observed);
            let desired = self.resolve(manifest, &inputs)?;
            let outdated = outdated_machines(&desired, observed);
            if outdated.iter().all(|id| inputs.retired.contains(id)) {
                return Ok(desired);
            }
            inputs.retired.extend(outdated);
        }
    }

    fn resolve(
        &mut self,
        manifest: &Arc<Manifest>,
        inputs: &TopologyInputs,
    ) -> Result<Desired, MeshFull> {
        if let Some((last_manifest, last_inputs, desired)) = &self.0
            && Arc::ptr_eq(last_manifest, manifest)
            && last_inputs == inputs
        {
            return Ok(desired.clone());
        }
        let topology = Topology::resolve(manifest, inputs)?;
        let desired = Desired::of(Arc::new(topology));
        self.0 = Some((Arc::clone(manifest), inputs.clone(), desired.clone()));
        Ok(desired)
    }
}

/// Machines that Quorate has prepared, and that are gone or have failed permanently.
fn gone_machines(observed: &Observation) -> BTreeSet<ResourceId> {
    let prepared = observed.history.prepared.iter();
    let off = prepared.filter(|id| observed.is_off(id));
    let gone = off.filter(|id| runnable_machines(observed).all(|listed| listed.id != **id));
    gone.cloned().collect()
}

/// Listed machines that are running or can be started. What remains of a failed machine may have lost its labels.
fn runnable_machines(observed: &Observation) -> impl Iterator<Item = &ProviderResource> {
    let listed = observed.listed().map(|(_, listed)| listed);
    listed.filter(|listed| listed.kind == Kind::Machine && listed.state != MachineState::Error)
}

/// Machines whose spec or provider is not the desired one. Stopped machines are included, so that no replacement gets
/// their ID.
fn outdated_machines(desired: &Desired, observed: &Observation) -> Vec<ResourceId> {
    let differs = |machine: &&ProviderResource| {
        let expected = desired.with_fingerprint(&machine.id);
        expected.is_some_and(|(_, expected)| expected != machine.fingerprint)
    };
    let at_provider = |(provider, it): &(&str, &ProviderResource)| {
        desired
            .topology
            .node(&it.id)
            .map(|node| node.provider == *provider)
    };
    let moved = observed
        .listed()
        .filter(|it| at_provider(it) == Some(false));
    // Two providers may be the same account. A machine has not moved if its desired provider lists it too.
    let moved = moved.map(|(_, machine)| machine).filter(|machine| {
        let mut listed = observed.listed();
        !listed.any(|it| it.1.id == machine.id && at_provider(&it) == Some(true))
    });
    let machines = runnable_machines(observed).filter(differs).chain(moved);
    let nodes = desired.topology.nodes.iter();
    let unlisted = nodes.filter(|node| is_at_unreachable_provider(node, observed));
    let ids = machines.map(|machine| &machine.id);
    ids.chain(unlisted.map(|node| &node.id)).cloned().collect()
}

/// Whether a machine with this name was created at another provider, whose API does not respond. That machine is not
/// lost, and its replacement must not be mistaken for a surplus machine.
fn is_at_unreachable_provider(node: &Node, observed: &Observation) -> bool {
    let is_unreachable = |provider: &str| matches!(observed.providers.get(provider), Some(Err(_)));
    let peer = observed.history.peers.get(&node.id);
    peer.is_some_and(|peer| is_unreachable(peer.provider()))
        && observed.provider_view(&node.provider, &node.id) == Some(ProviderView::Absent)
}

/// The policy for the quorum guard. The desired number of control plane nodes is a lower limit, unless the manifest
/// asks for fewer than currently exist.
#[must_use]
pub fn quorum_policy(desired: &Desired, observed: &Observation, force: bool) -> Policy {
    let declared = desired.topology.with_role(Role::ControlPlane).count() as u32;
    let voters = observed
        .cluster()
        .map_or(0, |cluster| FailureTolerance::of(&cluster.members).voters);
    Policy {
        declared,
        scale_down: declared < voters,
        force,
    }
}
