//! Containers: how a kubelet starts and stops them, and which ones are actually running.

use super::ids::{PodId, WorkloadId};
use super::pod::PodPhase;
use super::{KubeEnv, KubeEvent, SimKube};
use crate::ids::EndpointId;
use quorate_manifest::quorum::quorum;

/// A running container.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct RunningContainer {
    /// The container's pod.
    pub pod: PodId,
    /// The machine on which the container runs.
    pub machine: EndpointId,
    /// How many times the pod has started.
    pub start: u32,
    /// The number of the pod's volume, if the workload has data: a new pod takes over the volume of a
    /// deleted one.
    pub volume: Option<u32>,
    /// Whether the kubelet has told the container to stop.
    pub stopping: bool,
}

impl SimKube {
    /// The container of a pod, if it is actually running; the API may say otherwise.
    pub fn container<G: KubeEnv>(&self, g: &G, id: PodId) -> Option<RunningContainer> {
        let pod = self.pods.get(&id)?;
        let machine = pod.node.filter(|machine| g.machine_runs(*machine))?;
        (pod.phase == PodPhase::Running).then_some(RunningContainer {
            pod: id,
            machine,
            start: pod.starts,
            volume: pod.slot,
            stopping: pod.stopping,
        })
    }

    /// All containers of a workload that are actually running.
    pub fn containers<G: KubeEnv>(
        &self,
        g: &G,
        workload: WorkloadId,
    ) -> impl Iterator<Item = RunningContainer> {
        let pods = self.workloads[usize::from(workload.0)].pods.iter();
        pods.filter_map(|id| self.container(g, *id))
    }

    /// Whether a workload needs a majority of its pods, and too few of them are running and ready.
    pub fn lacks_quorum<G: KubeEnv>(&self, g: &G, workload: WorkloadId) -> bool {
        let spec = &self.workloads[usize::from(workload.0)].spec;
        let members = || {
            self.containers(g, workload)
                .filter(|it| self.pods[&it.pod].ready)
        };
        spec.needs_majority && (members().count() as u32) < quorum(spec.replicas)
    }

    /// kubelet starts a pod: it attaches the volume first, then pulls the image and starts the
    /// container.
    pub(super) fn begin_start<G: KubeEnv>(&mut self, g: &mut G, id: PodId) {
        let Some(attach) = self.attach_volume(id) else {
            self.pod_mut(id).phase = PodPhase::AwaitsVolume;
            return;
        };
        let pod = self.pod_mut(id);
        let machine = pod.node.expect("a pod starts on its node");
        pod.phase = PodPhase::Starting;
        pod.starts += 1;
        let (start, workload) = (pod.starts, pod.workload);
        let probes = self.workloads[usize::from(workload.0)].spec.ready_delay;
        let median = if start == 1 {
            self.settings.start
        } else {
            self.settings.restart
        };
        let entity = u64::from(id.0) << 32 | u64::from(start);
        let mut stream = self.seed.stream_of(entity, "pod start");
        let boot = stream.lognormal(median, self.settings.start_sigma);
        let boot = boot + g.extra_work(machine, boot);
        g.after(
            attach + boot + probes,
            KubeEvent::Started { pod: id, start },
        );
    }

    pub(super) fn on_started<G: KubeEnv>(&mut self, g: &mut G, id: PodId, start: u32) {
        let Some(pod) = self.pods.get(&id) else {
            return;
        };
        if pod.starts != start || pod.phase != PodPhase::Starting || pod.stopping {
            return;
        }
        let machine = pod.node.expect("a starting pod is on a node");
        if !g.machine_runs(machine) {
            self.pod_mut(id).phase = PodPhase::Bound;
            self.node_mut(machine)
                .expect("it has a pod")
                .has_pending_work = true;
            return;
        }
        self.mark_running(id);
        self.mount(g, id, machine);
        if self.kubelet_sees_api(g, machine) {
            self.set_ready(id, true);
        } else {
            self.node_mut(machine)
                .expect("it has a pod")
                .has_pending_work = true;
        }
        let now = g.now();
        self.pod_mut(id).ready_since = now;
    }

    /// Marks the pod's container as running.
    pub(super) fn mark_running(&mut self, id: PodId) {
        let pod = self.pod_mut(id);
        assert_ne!(pod.phase, PodPhase::Running, "a container starts once");
        pod.phase = PodPhase::Running;
        let (machine, workload) = (pod.node.expect("it runs on a node"), pod.workload);
        let node = self.node_mut(machine).expect("it runs on a node");
        node.running[usize::from(workload.0)] += 1;
    }

    /// kubelet starts to stop a terminating pod.
    pub(super) fn begin_stop<G: KubeEnv>(&mut self, g: &mut G, id: PodId) {
        let stop = self.settings.stop;
        let pod = self.pod_mut(id);
        assert!(pod.terminating, "a kubelet stops what was deleted");
        if std::mem::replace(&mut pod.stopping, true) {
            return;
        }
        g.after(stop, KubeEvent::Stopped { pod: id });
    }

    pub(super) fn on_stopped<G: KubeEnv>(&mut self, g: &mut G, id: PodId) {
        let Some(pod) = self.pods.get(&id).filter(|pod| pod.stopping) else {
            return;
        };
        let (machine, volume) = (pod.node.expect("it was on a node"), pod.volume());
        let (workload, runs) = (pod.workload, pod.phase == PodPhase::Running);
        if g.machine_runs(machine) {
            self.mounts.remove(&id);
        }
        if runs && g.machine_runs(machine) {
            self.pod_mut(id).phase = PodPhase::Bound;
            let node = self.node_mut(machine).expect("it has a pod");
            node.running[usize::from(workload.0)] -= 1;
        }
        if !self.kubelet_sees_api(g, machine) {
            // kubelet cannot report the exit now; it does so at its next contact with the API.
            self.pod_mut(id).stopping = false;
            if let Some(node) = self.node_mut(machine) {
                node.has_pending_work = true;
            }
            return;
        }
        self.remove_pod(id);
        if let Some((workload, slot)) = volume {
            self.detach(g, workload, slot, machine);
        }
    }
}
