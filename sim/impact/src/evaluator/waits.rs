//! Replacements that wait for other lost pods: those of a webhook, an autoscaler, a CSI attacher or
//! their own StatefulSet. These can wait for each other.

use super::fate::{CauseKind, Fate};
use super::input::{BlockingWebhook, Evaluator};
use super::outcome::{LossOutcome, ReplacementPod};
use quorate_manifest::time::Span;
use quorate_placement::Pod;
use quorate_rules::next_retry;
use std::collections::BTreeMap;

/// Nodes that are lost together become NotReady up to one renewal of their Leases apart.
const LEASE_SKEW: Span = Span::from_secs(10);

impl BlockingWebhook {
    /// Whether all its pods are evicted or stay on lost nodes, before any replacement is placed.
    pub(super) fn loses_all_pods(&self, outcome: &LossOutcome) -> bool {
        let is_lost = |pod| outcome.fates.contains_key(pod) || outcome.new_pods.contains_key(pod);
        self.pods.as_ref().is_some_and(|it| it.iter().all(is_lost))
    }

    /// Whether this pod preempts one of its pods, and so was admitted while that still ran.
    fn is_preempted_by(&self, pod: Pod, new_pods: &BTreeMap<Pod, ReplacementPod>) -> bool {
        let mut own = self.pods.iter().flatten().filter_map(|it| new_pods.get(it));
        own.any(|it| it.preemptor == Some(pod))
    }

    /// When it answers again, or `None` if it never stops.
    fn recovery(&self, outcome: &LossOutcome) -> Option<Fate> {
        match &self.pods {
            Some(pods) => outcome.recovery(pods, 1),
            None => Some(Fate::Unknown(String::new())),
        }
    }

    /// What its own fate means for a replacement, if it is asked about that.
    fn delay(&self, own: &Fate, pod: Pod, new: &ReplacementPod) -> Option<Fate> {
        let for_node = new.from.and_then(|node| self.nodes.get(&node));
        let is_certain = *self.templates.get(&pod.template).max(for_node)?;
        let title = &self.title;
        // A refused controller doubles its pauses, so it may be as late again as it has waited.
        let retried = |back: Span| {
            let refused = back - new.earliest;
            (back + refused).min(new.created + next_retry(refused + LEASE_SKEW))
        };
        Some(match own {
            Fate::Back(_) | Fate::Likely(..) => {
                own.clone().map_time(|back| retried(back) + new.lead)
            }
            Fate::Never(..) if is_certain => Fate::Never(
                CauseKind::Webhook,
                format!("no new pod is admitted, because the {title} fails closed and stays down"),
            ),
            _ => Fate::Unknown(format!(
                "it is not known whether the {title} admits a new pod"
            )),
        })
    }
}

impl Evaluator {
    /// Begins with everything down that pods wait for, and repeats until no more of it recovers.
    pub(super) fn add_waits(&self, outcome: &mut LossOutcome) {
        let gates = self
            .gates
            .iter()
            .filter(|it| it.recovery(outcome).is_some());
        let gates: Vec<&BlockingWebhook> = gates.collect();
        let states_in = |outcome: &LossOutcome| -> Vec<Option<Fate>> {
            let autoscalers = self
                .pools
                .iter()
                .map(|it| outcome.recovery(it.autoscaler.as_ref()?, 1));
            gates
                .iter()
                .map(|it| it.recovery(outcome))
                .chain(autoscalers)
                .chain(self.attachers.iter().map(|it| outcome.recovery(it, 1)))
                .collect()
        };
        let mut states = states_in(outcome);
        let lost = states.iter().flatten().count();
        if lost == 0 {
            self.wait_for_predecessors(outcome);
            return self.stand_in(outcome);
        }
        for state in states.iter_mut().flatten() {
            *state = Fate::Never(CauseKind::Webhook, String::new());
        }
        let (own, new_pods) = (outcome.fates.clone(), outcome.new_pods.clone());
        for _ in 0..=lost {
            outcome.fates.clone_from(&own);
            for (pod, new) in &new_pods {
                let webhooks = gates
                    .iter()
                    .zip(&states)
                    .filter(|it| !it.0.is_preempted_by(*pod, &new_pods));
                let webhooks =
                    webhooks.filter_map(|(gate, state)| gate.delay(state.as_ref()?, *pod, new));
                let autoscaler = new
                    .pool
                    .and_then(|pool| states[gates.len() + pool].as_ref());
                let autoscaler = autoscaler
                    .map(|it| after(it, "it needs a new node, but the autoscaler", new.lead));
                let behavior = &self.behaviors[pod.template.0];
                let attachers = behavior.attachers.iter().filter_map(|at| {
                    let state = states[gates.len() + self.pools.len() + at].as_ref()?;
                    Some(after(
                        state,
                        "its volume has to move, but the CSI attacher",
                        behavior.start,
                    ))
                });
                for fate in webhooks.chain(autoscaler).chain(attachers) {
                    outcome.worsen(*pod, fate);
                }
            }
            self.wait_for_predecessors(outcome);
            self.stand_in(outcome);
            let before = std::mem::replace(&mut states, states_in(outcome));
            if before == states {
                return;
            }
        }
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

/// The fate of a pod that is ready `lead` after a controller is. `who` begins the reason.
fn after(controller: &Fate, who: &str, lead: Span) -> Fate {
    match controller {
        Fate::Never(..) => Fate::Never(CauseKind::Unschedulable, format!("{who} stays down")),
        Fate::Unknown(_) => Fate::Unknown(format!("{who} may stay down")),
        back => back.clone().map_time(|ready| ready + lead),
    }
}
