//! A kubelet: its lease, and what it does when it reaches the API again.

use super::election::ComponentInstance;
use super::ids::PodId;
use super::node::KubeNodeState;
use super::pod::PodPhase;
use super::{ApiCaller, KubeEnv, KubeEvent, KubeNote, SimKube};
use crate::ids::EndpointId;
use quorate_manifest::time::{Span, Time};
use std::sync::Arc;

/// The CPU time of a lease renewal: one small request to the API. This is an estimate, not a measurement.
const RENEWAL_WORK: Span = Span::from_ms(2);

/// kubelet abandons a renewal after this time (`NodeStatusUpdateFrequency`, which is the timeout of its heartbeat
/// client).
const RENEWAL_TIMEOUT: Span = Span::from_secs(10);

impl SimKube {
    /// Handles the boot of a machine, which has lost its containers. Call this when [`KubeEnv::machine_runs`] becomes
    /// true after a power-off or a crash, but not after a pause.
    pub fn machine_started<G: KubeEnv>(&mut self, env: &mut G, machine: EndpointId) {
        self.unmount_all(machine);
        let now = env.now();
        let instances = [ComponentInstance::starting(now, &self.settings); 2];
        let Some(node) = self.node_mut(machine) else {
            return;
        };
        node.running.fill(0);
        node.proxy_runs = false;
        node.instances = instances;
        node.has_pending_work = true;
        let pods: Vec<PodId> = node.pods.iter().copied().collect();
        for id in pods {
            let pod = self.pods.get_mut(&id).expect("a node lists living pods");
            pod.phase = PodPhase::Bound;
            pod.stopping = false;
        }
        let node = self.node_mut(machine).expect("looked up above");
        if node.removed {
            return;
        }
        node.epoch += 1;
        let epoch = node.epoch;
        let delay = node.jitter.between(Span::from_secs(1), Span::from_secs(3));
        env.after(delay, KubeEvent::Lease { machine, epoch });
        self.queue_follow_ups(env);
    }

    /// kubelet renews its lease, and applies changes that were waiting for the API.
    pub(super) fn on_lease<G: KubeEnv>(&mut self, env: &mut G, machine: EndpointId, epoch: u32) {
        let current = |node: &&mut KubeNodeState| node.epoch == epoch && !node.removed;
        let interval = self.settings.lease;
        let max_jitter = Span(interval.0 / 1_000 * self.settings.lease_jitter_permille);
        let Some(node) = self.node_status_mut(machine).filter(current) else {
            return;
        };
        let cpu_delay = env.slow_cpu_delay(machine, RENEWAL_WORK);
        let delay = interval + node.jitter.between(Span::ZERO, max_jitter) + cpu_delay;
        env.after(delay, KubeEvent::Lease { machine, epoch });
        if !env.machine_runs(machine)
            || cpu_delay >= RENEWAL_TIMEOUT
            || !env.api_writable(ApiCaller::Node(machine))
        {
            return;
        }
        node.renewed_at = env.now();
        if !node.ready {
            node.ready = true;
            node.has_pending_work = true;
            env.note(KubeNote::Node {
                machine,
                ready: true,
            });
            self.work.schedule = true;
        }
        self.catch_up(env, machine);
    }

    /// Applies the changes that were pending while kubelet and kube-proxy could not reach the API.
    fn catch_up<G: KubeEnv>(&mut self, env: &mut G, machine: EndpointId) {
        self.unmount_deleted(machine);
        let table = &self.endpoints;
        let node = self.nodes[usize::from(machine)]
            .as_mut()
            .expect("it renewed");
        let may_sync = env.now() >= self.next_proxy_sync;
        if !node.proxy_runs || (may_sync && !Arc::ptr_eq(&node.endpoints, table)) {
            (node.proxy_runs, self.has_port_change) = (true, true);
            node.endpoints = Arc::clone(table);
        }
        if !std::mem::take(&mut node.has_pending_work) {
            return;
        }
        let pods: Vec<PodId> = node.pods.iter().copied().collect();
        for id in pods {
            let pod = &self.pods[&id];
            match (pod.terminating, pod.phase) {
                (true, _) => self.begin_stop(env, id),
                (false, PodPhase::Bound) => {
                    self.set_ready(id, false);
                    self.begin_start(env, id);
                }
                (false, PodPhase::Running) => self.set_ready(id, true),
                (false, PodPhase::AwaitsVolume | PodPhase::Starting) => self.set_ready(id, false),
                (false, PodPhase::Pending) => unreachable!("a pending pod is on no node"),
            }
        }
    }

    /// Makes a node Ready at the start of a run, with a renewed lease.
    pub(super) fn settle_node<G: KubeEnv>(&mut self, env: &mut G, machine: EndpointId) {
        let (now, lease) = (env.now(), self.settings.lease);
        let node = self.node_mut(machine).expect("listed");
        node.ready = true;
        node.epoch += 1;
        (node.renewed_at, node.seen_renewal, node.observed_at) = (now, now, now);
        let epoch = node.epoch;
        let delay = node.jitter.between(Span::ZERO, lease);
        env.after(delay, KubeEvent::Lease { machine, epoch });
        env.note(KubeNote::Node {
            machine,
            ready: true,
        });
    }

    /// Makes a pod ready at the start of a run, as if it had run for a long time.
    pub(super) fn settle_pod(&mut self, id: PodId, now: Time) {
        self.mark_running(id);
        self.set_ready(id, true);
        let pod = self.pods.get_mut(&id).expect("just made running");
        pod.starts = 1;
        pod.ready_since = now;
    }
}
