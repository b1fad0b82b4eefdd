//! Predicts how each step of a plan affects volume replicas, for the executor's data guard and for users.

use super::{DataEffect, Plan, Step, WaitCondition};
use crate::data_guard::{DataGuard, Disruption};
use crate::plan::index::ObservationIndex;
use quorate_model::call::Verb;
use quorate_model::graph::Desired;
use quorate_model::observation::Observation;
use quorate_model::resource::{Kind, ResourceId};
use std::collections::BTreeSet;

/// Marks the steps that the data guard must allow, and records the data tolerance and the losses after each.
pub(super) fn predict(
    plan: &mut Plan,
    desired: &Desired,
    observed: &Observation,
    index: &ObservationIndex<'_>,
) {
    plan.permissions = desired.topology.manifest.spec.volumes.clone();
    let Some(initial_guard) = DataGuard::observed(observed) else {
        return;
    };
    plan.data_tolerance = initial_guard.tolerance();
    let removed: BTreeSet<ResourceId> = (plan.steps.iter().filter(|step| step.removes_machine()))
        .map(|step| step.resource.machine())
        .collect();
    let mut data_guard = initial_guard.clone();
    for step in &mut plan.steps {
        if step.moves_volumes() {
            data_guard.record_move(step.resource.clone());
            continue;
        }
        let machine = step.resource.machine();
        if let Some(completed) = step.until.and_then(WaitCondition::completed_disruption) {
            data_guard.disrupt(&machine, completed);
        }
        // A node without volumes counts too, because it may get a volume before the step runs.
        let may_have_data = index.node(&machine).is_some()
            || initial_guard.must_serialize(&machine, Disruption::Destroy);
        let disruption = disruption_of(step, removed.contains(&machine));
        if let Some(disruption) = disruption.filter(|d| may_have_data || *d == Disruption::Forget) {
            let accepted = data_guard.allow(&machine, disruption, &plan.permissions);
            let mut accepted = accepted.unwrap_or_default();
            let removes_replicas = step.removes_machine() || disruption == Disruption::Forget;
            if removes_replicas {
                data_guard.disrupt(&machine, disruption);
            } else {
                accepted.lost.clear();
            }
            if step.verb == Verb::Drain || step.resource.is_system() {
                data_guard.disrupt(&machine, Disruption::Interrupt);
            }
            let has_volume_replicas = initial_guard.must_serialize(&machine, disruption);
            step.data = Some(Box::new(DataEffect {
                disruption,
                tolerance: has_volume_replicas
                    .then(|| data_guard.tolerance())
                    .flatten(),
                lost: accepted.lost.into_iter().collect(),
                interrupted: accepted.interrupted.into_iter().collect(),
            }));
        }
        if step.ends_drain() {
            data_guard.resume(&machine);
        }
    }
}

/// `removed` is true if the plan deletes or resets the step's machine.
fn disruption_of(step: &Step, removed: bool) -> Option<Disruption> {
    match (step.verb, step.kind) {
        (Verb::Evacuate, _) => Some(Disruption::Evacuate),
        (Verb::SwitchOver, _) => Some(Disruption::SwitchOver),
        (Verb::Retire, _) => Some(Disruption::Retire),
        (Verb::Delete, Kind::StorageNode) => Some(Disruption::Forget),
        (Verb::Drain, _)
        | (Verb::Delete, Kind::Machine | Kind::Host | Kind::Worker | Kind::ControlPlane)
            if removed =>
        {
            Some(Disruption::Destroy)
        }
        (Verb::Drain, _) => Some(Disruption::Interrupt),
        (Verb::Update, _) if step.resource.is_system() => Some(Disruption::Interrupt),
        _ => None,
    }
}
