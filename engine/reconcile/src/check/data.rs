//! The check of data: the guard for copies allows each drain, reboot, reset and deletion in the state that the
//! steps before it leave.

use super::PlanCheck;
use crate::data_guard::{DataGuard, Disruption};
use crate::plan::{Step, WaitCondition};
use quorate_manifest::manifest::Role;
use quorate_model::call::Verb;
use quorate_model::resource::{Kind, ResourceSpec};

impl PlanCheck<'_> {
    /// Follows the plan. Steps on machines with copies have to wait for each other, so their order in the plan
    /// is the only one in which they can run.
    pub(super) fn copies(&mut self) {
        let Some(observed) = DataGuard::observed(self.observed) else {
            return self.unseen_replicas();
        };
        self.volume_moves();
        let mut copies = observed.clone();
        let mut last: Option<usize> = None;
        for (at, step) in self.plan.steps.iter().enumerate() {
            if step.moves_volumes() {
                copies.note_move(step.resource.clone());
                continue;
            }
            let machine = step.resource.machine();
            let disruption = least_disruption(step);
            if let Some(disruption) = disruption {
                let is_node = self.nodes.contains_key(&machine);
                if is_node || observed.is_concerned(&machine, Disruption::Destroy) {
                    self.ask_guard(at, disruption, &copies);
                }
            }
            self.replicas(at, &observed);
            let moved = step.until.and_then(WaitCondition::ends);
            let takes_turn = match disruption {
                Some(disruption) => observed.is_concerned(&machine, disruption),
                None if moved.is_some() => observed.is_concerned(&machine, Disruption::Evacuate),
                None => step.ends_drain() && last.is_some_and(|last| self.drains(last, step)),
            };
            if takes_turn
                && let Some(before) = last.replace(at)
                && !self.requires(at, before)
            {
                let (title, other) = (step.title(), self.plan.steps[before].title());
                let text =
                    format!("{title} affects volume replicas, but does not wait for {other}");
                self.report(at, text);
            }
            // Copies have moved only when the plan has waited for that.
            let done =
                disruption.filter(|it| !matches!(it, Disruption::Evacuate | Disruption::Retire));
            if let Some(done) = done.or(moved) {
                copies.disrupt(&machine, done);
            }
            if step.ends_drain() {
                copies.resume(&machine);
            }
        }
    }

    /// Primaries are switched away before their replicas are interrupted or given up, and the wait for successors
    /// follows that.
    fn replicas(&mut self, at: usize, observed: &DataGuard<'_>) {
        let step = &self.plan.steps[at];
        let machine = step.resource.machine();
        let replicas = machine.child("replicas");
        if step.until == Some(WaitCondition::Replicated) {
            self.must_follow(at, Verb::Retire, &replicas);
        }
        let asked = step.data.as_ref().map(|data| data.disruption);
        let takes_replicas = matches!(asked, Some(Disruption::Interrupt | Disruption::Retire));
        if takes_replicas && observed.needs_switchover(&machine, &self.plan.consent) {
            self.must_follow(at, Verb::SwitchOver, &replicas);
        }
    }

    /// Whether the step at `at` drains the machine of another one.
    fn drains(&self, at: usize, other: &Step) -> bool {
        let step = &self.plan.steps[at];
        step.verb == Verb::Drain && step.resource.machine() == other.resource.machine()
    }

    fn ask_guard(&mut self, at: usize, disruption: Disruption, copies: &DataGuard<'_>) {
        let step = &self.plan.steps[at];
        let (title, machine) = (step.title(), step.resource.machine());
        let asked = step.data.as_ref().map(|data| data.disruption);
        let asks_for_more =
            (disruption, asked) == (Disruption::Interrupt, Some(Disruption::Destroy));
        if asked != Some(disruption) && !asks_for_more {
            self.report(at, format!("{title} bypasses the data guard"));
        }
        // The executor waits for the end of a rebuild.
        let refusal = copies.allow(&machine, disruption, &self.plan.consent).err();
        if let Some(refusal) = refusal.filter(|refusal| !refusal.passes()) {
            self.report(at, format!("{title} is refused: {refusal}"));
        }
    }

    /// While the cluster does not answer, any worker may have a last copy. One that does not answer either is
    /// known only by what the plan makes in its place.
    fn unseen_replicas(&mut self) {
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
            let mut own = self.by_resource.get(&machine).into_iter().flatten();
            if step.removes_machine()
                && history.prepared.contains(&machine)
                && !DataGuard::is_given_up(&machine, &self.plan.consent)
                && (self.observed.installed(&machine, Kind::Worker).is_some()
                    || own.any(|other| is_worker(&self.plan.steps[*other])))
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

/// What a step does to copies by itself, whatever follows it.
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
