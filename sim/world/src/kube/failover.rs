//! The changes that the failover agents of control plane nodes write to the API.

use super::endpoints::EndpointTable;
use super::ids::{PodId, WorkloadId};
use super::{ApiCaller, ElectedComponent, KubeEnv, KubeEvent, SimKube};
use crate::ids::EndpointId;
use quorate_failover::{
    ObservedNode, PeerHealth, ServiceEndpoint, endpoints_to_remove, nodes_to_evict,
};
use quorate_placement::TaintEffect;
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

impl SimKube {
    /// The agent on `witness` marks the pods of lost nodes as not ready, and removes them from the endpoints. It skips
    /// `sole_endpoints`: pods, such as database primaries, that are the only endpoint of a separate Service. Returns
    /// the number of marked pods.
    pub fn remove_endpoints<G: KubeEnv>(
        &mut self,
        env: &mut G,
        witness: EndpointId,
        health: &BTreeMap<EndpointId, PeerHealth>,
        sole_endpoints: &[PodId],
    ) -> usize {
        let workloads = (0..self.workloads.len()).map(|at| WorkloadId(at as u16));
        let services: Vec<_> = workloads
            .map(|it| self.endpoints_with_avoided(it))
            .collect();
        let endpoint = |(machine, pod)| ServiceEndpoint {
            pod: (machine, pod),
            ready: true,
            node: health.get(&machine).copied().unwrap_or(PeerHealth::Unknown),
            was_lost: false,
        };
        let mut removed_pods = BTreeSet::new();
        for service in &services {
            removed_pods.extend(endpoints_to_remove(
                &service.iter().copied().map(endpoint).collect::<Vec<_>>(),
            ));
        }
        removed_pods.retain(|(machine, _)| health[machine].is_lost());
        removed_pods
            .retain(|(_, pod)| self.pods.contains_key(pod) && !sole_endpoints.contains(pod));
        if removed_pods.is_empty() || !env.api_writable(ApiCaller::ControlPlane(witness)) {
            return 0;
        }
        for (machine, pod) in &removed_pods {
            self.set_ready(*pod, false);
            self.node_mut(*machine)
                .expect("it has a pod")
                .has_pending_work = true;
        }
        let remaining = services.into_iter().map(|mut it| {
            it.retain(|pod| !removed_pods.contains(pod));
            self.without_avoided(it)
                .into_iter()
                .unzip::<_, _, Vec<_>, Vec<_>>()
        });
        let (machines, pods) = remaining.unzip();
        let table = Arc::new(self.endpoint_table(machines, pods));
        let previous = std::mem::replace(&mut self.endpoints, table);
        self.schedule_proxy_update(env, &previous);
        self.queue_follow_ups(env);
        removed_pods.len()
    }

    /// Schedules kube-proxy's update after the agents have changed the endpoints, with one write for each Service.
    ///
    /// kube-proxy applies only the first write at once. CoreDNS is not simulated, but its Service changes too, so a
    /// single workload is first in half of the cases. If several workloads change, all of them wait.
    fn schedule_proxy_update<G: KubeEnv>(&mut self, env: &mut G, previous: &EndpointTable) {
        if env.now() < self.next_proxy_sync {
            return;
        }
        let services = previous.pods.iter().zip(&self.endpoints.pods);
        let changed_services = services.filter(|(old, new)| old != new).count();
        let mut order = self.seed.stream_of(env.now().0, "order of EndpointSlices");
        let mut lag = self.settings.endpoint_removal_lag;
        if changed_services > 1 || order.chance(0.5) {
            lag += self.settings.proxy_min_sync_period;
        }
        self.next_proxy_sync = env.now() + lag;
        env.after(lag, KubeEvent::EndpointsRemoved);
    }

    /// The published endpoints, and the ready pods that are missing from them because they are avoided.
    fn endpoints_with_avoided(&self, workload: WorkloadId) -> Vec<(EndpointId, PodId)> {
        let pods = self
            .endpoints
            .pods
            .get(usize::from(workload.0))
            .into_iter()
            .flatten()
            .copied();
        let mut endpoints: Vec<_> = self
            .published_endpoints(workload)
            .iter()
            .copied()
            .zip(pods)
            .collect();
        if !self.avoided.is_empty() || !self.degraded.is_empty() {
            endpoints.extend(
                self.ready_pods(workload)
                    .into_iter()
                    .filter(|it| self.is_avoided(it.0)),
            );
            endpoints.sort_unstable();
            endpoints.dedup();
        }
        endpoints
    }

    /// The machine of each endpoint, as stored in the API.
    #[must_use]
    pub fn published_endpoints(&self, workload: WorkloadId) -> &[EndpointId] {
        self.endpoints
            .machines
            .get(usize::from(workload.0))
            .map_or(&[], Vec::as_slice)
    }

