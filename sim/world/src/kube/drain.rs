//! Drain: cordons a node, evicts its pods within their budgets, and waits until they are gone.
//!
//! As in `kubectl drain`, a refused eviction is retried every 5 s. A pod on an unreachable node counts as gone once it
//! is evicted, as in Cluster API. The budget of a workload allows one missing pod by default. This module does not
//! depend on what happens to the machine.

use super::env::{DrainOutcome, ElectedComponent};
use super::ids::PodId;
use super::{ApiCaller, KubeEnv, KubeEvent, SimKube};
use crate::ids::EndpointId;
use quorate_manifest::time::Time;
use quorate_placement::Taint;

#[derive(Debug, Clone)]
pub(super) struct RunningDrain {
    /// The drain's sequence number, so that timers of earlier drains are ignored.
    epoch: u32,
    deadline: Time,
    /// If the drain prepares the node for these taints, the pods that tolerate them stay.
    taints: Option<Vec<Taint>>,
}

impl SimKube {
    /// Starts to drain a node. [`KubeEnv::drained`] reports the outcome, but never before this returns. Returns false
    /// if the node is already being drained. A node that does not exist counts as drained.
    pub fn drain<G: KubeEnv>(&mut self, env: &mut G, machine: EndpointId) -> bool {
        self.drain_for(env, machine, None)
    }

    /// Like [`Self::drain`], but with `taints` it evicts only the pods that do not tolerate them.
    pub fn drain_for<G: KubeEnv>(
        &mut self,
        env: &mut G,
        machine: EndpointId,
        taints: Option<Vec<Taint>>,
    ) -> bool {
        if let Some(running) = self.drains.get_mut(&machine) {
            running.taints = taints;
            return false;
        }
        self.cordon(machine);
        self.drains_started += 1;
        let epoch = self.drains_started;
        let deadline = env.now() + self.settings.drain_timeout;
        self.drains.insert(
            machine,
            RunningDrain {
                epoch,
                deadline,
                taints,
            },
        );
        env.after(self.settings.sync_lag, KubeEvent::Drain { machine, epoch });
        true
    }

    /// Whether a drain of this node is running.
    #[must_use]
    pub fn draining(&self, machine: EndpointId) -> bool {
        self.drains.contains_key(&machine)
    }

    pub(super) fn on_drain<G: KubeEnv>(&mut self, env: &mut G, machine: EndpointId, epoch: u32) {
        let current = |drain: &&RunningDrain| drain.epoch == epoch;
        let Some(drain) = self.drains.get(&machine).filter(current).cloned() else {
            return;
        };
        if self.node(machine).is_none_or(|node| node.removed) {
            self.end_drain(env, machine, DrainOutcome::Done);
            return;
        }
        let mut refused = !env.api_writable(ApiCaller::Operator);
        if !refused {
            refused = self.evict_within_budgets(env, machine, &drain);
        }
        let node = self.node(machine).expect("an eviction leaves the node");
        let node_ready = node.ready;
        let blocks_drain =
            |id: &PodId| self.must_evict(*id, &drain) && (node_ready || !self.pods[id].terminating);
        let has_pods = node.pods.iter().any(blocks_drain);
        if !has_pods || env.now() >= drain.deadline {
            let stuck = has_pods.then_some(DrainOutcome::Stuck);
            self.end_drain(env, machine, stuck.unwrap_or(DrainOutcome::Done));
            return;
        }
        let wait = if refused {
            self.settings.drain_retry
        } else {
            self.settings.drain_poll
        };
        env.after(wait, KubeEvent::Drain { machine, epoch });
    }

    fn must_evict(&self, id: PodId, drain: &RunningDrain) -> bool {
        match &drain.taints {
            Some(taints) => self.is_drained_for(id, taints),
            None => self.is_evicted_by_drain(id),
        }
    }

    fn end_drain<G: KubeEnv>(&mut self, env: &mut G, machine: EndpointId, outcome: DrainOutcome) {
        let drain = self.drains.remove(&machine);
        assert!(drain.is_some(), "a drain ends once");
        env.drained(machine, outcome);
    }

    /// Aborts a running drain, because the node was uncordoned.
    pub(super) fn abort_drain<G: KubeEnv>(&mut self, env: &mut G, machine: EndpointId) {
        if self.draining(machine) {
            self.end_drain(env, machine, DrainOutcome::Stuck);
        }
    }

    /// Evicts the pods that their budgets allow now. Returns whether a pod had to stay.
    fn evict_within_budgets<G: KubeEnv>(
        &mut self,
        env: &mut G,
        machine: EndpointId,
        drain: &RunningDrain,
    ) -> bool {
        let controller_works = self.component_works(env, ElectedComponent::ControllerManager);
        let node = self.node(machine).expect("the caller drains it");
        let live = |id: &&PodId| !self.pods[*id].terminating && self.must_evict(**id, drain);
        let pods: Vec<PodId> = node.pods.iter().filter(live).copied().collect();
        let mut refused = false;
        for id in pods {
            if self.eviction_refusal(id, controller_works).is_none() {
                self.evict(env, id, self.pods[&id].workload, machine);
            } else {
                refused = true;
            }
        }
        refused
    }
}
