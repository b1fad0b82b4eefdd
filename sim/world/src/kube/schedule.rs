//! The scheduler's loop: binds pending pods by priority, then in order of creation, and preempts.
//!
//! `quorate_placement` chooses nodes and victims. Running pods are never moved: after an outage they
//! stay on their new nodes.

use super::ids::PodId;
use super::{KubeEnv, KubeNote, SimKube};
use crate::ids::EndpointId;
use quorate_failover::LOST_TAINT;
use quorate_placement::{Cluster, NodeId, NodeState, Pod, Taint, TaintEffect, WhenUnsatisfiable};
use std::cmp::Reverse;
use std::collections::{BTreeMap, BTreeSet};

impl SimKube {
    pub(super) fn schedule_pending<G: KubeEnv>(&mut self, env: &mut G) {
        for (id, machine) in self.choose_nodes(env) {
            let workload = self.pods[&id].workload;
            self.bind(id, machine);
            self.update_eviction_timer(env, id, machine);
            env.note(KubeNote::Bound { workload, machine });
            if self.kubelet_sees_api(env, machine) {
                self.begin_start(env, id);
            } else {
                self.node_mut(machine).expect("just bound").has_pending_work = true;
            }
        }
        for id in self.pending.clone() {
            let pod = self.pod_mut(id);
            if !std::mem::replace(&mut pod.is_unschedulable, true) {
                let workload = pod.workload;
                env.note(KubeNote::Unschedulable { workload });
            }
        }
    }

    /// Binds pending pods in the scheduler's state, and returns their machines.
    fn choose_nodes<G: KubeEnv>(&mut self, env: &mut G) -> Vec<(PodId, EndpointId)> {
        let mut pending: Vec<PodId> = self.pending.iter().copied().collect();
        if pending.is_empty() {
            return Vec::new();
        }
        self.sync_scheduler_nodes();
        for id in &pending {
            self.update_template(*id);
        }
        pending.sort_by_key(|id| Reverse(self.priority(*id)));
        let seed = self.seed.stream("kube", "scheduler").below(u64::MAX);
        let (mut chosen, mut reserved) = (Vec::new(), Vec::new());
        // If one pod of a template fits nowhere, no other pod of that template fits in this pass.
        let mut unplaceable = BTreeSet::new();
        for id in pending {
            let pod = self.scheduler_pod(id);
            if unplaceable.contains(&pod.template) {
                continue;
            }
            if let Some(node) = self.scheduler.best_node(pod, seed) {
                self.scheduler.bind(pod, node);
                chosen.push((id, node));
            } else if let Some(node) = self.preempt(env, id, seed) {
                self.scheduler.bind(pod, node);
                reserved.push((pod, node));
            } else {
                unplaceable.insert(pod.template);
            }
        }
        self.vary_new_workloads(&mut chosen);
        for (pod, node) in reserved {
            self.scheduler.unbind(pod, node);
        }
        let machines = chosen.into_iter();
        let machines = machines.map(|(id, node)| (id, self.machines[node.0]));
        machines.collect()
    }

    /// Evicts the preemption victims of a pod, and returns the node that is reserved for it.
    fn preempt<G: KubeEnv>(&mut self, env: &mut G, id: PodId, seed: u64) -> Option<NodeId> {
        let is_victim =
            |pod: &PodId| self.pods[pod].terminating && self.priority(*pod) < self.priority(id);
        let nominated = self.pods[&id].nominated.and_then(|it| self.node(it));
        if let Some(node) = nominated.filter(|it| it.ready && it.pods.iter().any(is_victim)) {
            return Some(node.id);
        }
        let preemption = self.scheduler.preemption(self.scheduler_pod(id), seed)?;
        let machine = self.machines[preemption.node.0];
        self.pod_mut(id).nominated = Some(machine);
        for victim in preemption.victims {
            let victim = PodId(victim.id as u32);
            let pod = &self.pods[&victim];
            if !pod.terminating {
                self.evict(env, victim, pod.workload, machine);
            }
        }
        Some(preemption.node)
    }

