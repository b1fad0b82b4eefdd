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
    pub fn machine_started<G: KubeEnv>(&mut self, g: &mut G, machine: EndpointId) {
        self.unmount_all(machine);
        let now = g.now();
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
        let first = node.jitter.between(Span::from_secs(1), Span::from_secs(3));
        g.after(first, KubeEvent::Lease { machine, epoch });
        self.queue_follow_ups(g);
    }

    /// kubelet renews its lease, and applies changes that were waiting for the API.
    pub(super) fn on_lease<G: KubeEnv>(&mut self, g: &mut G, machine: EndpointId, epoch: u32) {
        let current = |node: &&mut KubeNodeState| node.epoch == epoch && !node.removed;
        let base = self.settings.lease;
        let spread = Span(base.0 / 1_000 * self.settings.lease_jitter_permille);
        let Some(node) = self.node_status_mut(machine).filter(current) else {
            return;
        };
        let cpu_delay = g.extra_work(machine, RENEWAL_WORK);
        let next = base + node.jitter.between(Span::ZERO, spread) + cpu_delay;
        g.after(next, KubeEvent::Lease { machine, epoch });
        if !g.machine_runs(machine)
            || cpu_delay >= RENEWAL_TIMEOUT
            || !g.api_writable(ApiCaller::Node(machine))
        {
            return;
        }
        node.renewed = g.now();
        if !node.ready {
            node.ready = true;
            node.has_pending_work = true;
            g.note(KubeNote::Node {
                machine,
                ready: true,
            });
            self.work.schedule = true;
        }
        self.catch_up(g, machine);
    }

    /// Applies the changes that were pending while kubelet and kube-proxy could not reach the API.
    fn catch_up<G: KubeEnv>(&mut self, g: &mut G, machine: EndpointId) {
        self.unmount_deleted(machine);
        let table = &self.endpoints;
        let node = self.nodes[usize::from(machine)]
            .as_mut()
            .expect("it renewed");
        if !node.proxy_runs || !Arc::ptr_eq(&node.view, table) {
            (node.proxy_runs, self.has_port_change) = (true, true);
            node.view = Arc::clone(table);
        }
        if !std::mem::take(&mut node.has_pending_work) {
            return;
        }
        let pods: Vec<PodId> = node.pods.iter().copied().collect();
        for id in pods {
            let pod = &self.pods[&id];
            match (pod.terminating, pod.phase) {
                (true, _) => self.begin_stop(g, id),
                (false, PodPhase::Bound) => {
                    self.set_ready(id, false);
                    self.begin_start(g, id);
                }
                (false, PodPhase::Running) => self.set_ready(id, true),
                (false, PodPhase::AwaitsVolume | PodPhase::Starting) => self.set_ready(id, false),
                (false, PodPhase::Pending) => unreachable!("a pending pod is on no node"),
            }
        }
    }

    /// Makes a node Ready at the start of a run, with a renewed lease.
    pub(super) fn settle_node<G: KubeEnv>(&mut self, g: &mut G, machine: EndpointId) {
        let (now, lease) = (g.now(), self.settings.lease);
        let node = self.node_mut(machine).expect("listed");
        node.ready = true;
        node.epoch += 1;
        (node.renewed, node.observed, node.observed_at) = (now, now, now);
        let epoch = node.epoch;
        let next = node.jitter.between(Span::ZERO, lease);
        g.after(next, KubeEvent::Lease { machine, epoch });
        g.note(KubeNote::Node {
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
