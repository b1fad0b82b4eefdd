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
    pub start_count: u32,
    /// The index of the pod's volume, if the workload has volumes. A new pod takes over the volume of a deleted pod.
    pub volume: Option<u32>,
    /// Whether the kubelet has told the container to stop.
    pub stopping: bool,
}

impl SimKube {
    /// The container of a pod, if it is actually running; the API may say otherwise.
    pub fn container<G: KubeEnv>(&self, env: &G, id: PodId) -> Option<RunningContainer> {
        let pod = self.pods.get(&id)?;
        let machine = pod.node.filter(|machine| env.machine_runs(*machine))?;
        (pod.phase == PodPhase::Running).then_some(RunningContainer {
            pod: id,
            machine,
            start_count: pod.starts,
            volume: pod.slot,
            stopping: pod.stopping,
        })
    }

    /// All containers of a workload that are actually running.
    pub fn containers<G: KubeEnv>(
        &self,
        env: &G,
        workload: WorkloadId,
    ) -> impl Iterator<Item = RunningContainer> {
        let pods = self.workloads[usize::from(workload.0)].pods.iter();
        pods.filter_map(|id| self.container(env, *id))
    }

    /// Whether a workload needs a majority of its pods, and too few of them are running and ready.
    pub fn lacks_quorum<G: KubeEnv>(&self, env: &G, workload: WorkloadId) -> bool {
        let spec = &self.workloads[usize::from(workload.0)].spec;
        let members = || {
            self.containers(env, workload)
                .filter(|it| self.pods[&it.pod].ready)
        };
        spec.needs_majority && (members().count() as u32) < quorum(spec.replicas)
    }

    /// kubelet starts a pod: it attaches the volume first, then pulls the image and starts the
    /// container.
    pub(super) fn begin_start<G: KubeEnv>(&mut self, env: &mut G, id: PodId) {
        let Some(attach_time) = self.attach_volume(id) else {
            self.pod_mut(id).phase = PodPhase::AwaitsVolume;
            return;
        };
        let pod = self.pod_mut(id);
        let machine = pod.node.expect("a pod starts on its node");
        pod.phase = PodPhase::Starting;
        pod.starts += 1;
        let (start, workload) = (pod.starts, pod.workload);
        let ready_delay = self.workloads[usize::from(workload.0)].spec.ready_delay;
        let median = if start == 1 {
            self.settings.pod_start
        } else {
            self.settings.pod_restart
        };
        let stream_key = u64::from(id.0) << 32 | u64::from(start);
        let mut stream = self.seed.stream_of(stream_key, "pod start");
        let startup = stream.lognormal(median, self.settings.start_sigma);
        let startup = startup + env.slow_cpu_delay(machine, startup);
        env.after(
            attach_time + startup + ready_delay,
            KubeEvent::Started { pod: id, start },
        );
    }

    pub(super) fn on_started<G: KubeEnv>(&mut self, env: &mut G, id: PodId, start: u32) {
        let Some(pod) = self.pods.get(&id) else {
            return;
        };
        if pod.starts != start || pod.phase != PodPhase::Starting || pod.stopping {
            return;
        }
        let machine = pod.node.expect("a starting pod is on a node");
        if !env.machine_runs(machine) {
            self.pod_mut(id).phase = PodPhase::Bound;
            self.node_mut(machine)
                .expect("it has a pod")
                .has_pending_work = true;
            return;
        }
        self.mark_running(id);
        self.mount(env, id, machine);
        if self.kubelet_sees_api(env, machine) {
            self.set_ready(id, true);
        } else {
            self.node_mut(machine)
                .expect("it has a pod")
                .has_pending_work = true;
        }
        let now = env.now();
        self.pod_mut(id).ready_since = now;
    }

    pub(super) fn mark_running(&mut self, id: PodId) {
        let pod = self.pod_mut(id);
        assert_ne!(pod.phase, PodPhase::Running, "a container starts once");
        pod.phase = PodPhase::Running;
        let (machine, workload) = (pod.node.expect("it runs on a node"), pod.workload);
        let node = self.node_mut(machine).expect("it runs on a node");
        node.running[usize::from(workload.0)] += 1;
    }

    /// kubelet starts to stop a terminating pod.
    pub(super) fn begin_stop<G: KubeEnv>(&mut self, env: &mut G, id: PodId) {
        let stop_time = self.settings.pod_stop;
        let pod = self.pod_mut(id);
        assert!(pod.terminating, "a kubelet stops what was deleted");
        if std::mem::replace(&mut pod.stopping, true) {
            return;
        }
        env.after(stop_time, KubeEvent::Stopped { pod: id });
    }

    pub(super) fn on_stopped<G: KubeEnv>(&mut self, env: &mut G, id: PodId) {
        let Some(pod) = self.pods.get(&id).filter(|pod| pod.stopping) else {
            return;
        };
        let (machine, volume) = (pod.node.expect("it was on a node"), pod.volume());
        let (workload, is_running) = (pod.workload, pod.phase == PodPhase::Running);
        if env.machine_runs(machine) {
            self.mounts.remove(&id);
        }
        if is_running && env.machine_runs(machine) {
            self.pod_mut(id).phase = PodPhase::Bound;
            let node = self.node_mut(machine).expect("it has a pod");
            node.running[usize::from(workload.0)] -= 1;
        }
        if !self.kubelet_sees_api(env, machine) {
            // kubelet cannot report the exit now; it does so at its next contact with the API.
            self.pod_mut(id).stopping = false;
            if let Some(node) = self.node_mut(machine) {
                node.has_pending_work = true;
            }
            return;
        }
        self.remove_pod(id);
        if let Some((workload, slot)) = volume {
            self.detach(env, workload, slot, machine);
        }
    }
}
