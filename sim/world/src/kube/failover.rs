//! What the failover agents of control planes write to the API.

use super::endpoints::EndpointTable;
use super::ids::PodId;
use super::{ApiCaller, KubeEnv, KubeEvent, SimKube};
use crate::ids::EndpointId;
use quorate_failover::{PeerHealth, SeenNode, ServiceEndpoint, nodes_to_evict, pods_to_withdraw};
use quorate_placement::TaintEffect;
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

impl SimKube {
    /// The failover agent of a control plane marks pods of lost nodes as not ready, and takes them out of the
    /// endpoints itself. Each workload has a Service, and so has each pod in `alone`. Returns how many it has marked.
    pub fn withdraw<G: KubeEnv>(
        &mut self,
        g: &mut G,
        witness: EndpointId,
        nodes: &BTreeMap<EndpointId, PeerHealth>,
        alone: &[PodId],
    ) -> usize {
        let table = Arc::clone(&self.endpoints);
        let services = table.machines.iter().zip(&table.pods);
        let services =
            services.map(|(machines, pods)| machines.iter().copied().zip(pods.iter().copied()));
        let endpoint = |(machine, pod)| ServiceEndpoint {
            pod: (machine, pod),
            ready: true,
            node: nodes.get(&machine).copied().unwrap_or(PeerHealth::Unknown),
            was_lost: false,
        };
        let mut withdrawn = BTreeSet::new();
        for service in services.clone() {
            withdrawn.extend(pods_to_withdraw(&service.map(endpoint).collect::<Vec<_>>()));
        }
        withdrawn.retain(|(_, pod)| self.pods.contains_key(pod) && !alone.contains(pod));
        if withdrawn.is_empty() || !g.api_writable(ApiCaller::ControlPlane(witness)) {
            return 0;
        }
        for (machine, pod) in &withdrawn {
            self.set_ready(*pod, false);
            self.node_mut(*machine)
                .expect("it has a pod")
                .has_pending_work = true;
        }
        let left = services.map(|it| {
            it.filter(|pod| !withdrawn.contains(pod))
                .unzip::<_, _, Vec<_>, Vec<_>>()
        });
        let (machines, pods) = left.unzip();
        self.endpoints = Arc::new(EndpointTable { machines, pods });
        g.after(self.settings.withdrawal_lag, KubeEvent::Withdrawn);
        self.queue_follow_ups(g);
        withdrawn.len()
    }

    /// It deletes the stateless pods of nodes that are gone: those in `leaders`, whose Leases have expired, at once, and
    /// the others when their nodes are not ready. Returns how many.
    pub fn evict_early<G: KubeEnv>(
        &mut self,
        g: &mut G,
        witness: EndpointId,
        states: &BTreeMap<EndpointId, PeerHealth>,
        leaders: &[PodId],
    ) -> usize {
        let seen = states.iter().filter_map(|(machine, state)| {
            let node = self.node(*machine).filter(|it| !it.removed)?;
            let mut taints = self.scheduler.node(node.id).taints.iter();
            Some(SeenNode {
                node: *machine,
                state: *state,
                is_unreachable: !node.ready || *state == PeerHealth::Gone,
                takes_pods: !node.cordoned
                    && taints.all(|it| it.effect == TaintEffect::PreferNoSchedule),
            })
        });
        let mut evicted = Vec::new();
        for machine in nodes_to_evict(&seen.collect::<Vec<_>>()) {
            let node = self.node(machine).expect("it was seen");
            let is_due = |id: &&PodId| !node.ready || leaders.contains(id);
            for id in node.pods.iter().filter(is_due) {
                let pod = &self.pods[id];
                let spec = &self.workloads[usize::from(pod.workload.0)].spec;
                if spec.is_evicted_early && !pod.terminating {
                    evicted.push((*id, pod.workload, machine));
                }
            }
        }
        if evicted.is_empty() || !g.api_writable(ApiCaller::ControlPlane(witness)) {
            return 0;
        }
        if evicted.iter().any(|(id, ..)| leaders.contains(id)) {
            for (machine, _) in states.iter().filter(|(_, state)| state.is_lost()) {
                if let Some(node) = self.node_mut(*machine) {
                    node.tainted_as_lost = Some(node.renewed);
                }
            }
        }
        for (id, workload, machine) in &evicted {
            self.evict(g, *id, *workload, *machine);
        }
        self.queue_follow_ups(g);
        evicted.len()
    }

    /// From now on it keeps the pods of these machines out of the endpoints.
    pub fn avoid<G: KubeEnv>(&mut self, g: &mut G, machines: BTreeSet<EndpointId>) {
        if machines != self.avoided {
            self.avoided = machines;
            self.work.endpoints = true;
            self.queue_follow_ups(g);
        }
    }

    pub(super) fn without_avoided(
        &self,
        mut ready: Vec<(EndpointId, PodId)>,
    ) -> Vec<(EndpointId, PodId)> {
        if !self.avoided.is_empty() {
            let endpoints = ready.iter().map(|(machine, pod)| ServiceEndpoint {
                pod: *pod,
                ready: true,
                node: PeerHealth::Answers.avoided_if(self.avoided.contains(machine)),
                was_lost: false,
            });
            let withdrawn = pods_to_withdraw(&endpoints.collect::<Vec<_>>());
            ready.retain(|(_, pod)| !withdrawn.contains(pod));
        }
        ready
    }
}
