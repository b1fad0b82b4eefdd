//! Makes the plan for an observation without executing it. The observation may also be a saved one, or describe a
//! cluster that exists only in a manifest.
//!
//! This module decides nothing itself: it gives the observation to an engine, which makes the plan.

use super::{Engine, Mode, Removals, ScalingStatus, Task};
use crate::check::Problem;
use crate::exec::{QuorumRules, RunLimits};
use crate::journal::JournalState;
use crate::plan::Plan;
use crate::quorum::Policy;
use quorate_manifest::manifest::Manifest;
use quorate_manifest::time::{Span, Time};
use quorate_model::etcd_version::etcd_version;
use quorate_model::fixed_settings::FixedSetting;
use quorate_model::graph::Desired;
use quorate_model::observation::Observation;
use quorate_model::random::Seed;
use quorate_model::topology::MeshFull;
use std::collections::BTreeMap;
use std::sync::Arc;

/// The plan for the last observation, before anything is done.
#[derive(Debug, Clone)]
pub struct Preview {
    /// The desired resources, or `None` if the cluster is to be destroyed.
    pub desired: Option<Desired>,
    /// The plan. Its fingerprint is the value for [`super::Task::approved`].
    pub plan: Plan,
    /// The problems that would prevent the plan's execution.
    pub problems: Vec<Problem>,
    /// Immutable settings that the manifest changes. If there are any, the plan has no steps.
    pub refused: Vec<FixedSetting>,
    /// What the plan removes because of the manifest.
    pub removals: Removals,
    /// The pods and nodes that the autoscaler does not act on.
    pub scaling: ScalingStatus,
}

impl Engine {
    /// Plans for the last observation as an engine in this mode would, without changing anything.
    ///
    /// # Errors
    /// If the mesh has fewer addresses than there should be nodes.
    ///
    /// # Panics
    /// If the engine has not made an observation yet; see [`Mode::Observe`].
    pub fn preview(&self, mode: Mode) -> Result<Preview, MeshFull> {
        let mut observed = self.observation.clone().expect("the engine has observed");
        let (candidate, removals) = self.plan_dry_run(Time::ZERO, mode, &mut observed)?;
        Ok(Preview {
            problems: candidate.problems(&observed),
            desired: candidate.desired,
            plan: candidate.plan,
            refused: candidate.refused,
            removals,
            scaling: candidate.scaling,
        })
    }
}

impl Preview {
    /// Returns the plan that [`Engine::preview`] would make to apply the manifest, given this observation.
    ///
    /// # Errors
    /// If the mesh has fewer addresses than there should be nodes.
    pub fn of(manifest: &Arc<Manifest>, observed: &Observation) -> Result<Self, MeshFull> {
        let policy = Policy {
            declared: 0,
            scale_down: false,
            force: false,
        };
        let version = etcd_version(manifest);
        let task = Task {
            manifest: Arc::clone(manifest),
            mode: Mode::Observe,
            repair_timeout: Span::ZERO,
            limits: RunLimits::new(QuorumRules { version, policy }),
            seed: Seed(0),
            uid: 0,
            approved: None,
            safeguards: None,
        };
        let mut engine = Engine::new(task, &[]);
        engine.journal = reconstruct_journal(observed);
        engine.observation = Some(observed.clone());
        engine.preview(Mode::Apply)
    }
}

/// Reconstructs the journal state at the time of the observation.
pub(super) fn reconstruct_journal(observed: &Observation) -> JournalState {
    let history = &observed.history;
    let reports = observed.machines.iter();
    let reported = reports.filter_map(|(machine, report)| {
        let address = report.as_ref().ok()?.mesh_address?;
        Some((machine.clone(), address))
    });
    let mut addresses: BTreeMap<_, _> = reported.collect();
    let peers = history.peers.values();
    addresses.extend(peers.map(|peer| (peer.machine.clone(), peer.address)));
    JournalState {
        uid: Some(0),
        addresses,
        peers: history.peers.clone(),
        prepared: history.prepared.clone(),
        first_control_plane: history.first_control_plane.clone(),
        initialised: history.initialised,
        created: history.created.clone(),
        ..JournalState::default()
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::tests::{built, three_clouds, titles};

    #[test]
    fn preview_is_empty_for_a_world_as_desired() {
        let manifest = Arc::new(three_clouds());
        let observed = built(&manifest);
        let preview = Preview::of(&manifest, &observed).unwrap();
        assert_eq!(titles(&preview.plan), [""; 0]);
        assert_eq!(preview.plan.blocked, []);

        // A static host is reset, and never deleted.
        let mut fewer = Manifest::clone(&manifest);
        let pools = &mut fewer.spec.node_pools;
        pools.iter_mut().for_each(|pool| pool.hosts.truncate(1));
        let preview = Preview::of(&Arc::new(fewer), &observed).unwrap();
        let titles = titles(&preview.plan);
        assert!(titles.contains(&"delete shop/rack/2/host".to_owned()));
        assert!(!titles.contains(&"delete shop/rack/2".to_owned()));
        assert_eq!(preview.problems, []);
    }
}