    /// The number of ready pods on each Ready node.
    #[must_use]
    pub fn ready_pods_by_node(&self) -> BTreeMap<EndpointId, u32> {
        let count = |machine| {
            let node = self.node(machine).filter(|it| it.ready)?;
            let pods = node.pods.iter().filter(|it| self.pods[*it].ready);
            Some((machine, pods.count() as u32))
        };
        self.node_machines().into_iter().filter_map(count).collect()
    }

    /// The agent on `witness` deletes the stateless pods of nodes that are gone. The pods in `leaders` hold an expired
    /// leader Lease, and are deleted at once; the others are deleted once their node is not ready. Returns each pod's
    /// workload and machine.
    pub fn evict_early<G: KubeEnv>(
        &mut self,
        env: &mut G,
        witness: EndpointId,
        health: &BTreeMap<EndpointId, PeerHealth>,
        leaders: &[PodId],
    ) -> Vec<(WorkloadId, EndpointId)> {
        let observed = health.iter().filter_map(|(machine, state)| {
            let node = self.node(*machine).filter(|it| !it.removed)?;
            let mut taints = self.scheduler.node(node.id).taints.iter();
            Some(ObservedNode {
                node: *machine,
                state: *state,
                is_unreachable: !node.ready || *state == PeerHealth::Gone,
                takes_pods: !node.cordoned
                    && taints.all(|it| it.effect == TaintEffect::PreferNoSchedule),
            })
        });
        let mut evicted = Vec::new();
        for machine in nodes_to_evict(&observed.collect::<Vec<_>>()) {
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
        if evicted.is_empty() || !env.api_writable(ApiCaller::ControlPlane(witness)) {
            return Vec::new();
        }
        if evicted.iter().any(|(id, ..)| leaders.contains(id)) {
            for (machine, _) in health.iter().filter(|(_, state)| state.is_lost()) {
                if let Some(node) = self.node_mut(*machine) {
                    node.tainted_as_lost = Some(node.renewed_at);
                }
            }
        }
        for (id, workload, machine) in &evicted {
            self.evict(env, *id, *workload, *machine);
        }
        self.queue_follow_ups(env);
        evicted.into_iter().map(|it| (it.1, it.2)).collect()
    }

    /// Evicts the newest ready pod of a workload on these machines, and returns whether its budgets allowed that.
    pub fn evict_one<G: KubeEnv>(
        &mut self,
        env: &mut G,
        workload: WorkloadId,
        machines: &[EndpointId],
    ) -> bool {
        let controller_works = self.component_works(env, ElectedComponent::ControllerManager);
        let pods = self
            .ready_pods(workload)
            .into_iter()
            .filter(|it| machines.contains(&it.0));
        let newest = pods.max_by_key(|it| it.1);
        let Some((machine, pod)) =
            newest.filter(|it| self.eviction_refusal(it.1, controller_works).is_none())
        else {
            return false;
        };
        self.evict(env, pod, workload, machine);
        self.queue_follow_ups(env);
        true
    }

    /// Keeps the pods of degraded machines out of the endpoints. The agents write this change without the controller.
    /// `draining` is the avoided provider while its load balancers may still have clients.
    pub fn avoid_degraded<G: KubeEnv>(
        &mut self,
        env: &mut G,
        machines: &BTreeSet<EndpointId>,
        draining: Option<&str>,
    ) {
        let draining = draining.filter(|_| self.caller_shares.is_some());
        if *machines != self.degraded || draining != self.draining_provider.as_deref() {
            self.degraded.clone_from(machines);
            self.draining_provider = draining.map(str::to_owned);
            let previous = Arc::clone(&self.endpoints);
            self.publish();
            self.schedule_proxy_update(env, &previous);
        }
    }

    pub(super) fn is_avoided(&self, machine: EndpointId) -> bool {
        self.avoided.contains(&machine) || self.degraded.contains(&machine)
    }

    /// Keeps the pods of these machines out of the endpoints from now on.
    pub fn avoid<G: KubeEnv>(&mut self, env: &mut G, machines: BTreeSet<EndpointId>) {
        if machines != self.avoided {
            self.avoided = machines;
            self.work.endpoints = true;
            self.queue_follow_ups(env);
        }
    }

    pub(super) fn without_avoided(
        &self,
        mut ready: Vec<(EndpointId, PodId)>,
    ) -> Vec<(EndpointId, PodId)> {
        if !self.avoided.is_empty() || !self.degraded.is_empty() {
            let endpoints = ready.iter().map(|(machine, pod)| ServiceEndpoint {
                pod: *pod,
                ready: true,
                node: PeerHealth::Responds.avoided_if(self.is_avoided(*machine)),
                was_lost: false,
            });
            let removed_pods = endpoints_to_remove(&endpoints.collect::<Vec<_>>());
            ready.retain(|(_, pod)| !removed_pods.contains(pod));
        }
        ready
    }
}