    /// Moves one pod of each new workload to a random node that is equally good by its scheduling rules. In a
    /// long-running cluster the pod could be on any such node, so a verdict must not depend on which node is emptiest
    /// now.
    fn vary_new_workloads(&mut self, chosen: &mut [(PodId, NodeId)]) {
        let mut by_workload = BTreeMap::<_, Vec<usize>>::new();
        for (index, (id, _)) in chosen.iter().enumerate() {
            let workload = self.pods[id].workload;
            if self.workloads[usize::from(workload.0)].is_new {
                by_workload.entry(workload).or_default().push(index);
            }
        }
        for (workload, indices) in by_workload {
            self.workload_mut(workload).is_new = false;
            let name = &self.workloads[usize::from(workload.0)].spec.name;
            let mut rng = self.seed.stream(name, "history");
            let (id, node) = &mut chosen[indices[rng.below(indices.len() as u64) as usize]];
            let pod = self.scheduler_pod(*id);
            let nodes = self.scheduler.equally_good_nodes(pod, *node);
            self.scheduler.unbind(pod, *node);
            *node = nodes[rng.below(nodes.len() as u64) as usize];
            self.scheduler.bind(pod, *node);
        }
    }

    /// Tells the scheduler which nodes are cordoned, and which are not ready.
    pub(super) fn sync_scheduler_nodes(&mut self) {
        for node in self.nodes.iter().flatten() {
            node.sync_to(&mut self.scheduler);
        }
    }

    /// The scheduler's current state: all nodes with their pods, which are identified by their [`PodId`] numbers.
    #[must_use]
    pub fn scheduler(&self) -> Cluster {
        let mut scheduler = self.scheduler.clone();
        for node in self.nodes.iter().flatten() {
            node.sync_to(&mut scheduler);
        }
        scheduler
    }

    /// Why the scheduler has found no node for a pod: "3 nodes lack memory, 2 are cordoned".
    #[must_use]
    pub fn why_pending(&self, id: PodId) -> Option<String> {
        let pod = self.pods.get(&id)?;
        let is_refused = pod.node.is_none() && pod.is_unschedulable;
        is_refused.then(|| self.scheduler().explain(pod.template).to_string())
    }

    pub(super) fn scheduler_pod(&self, id: PodId) -> Pod {
        Pod {
            template: self.pods[&id].template,
            id: id.0 as usize,
        }
    }

    fn priority(&self, id: PodId) -> i32 {
        self.scheduler.template(self.pods[&id].template).priority
    }

    /// Whether a pending pod has a strict spread constraint, so that it may become schedulable when the nodes of a
    /// failure domain become NotReady.
    pub(super) fn waits_for_spread(&self) -> bool {
        let templates = self.pending.iter().map(|id| self.pods[id].template);
        let mut spreads = templates.flat_map(|it| &self.scheduler.template(it).spread);
        spreads.any(|it| it.when_unsatisfiable == WhenUnsatisfiable::DoNotSchedule)
    }

    /// Makes a new cluster look as if it had run for a long time: nodes are Ready, leaders elected,
    /// all pods that fit are bound and ready, and all nodes know the endpoints.
    pub fn settle<G: KubeEnv>(&mut self, env: &mut G) {
        let now = env.now();
        for machine in self.node_machines() {
            self.settle_node(env, machine);
        }
        self.settle_leaders(env);
        self.reconcile(env);
        for (id, machine) in self.choose_nodes(env) {
            self.bind(id, machine);
            self.update_eviction_timer(env, id, machine);
            assert!(
                self.attach_volume(id).is_some(),
                "new volumes are attached nowhere"
            );
            self.settle_pod(id, now);
        }
        self.publish();
        for node in self.nodes.iter_mut().flatten() {
            node.endpoints = std::sync::Arc::clone(&self.endpoints);
            node.proxy_runs = true;
        }
        self.has_port_change = true;
        self.work.endpoints = false;
        self.queue_follow_ups(env);
    }
}

impl super::node::KubeNodeState {
    fn sync_to(&self, scheduler: &mut Cluster) {
        let state = match (self.removed, self.ready && self.untainted()) {
            (true, _) => NodeState::Deleted,
            (false, true) => NodeState::Present,
            (false, false) => NodeState::Unreachable,
        };
        scheduler.set_state(self.id, state);
        if scheduler.node(self.id).unschedulable != self.cordoned {
            let mut node = quorate_placement::Node::clone(scheduler.node(self.id));
            node.unschedulable = self.cordoned;
            scheduler.update_node(self.id, node);
        }
        let Some(tainted_renewal) = self.tainted_as_lost else {
            return;
        };
        let mut node = quorate_placement::Node::clone(scheduler.node(self.id));
        node.taints.retain(|it| it.key != LOST_TAINT);
        if tainted_renewal == self.renewed_at {
            node.taints
                .push(Taint::new(LOST_TAINT, TaintEffect::PreferNoSchedule));
        }
        if node.taints != scheduler.node(self.id).taints {
            scheduler.update_node(self.id, node);
        }
    }
}
