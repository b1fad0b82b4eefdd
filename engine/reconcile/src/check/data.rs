//! Checks data safety: the data guard must allow each drain, reboot, reset and deletion in the state that the earlier
//! steps leave.

use super::PlanCheck;
use crate::data_guard::{DataGuard, Disruption};
use crate::plan::{Step, WaitCondition};
use quorate_manifest::manifest::Role;
use quorate_model::call::Verb;
use quorate_model::resource::{Kind, ResourceSpec};

impl PlanCheck<'_> {
    /// Replays the plan against the data guard. Steps on machines with volume replicas must depend on each other, so
    /// the order in the plan is the only order in which they can run.
    pub(super) fn data_safety(&mut self) {
        let Some(initial_guard) = DataGuard::observed(self.observed) else {
            return self.unobserved_replicas();
        };
        self.volume_moves();
        let mut guard = initial_guard.clone();
        let mut last_serialized: Option<usize> = None;
        for (at, step) in self.plan.steps.iter().enumerate() {
            if step.moves_volumes() {
                guard.record_move(step.resource.clone());
                continue;
            }
            let machine = step.resource.machine();
            let disruption = least_disruption(step);
            if let Some(disruption) = disruption {
                let is_node = self.ready_nodes.contains_key(&machine);
                if is_node || initial_guard.must_serialize(&machine, Disruption::Destroy) {
                    self.consult_guard(at, disruption, &guard);
                }
            }
            self.database_replicas(at, &initial_guard);
            let awaited_disruption = step.until.and_then(WaitCondition::completed_disruption);
            let must_serialize = match disruption {
                Some(disruption) => initial_guard.must_serialize(&machine, disruption),
                None if awaited_disruption.is_some() => {
                    initial_guard.must_serialize(&machine, Disruption::Evacuate)
                }
                None => {
                    step.ends_drain()
                        && last_serialized
                            .is_some_and(|last_serialized| self.drains(last_serialized, step))
                }
            };
            if must_serialize
                && let Some(previous) = last_serialized.replace(at)
                && !self.depends_on(at, previous)
            {
                let (title, other) = (step.title(), self.plan.steps[previous].title());
                let text =
                    format!("{title} affects volume replicas, but does not wait for {other}");
                self.report(at, text);
            }
            // An evacuation or a retirement takes effect only at the step that waits for it to finish.
            let immediate_disruption =
                disruption.filter(|it| !matches!(it, Disruption::Evacuate | Disruption::Retire));
            if let Some(immediate_disruption) = immediate_disruption.or(awaited_disruption) {
                guard.disrupt(&machine, immediate_disruption);
            }
            if step.ends_drain() {
                guard.resume(&machine);
            }
        }
    }

    /// Checks that a database's primary is interrupted or removed only after a switchover, and that the wait for
    /// replacement replicas depends on the removal of the old ones.
    fn database_replicas(&mut self, at: usize, initial_guard: &DataGuard<'_>) {
        let step = &self.plan.steps[at];
        let machine = step.resource.machine();
        let replicas = machine.child("replicas");
        if step.until == Some(WaitCondition::Replicated) {
            self.must_follow(at, Verb::Retire, &replicas);
        }
        let declared = step.data.as_ref().map(|data| data.disruption);
        let stops_replicas = matches!(declared, Some(Disruption::Interrupt | Disruption::Retire));
        if stops_replicas && initial_guard.needs_switchover(&machine, &self.plan.permissions) {
            self.must_follow(at, Verb::SwitchOver, &replicas);
        }
    }

    /// Whether the step at `at` drains the machine of `other`.
    fn drains(&self, at: usize, other: &Step) -> bool {
        let step = &self.plan.steps[at];
        step.verb == Verb::Drain && step.resource.machine() == other.resource.machine()
    }

    fn consult_guard(&mut self, at: usize, disruption: Disruption, guard: &DataGuard<'_>) {
        let step = &self.plan.steps[at];
        let (title, machine) = (step.title(), step.resource.machine());
        let declared = step.data.as_ref().map(|data| data.disruption);
        let is_stricter =
            (disruption, declared) == (Disruption::Interrupt, Some(Disruption::Destroy));
        if declared != Some(disruption) && !is_stricter {
            self.report(at, format!("{title} bypasses the data guard"));
        }
        // A transient refusal, such as a running rebuild, is not a problem: the executor waits for it to clear.
        let refusal = guard
            .allow(&machine, disruption, &self.plan.permissions)
            .err();
        if let Some(refusal) = refusal.filter(|refusal| !refusal.is_transient()) {
            self.report(at, format!("{title} is refused: {refusal}"));
        }
    }

    /// Reports the removal of worker nodes while the cluster is unreachable, because any of them may have the last
    /// replica of a volume. If the machine is unreachable too, only the spec of its planned replacement shows that it
    /// is a worker node.
    fn unobserved_replicas(&mut self) {
        let history = &self.observed.history;
        if !history.initialised {
            return;
        }
        for (at, step) in self.plan.steps.iter().enumerate() {
            let machine = step.resource.machine();
            let is_worker = |other: &Step| {
                let spec = other.desired.as_ref().map(|desired| &desired.spec);
                matches!(spec, Some(ResourceSpec::Machine { roles, .. }) if roles.contains(&Role::Worker))
            };
            let mut machine_steps = self.by_resource.get(&machine).into_iter().flatten();
            if step.removes_machine()
                && history.prepared.contains(&machine)
                && !DataGuard::may_lose_all(&machine, &self.plan.permissions)
                && (self.observed.installed(&machine, Kind::Worker).is_some()
                    || machine_steps.any(|other| is_worker(&self.plan.steps[*other])))
            {
                let title = step.title();
                let text = format!(
                    "{title} may destroy the last replica of a volume: the cluster is unreachable"
                );
                self.report(at, text);
            }
        }
    }
}

/// Returns the disruption that a step alone causes to replicas, regardless of the steps that follow.
fn least_disruption(step: &Step) -> Option<Disruption> {
    match (step.verb, step.kind) {
        (Verb::Delete, Kind::Machine | Kind::Host) => Some(Disruption::Destroy),
        (Verb::Delete, Kind::StorageNode) => Some(Disruption::Forget),
        (Verb::Evacuate, _) => Some(Disruption::Evacuate),
        (Verb::SwitchOver, _) => Some(Disruption::SwitchOver),
        (Verb::Retire, _) => Some(Disruption::Retire),
        (Verb::Drain, _) => Some(Disruption::Interrupt),
        (Verb::Update, Kind::Host) if step.resource.is_system() => Some(Disruption::Interrupt),
        _ => None,
    }
}
