//! Delays replacements that wait for other lost pods: those of a webhook, an autoscaler, a CSI attacher, a registry or
//! their own StatefulSet. These components can also wait for each other.

use super::awaited::AwaitedComponent;
use super::input::Evaluator;
use super::outcome::LossOutcome;
use super::pod_outcome::{CauseKind, PodOutcome};
use quorate_placement::Pod;
use std::collections::BTreeMap;

/// For each awaited component, when it works again, or `None` if it never goes down.
type States = Vec<Option<PodOutcome>>;

fn stays_down(state: Option<&PodOutcome>) -> bool {
    matches!(state, Some(PodOutcome::Never(..)))
}

impl Evaluator {
    pub(super) fn add_waits(&self, outcome: &mut LossOutcome) {
        let mut awaited =
            Vec::from_iter(self.awaited().filter(|it| it.recovery(outcome).is_some()));
        if awaited.is_empty() {
            self.wait_for_predecessors(outcome);
            return self.apply_unblocked_pods(outcome);
        }
        let base_outcomes = outcome.pod_outcomes.clone();
        let states = self.settle(&awaited, None, &base_outcomes, outcome);
        let down_indices =
            Vec::from_iter((0..states.len()).filter(|it| stays_down(states[*it].as_ref())));
        for at in &down_indices {
            // The component is deadlocked if it would recover provided that no pod waited for it.
            let mut trial = outcome.clone();
            self.settle(&awaited, Some(*at), &base_outcomes, &mut trial);
            let is_deadlocked = !stays_down(awaited[*at].recovery(&trial).as_ref());
            awaited[*at].explain(outcome, is_deadlocked);
        }
        if !down_indices.is_empty() {
            self.wait(&awaited, &states, &base_outcomes, outcome);
        }
    }

    /// Computes a fixed point: starts with all awaited components down, and repeats until no more of them recover. No
    /// pod waits for the component at index `exempt`. Returns the states that the outcome is based on.
    fn settle(
        &self,
        awaited: &[AwaitedComponent<'_>],
        exempt: Option<usize>,
        base: &BTreeMap<Pod, PodOutcome>,
        outcome: &mut LossOutcome,
    ) -> States {
        let never = PodOutcome::Never(CauseKind::Deadlock, String::new());
        let counted = |at: usize| Some(&awaited[at]).filter(|_| exempt != Some(at));
        let mut states: States = (0..awaited.len())
            .map(|at| counted(at).map(|_| never.clone()))
            .collect();
        for round in (0..=awaited.len()).rev() {
            self.wait(awaited, &states, base, outcome);
            let next = (0..awaited.len()).map(|at| match counted(at)?.recovery(outcome)? {
                PodOutcome::Never(..) => Some(never.clone()),
                pod_outcome => Some(pod_outcome),
            });
            let next: States = next.collect();
            if next == states || round == 0 {
                break;
            }
            states = next;
        }
        states
    }

    /// Delays the replacements by the awaited components. `base` has their outcomes without any wait.
    fn wait(
        &self,
        awaited: &[AwaitedComponent<'_>],
        states: &States,
        base: &BTreeMap<Pod, PodOutcome>,
        outcome: &mut LossOutcome,
    ) {
        outcome.pod_outcomes.clone_from(base);
        let new_pods = std::mem::take(&mut outcome.new_pods);
        for pod in new_pods.keys() {
            let behavior = &self.behaviors[pod.template.0];
            for (component, state) in awaited.iter().zip(states) {
                if let Some(pod_outcome) = state
                    .as_ref()
                    .and_then(|it| component.delay(it, *pod, behavior, &new_pods))
                {
                    outcome.worsen(*pod, pod_outcome);
                }
            }
        }
        outcome.new_pods = new_pods;
        self.wait_for_predecessors(outcome);
        self.apply_unblocked_pods(outcome);
    }

    /// Returns pairs of consecutive `pods`, by ordinal, that belong to the same ordered StatefulSet.
    pub(crate) fn consecutive_pods<'p>(
        &self,
        pods: impl Iterator<Item = &'p Pod>,
    ) -> Vec<(Pod, Pod)> {
        let pods = pods.filter_map(|pod| Some((*self.ordinals.get(pod)?, *pod)));
        let mut pods: Vec<_> = pods.collect();
        pods.sort_unstable();
        let pairs = pods.iter().zip(pods.iter().skip(1));
        pairs
            .filter_map(|(((set, _), previous), ((next_set, _), pod))| {
                (set == next_set).then_some((*previous, *pod))
            })
            .collect()
    }

    fn wait_for_predecessors(&self, outcome: &mut LossOutcome) {
        for (previous, pod) in &self.consecutive_pods(outcome.pod_outcomes.keys()) {
            if let Some(new) = outcome.new_pods.get(pod) {
                let wait = self.behaviors[previous.template.0].min_ready + new.ready_after;
                let pod_outcome = outcome.pod_outcomes[previous]
                    .clone()
                    .map_time(|ready| ready + wait);
                outcome.worsen(*pod, pod_outcome);
            }
        }
    }
}
