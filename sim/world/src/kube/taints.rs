//! The taint eviction controller, for a manifest's NoExecute taints. It deletes a pod at once if it does not tolerate a
//! taint, or else after its `tolerationSeconds`, and ignores PodDisruptionBudgets.
//!
//! Follows `pkg/controller/tainteviction` of Kubernetes. The taints of nodes that are not ready are in `lifecycle`.

use super::env::ElectedComponent;
use super::ids::PodId;
use super::{KubeEnv, KubeEvent, SimKube};
use crate::ids::EndpointId;
use quorate_manifest::time::Span;
use quorate_placement::{Taint, TaintEffect};

impl SimKube {
    /// The NoExecute taints that a node was given.
    #[must_use]
    pub fn evicting_taints(&self, machine: EndpointId) -> Vec<Taint> {
        let node = self.node(machine).map(|node| self.scheduler.node(node.id));
        let taints = node.into_iter().flat_map(|node| &node.taints);
        taints
            .filter(|it| it.effect == TaintEffect::NoExecute)
            .cloned()
            .collect()
    }

    /// Whether a node has a pod that these taints would evict, and that a drain could have moved.
    #[must_use]
    pub fn has_pod_evicted_by(&self, machine: EndpointId, taints: &[Taint]) -> bool {
        let mut pods = self.node(machine).into_iter().flat_map(|node| &node.pods);
        pods.any(|id| !self.pods[id].terminating && self.is_drained_for(*id, taints))
    }

    /// Whether a drain for these taints evicts a pod.
    pub(super) fn is_drained_for(&self, id: PodId, taints: &[Taint]) -> bool {
        let template = self.scheduler.template(self.pods[&id].template);
        self.is_evicted_by_drain(id) && template.is_evicted_by(taints)
    }

    /// Updates the eviction timers of a node's pods, because its taints may have changed.
    pub(super) fn update_eviction_timers<G: KubeEnv>(&mut self, env: &mut G, machine: EndpointId) {
        let pods = self.node(machine).into_iter().flat_map(|node| &node.pods);
        for id in Vec::from_iter(pods.copied()) {
            self.update_eviction_timer(env, id, machine);
        }
    }

    /// Starts, shortens or cancels a pod's eviction timer.
    pub(super) fn update_eviction_timer<G: KubeEnv>(
        &mut self,
        env: &mut G,
        id: PodId,
        machine: EndpointId,
    ) {
        let node = self
            .scheduler
            .node(self.node(machine).expect("it has a pod").id);
        let template = self.scheduler.template(self.pods[&id].template);
        let seconds = template.evicted_after(&node.taints);
        let pod = self.pod_mut(id);
        let Some(seconds) = seconds else {
            pod.tolerated_until = None;
            return;
        };
        let wait = Span::from_secs(seconds.min(u32::MAX.into()));
        if pod.tolerated_until.is_none_or(|at| env.now() + wait < at) {
            pod.tolerated_until = Some(env.now() + wait);
            env.after(wait, KubeEvent::Untolerated { pod: id });
        }
    }

    pub(super) fn on_untolerated<G: KubeEnv>(&mut self, env: &mut G, id: PodId) {
        let now = env.now();
        let pod = self.pods.get(&id).filter(|pod| !pod.terminating);
        let Some(pod) = pod.filter(|pod| pod.tolerated_until.is_some_and(|at| at <= now)) else {
            return;
        };
        let (workload, machine) = (pod.workload, pod.node.expect("taints are on nodes"));
        if self.component_works(env, ElectedComponent::ControllerManager) {
            self.evict(env, id, workload, machine)
        } else {
            env.after(Span::from_secs(1), KubeEvent::Untolerated { pod: id })
        }
    }
}
