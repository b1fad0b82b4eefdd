//! Replacements that wait for other lost pods: those of a webhook, an autoscaler, a CSI attacher, a
//! registry or their own StatefulSet. These can wait for each other.

use super::awaited::Awaited;
use super::fate::{CauseKind, Fate};
use super::input::Evaluator;
use super::outcome::LossOutcome;
use quorate_placement::Pod;
use std::collections::BTreeMap;

/// For each thing that pods wait for, when it works again, or `None` if it never stops.
type States = Vec<Option<Fate>>;

fn stays_down(state: Option<&Fate>) -> bool {
    matches!(state, Some(Fate::Never(..)))
}

impl Evaluator {
    pub(super) fn add_waits(&self, outcome: &mut LossOutcome) {
        let mut awaited =
            Vec::from_iter(self.awaited().filter(|it| it.recovery(outcome).is_some()));
        if awaited.is_empty() {
            self.wait_for_predecessors(outcome);
            return self.stand_in(outcome);
        }
        let own = outcome.fates.clone();
        let states = self.settle(&awaited, None, &own, outcome);
        let down = Vec::from_iter((0..states.len()).filter(|it| stays_down(states[*it].as_ref())));
        for at in &down {
            // It is in a deadlock if it would recover, were it not for those that wait for it.
            let mut trial = outcome.clone();
            self.settle(&awaited, Some(*at), &own, &mut trial);
            let is_deadlocked = !stays_down(awaited[*at].recovery(&trial).as_ref());
            awaited[*at].explain(outcome, is_deadlocked);
        }
        if !down.is_empty() {
            self.wait(&awaited, &states, &own, outcome);
        }
    }

    /// Begins with everything down that pods wait for, and repeats until no more of it recovers.
    /// Nothing waits for the one at the index `exempt`. Returns the states that the outcome is based on.
    fn settle(
        &self,
        awaited: &[Awaited<'_>],
        exempt: Option<usize>,
        own: &BTreeMap<Pod, Fate>,
        outcome: &mut LossOutcome,
    ) -> States {
        let never = Fate::Never(CauseKind::Deadlock, String::new());
        let counted = |at: usize| Some(&awaited[at]).filter(|_| exempt != Some(at));
        let mut states: States = (0..awaited.len())
            .map(|at| counted(at).map(|_| never.clone()))
            .collect();
        for round in (0..=awaited.len()).rev() {
            self.wait(awaited, &states, own, outcome);
            let next = (0..awaited.len()).map(|at| match counted(at)?.recovery(outcome)? {
                Fate::Never(..) => Some(never.clone()),
                fate => Some(fate),
            });
            let next: States = next.collect();
            if next == states || round == 0 {
                break;
            }
            states = next;
        }
        states
    }

    /// Makes the replacements wait. `own` has their fates without any wait.
    fn wait(
        &self,
        awaited: &[Awaited<'_>],
        states: &States,
        own: &BTreeMap<Pod, Fate>,
        outcome: &mut LossOutcome,
    ) {
        outcome.fates.clone_from(own);
        let new_pods = std::mem::take(&mut outcome.new_pods);
        for pod in new_pods.keys() {
            let behavior = &self.behaviors[pod.template.0];
            for (one, state) in awaited.iter().zip(states) {
                if let Some(fate) = state
                    .as_ref()
                    .and_then(|it| one.delay(it, *pod, behavior, &new_pods))
                {
                    outcome.worsen(*pod, fate);
                }
            }
        }
        outcome.new_pods = new_pods;
        self.wait_for_predecessors(outcome);
        self.stand_in(outcome);
    }

    /// Each of these pods that is in an ordered StatefulSet, with the next of them in the same set.
    pub(crate) fn successions<'p>(&self, pods: impl Iterator<Item = &'p Pod>) -> Vec<(Pod, Pod)> {
        let pods = pods.filter_map(|pod| Some((*self.ordinals.get(pod)?, *pod)));
        let mut pods: Vec<_> = pods.collect();
        pods.sort_unstable();
        let pairs = pods.iter().zip(pods.iter().skip(1));
        pairs
            .filter_map(|(((set, _), before), ((same, _), pod))| {
                (set == same).then_some((*before, *pod))
            })
            .collect()
    }

    fn wait_for_predecessors(&self, outcome: &mut LossOutcome) {
        for (before, pod) in &self.successions(outcome.fates.keys()) {
            if let Some(new) = outcome.new_pods.get(pod) {
                let wait = self.behaviors[before.template.0].min_ready + new.lead;
                let fate = outcome.fates[before].clone().map_time(|ready| ready + wait);
                outcome.worsen(*pod, fate);
            }
        }
    }
}
