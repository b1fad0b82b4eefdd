//! Faults that target the pods of a workload.

use super::{FaultPlan, FaultStep};
use crate::fault::{Fault, FaultTarget};
use crate::kube::RunningContainer;
use crate::obstacle::format_names;
use crate::world::env::KubeReadEnv;
use crate::world::view::WorldView;
use quorate_manifest::text::count_text;
use quorate_model::random::SeededRng;
use std::collections::BTreeSet;

impl WorldView<'_> {
    pub(super) fn plan_pod_kill(&self, fault: &Fault, rng: &mut SeededRng) -> Option<FaultPlan> {
        let target = fault.target.as_ref()?;
        let name = target.workload.as_deref()?;
        let primary = self.primary_of(name);
        let is_primary = |container: &RunningContainer| Some(*container) == primary;
        let victims = target
            .pick
            .pick(self.containers_at(target), is_primary, rng);
        let steps = victims
            .iter()
            .map(|it| FaultStep::KillPod(it.pod))
            .collect();
        let machines: BTreeSet<&str> = victims
            .iter()
            .map(|it| self.shared.label(it.machine))
            .collect();
        let pods = count_text(victims.len(), "pod");
        (!victims.is_empty()).then(|| {
            FaultPlan::new(
                steps,
                format!("{pods} of {name} on {}: killed", format_names(machines)),
            )
        })
    }

    /// The containers of a target's workload, on the machines that match the target's other fields.
    pub(super) fn containers_at(&self, target: &FaultTarget) -> Vec<RunningContainer> {
        let selector = target.without_workload();
        let mut all = self.containers_of(target.workload.as_deref().unwrap_or_default());
        all.retain(|container| self.matches_target(&selector, container.machine));
        all
    }

    /// The container of a database's primary, if it runs.
    pub(super) fn primary_of(&self, workload: &str) -> Option<RunningContainer> {
        let (_, primary) = self
            .databases
            .get(self.kube.workload(workload)?)?
            .primary_pod()?;
        let mut all = self.containers_of(workload).into_iter();
        all.find(|container| container.pod == primary)
    }

    fn containers_of(&self, workload: &str) -> Vec<RunningContainer> {
        let env = KubeReadEnv {
            shared: self.shared,
        };
        let id = self.kube.workload(workload).into_iter();
        id.flat_map(|id| self.kube.containers(&env, id)).collect()
    }
}
