//! Checks that no step gives a volume a second writer.

use super::PlanCheck;
use crate::plan::{Step, WaitCondition};
use quorate_model::call::Verb;
use quorate_model::resource::Kind;

impl PlanCheck<'_> {
    /// Volumes are detached, and a Node whose pods have attachable volumes is deleted, only after the machine is
    /// fenced: it is gone, was reset, or was seen powered off after the pods were evicted.
    pub(super) fn writers(&mut self, at: usize, step: &Step) {
        let deletes_node =
            step.verb == Verb::Delete && matches!(step.kind, Kind::Worker | Kind::ControlPlane);
        if !deletes_node && step.verb != Verb::Detach {
            return;
        }
        let (machine, cluster) = (step.resource.machine(), self.observed.cluster());
        let may_write = cluster.is_some_and(|it| it.data.writers.contains_key(&machine))
            && (self.listed.contains(&machine) || self.observed.responds(&machine));
        if deletes_node && !may_write {
            return;
        }
        let earlier_steps = |at| {
            let steps = self
                .dependencies(at)
                .into_iter()
                .map(|at| (at, &self.plan.steps[at]));
            steps.filter(|(_, it)| it.resource.machine() == machine)
        };
        let is_fenced = earlier_steps(at).any(|(at, earlier)| match earlier.until {
            Some(WaitCondition::Absent) => true,
            Some(WaitCondition::Off) => earlier_steps(at).any(|(_, it)| it.verb == Verb::Evict),
            _ => (earlier.verb, earlier.kind) == (Verb::Delete, Kind::Host),
        });
        if !is_fenced {
            self.report(
                at,
                format!("{} does not wait until the node is fenced", step.title()),
            );
        }
    }
}
