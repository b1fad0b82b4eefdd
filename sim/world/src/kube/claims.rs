//! Claims of StatefulSets: who uses their volumes, and what becomes of a pod whose volume takes no writes.
//!
//! Must not know why a volume takes none.

use super::ids::{PodId, WorkloadId};
use super::pod::PodPhase;
use super::{KubeEnv, SimKube};
use crate::ids::EndpointId;
use quorate_placement::{Node, NodeSelector, NodeSelectorTerm, Operator, Requirement};

/// What the volumes of a workload mean for its pods.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub enum VolumeClass {
    /// They are attached over the network, and the storage deletes pods on a lost node by force, as
    /// Longhorn's `node-down-pod-deletion-policy` does.
    #[default]
    Released,
    /// They are attached over the network. As in any StatefulSet, a pod on a lost node has no successor
    /// until the node answers or is deleted.
    Held,
    /// The same, and each is bound to the name of the node on which its pod first ran.
    Local,
}

/// The use of one volume of a workload.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct ClaimStatus {
    /// The number of the volume.
    pub slot: u32,
    /// The machine to which it is attached, or on which its pod waits for it.
    pub machine: Option<EndpointId>,
    /// A container runs with it there.
    pub is_written: bool,
}

impl SimKube {
    /// All volumes that pods of a workload have ever claimed.
    pub fn claims<G: KubeEnv>(
        &self,
        g: &G,
        workload: WorkloadId,
    ) -> impl Iterator<Item = ClaimStatus> {
        let volumes = &self.workloads[usize::from(workload.0)].volumes;
        (0..).zip(volumes).map(move |(slot, volume)| {
            // The pod of a deleted claim gets no new volume while it terminates.
            let has_claim = !volume.is_restored || volume.node.is_some();
            let claimant = volume.claimed.filter(|_| has_claim);
            let claimant = claimant.and_then(|id| self.pods[&id].node);
            let machine = volume.attached.or(claimant);
            let mut containers = self.containers(g, workload);
            ClaimStatus {
                slot,
                machine,
                is_written: containers
                    .any(|it| (it.volume, Some(it.machine)) == (Some(slot), machine)),
            }
        })
    }

    /// Says whether a volume takes writes. If not, the container of its pod ends, and starts again when it
    /// does.
    pub fn set_writable<G: KubeEnv>(
        &mut self,
        g: &mut G,
        workload: WorkloadId,
        slot: u32,
        is: bool,
    ) {
        let volume = &mut self.workload_mut(workload).volumes[slot as usize];
        let was = !std::mem::replace(&mut volume.is_blocked, !is);
        let Some(id) = volume.claimed.filter(|_| !(is && was)) else {
            return;
        };
        let pod = &self.pods[&id];
        let Some(machine) = pod.node.filter(|at| g.machine_runs(*at) || is) else {
            return;
        };
        match (is, pod.phase) {
            _ if pod.terminating => return,
            (true, PodPhase::AwaitsVolume) => self.resume_start(g, id),
            (false, PodPhase::Starting | PodPhase::Running) => self.await_volume(g, id, machine),
            _ => return,
        }
        self.queue_follow_ups(g);
    }

    fn await_volume<G: KubeEnv>(&mut self, g: &mut G, id: PodId, machine: EndpointId) {
        let pod = self.pod_mut(id);
        let workload = usize::from(pod.workload.0);
        let phase = std::mem::replace(&mut pod.phase, PodPhase::AwaitsVolume);
        let node = self.node_mut(machine).expect("it has a pod");
        node.running[workload] -= u32::from(phase == PodPhase::Running);
        node.has_pending_work = true;
        if self.kubelet_sees_api(g, machine) {
            self.set_ready(id, false);
        }
    }

    /// A person restores a volume from a backup, with a new claim.
    pub fn restore_volume<G: KubeEnv>(&mut self, g: &mut G, workload: WorkloadId, slot: u32) {
        let volume = &mut self.workload_mut(workload).volumes[slot as usize];
        volume.is_restored |= volume.node.is_some();
        volume.is_fenced = false;
        self.unbind_volume(g, workload, slot);
    }

    /// The provisioner has made no local volume on the node that the scheduler chose. When the pod has left that node,
    /// the scheduler chooses again.
    pub fn reschedule_claim<G: KubeEnv>(&mut self, g: &mut G, workload: WorkloadId, slot: u32) {
        let volume = &self.workloads[usize::from(workload.0)].volumes[slot as usize];
        if volume.node.is_some()
            && volume
                .claimed
                .is_none_or(|id| self.pods[&id].node.is_none())
        {
            self.unbind_volume(g, workload, slot);
        }
    }

    /// Deletes the claim of a volume on one node, so that its pod can run anywhere. A pod on a machine that runs stays,
    /// and gets its new volume there.
    fn unbind_volume<G: KubeEnv>(&mut self, g: &mut G, workload: WorkloadId, slot: u32) {
        let volume = &self.workloads[usize::from(workload.0)].volumes[slot as usize];
        let is_local = volume.node.is_some();
        if let Some(id) = volume.claimed
            && let Some(machine) = self.pods[&id].node
        {
            if g.machine_runs(machine) || !is_local {
                return;
            } else if !self.pods[&id].terminating {
                self.delete_pod(g, id);
            }
        }
        let volume = &mut self.workload_mut(workload).volumes[slot as usize];
        (volume.node, volume.is_fenced) = (None, false);
        self.work.schedule = true;
        self.queue_follow_ups(g);
    }

    /// The pod that uses each volume of a workload.
    pub fn claimants(&self, workload: WorkloadId) -> impl Iterator<Item = Option<PodId>> {
        let volumes = &self.workloads[usize::from(workload.0)].volumes;
        volumes.iter().map(|volume| volume.claimed)
    }

    /// Deletes the claim of a local volume, and the pod that uses it. False while that pod is still on its node.
    pub fn delete_claim<G: KubeEnv>(&mut self, g: &mut G, workload: WorkloadId, slot: u32) -> bool {
        let claimant = self.claimants(workload).nth(slot as usize).flatten();
        let Some(id) = claimant.filter(|id| self.pods[id].node.is_some()) else {
            self.unbind_volume(g, workload, slot);
            return true;
        };
        if !self.pods[&id].terminating {
            self.delete_pod(g, id);
            self.queue_follow_ups(g);
        }
        false
    }

    /// Deletes a claim and its pod, and binds the next claim to a volume on this machine. Returns false until the pod is
    /// gone.
    pub fn bind_claim_again<G: KubeEnv>(
        &mut self,
        g: &mut G,
        workload: WorkloadId,
        slot: u32,
        machine: EndpointId,
    ) -> bool {
        // No new pod is scheduled with a claim that is terminating.
        self.workload_mut(workload).volumes[slot as usize].is_fenced = true;
        let is_deleted = self.delete_claim(g, workload, slot);
        if is_deleted {
            let node = self
                .node(machine)
                .map(|it| self.scheduler.node(it.id).name.clone());
            self.workload_mut(workload).volumes[slot as usize].node = node;
        }
        is_deleted
    }

    /// The machines that could take a pod with a new volume, if the one with this volume were gone and the node of
    /// that were cordoned.
    ///
    /// # Errors
    /// Why none could.
    pub fn successor_nodes(
        &self,
        workload: WorkloadId,
        slot: u32,
        from: EndpointId,
    ) -> Result<Vec<EndpointId>, String> {
        let mut scheduler = self.scheduler();
        if let Some(node) = self.node(from).map(|node| node.id) {
            let mut cordoned = Node::clone(scheduler.node(node));
            cordoned.unschedulable = true;
            scheduler.update_node(node, cordoned);
            let claimant = self.claimants(workload).nth(slot as usize).flatten();
            if let Some(id) = claimant.filter(|id| self.pods[id].node == Some(from)) {
                scheduler.unbind(self.scheduled(id), node);
            }
        }
        let template = self.workloads[usize::from(workload.0)].template;
        let nodes = scheduler.nodes();
        let fitting = nodes.filter(|node| scheduler.fits(template, *node).is_ok());
        let machines: Vec<_> = fitting.map(|node| self.machines[node.0]).collect();
        if machines.is_empty() {
            Err(scheduler.explain(template).to_string())
        } else {
            Ok(machines)
        }
    }

    /// Whether a pod keeps its volume and its place in its workload until it is gone from the API.
    pub(super) fn outlasts_deletion(&self, workload: WorkloadId) -> bool {
        let spec = &self.workloads[usize::from(workload.0)].spec;
        spec.stays || (spec.data && spec.volumes != VolumeClass::Released)
    }

    /// Gives a pending pod the template with the node affinity of its volume, if that has one.
    pub(super) fn update_template(&mut self, id: PodId) {
        let required = self.node_requirements(id);
        let state = &mut self.workloads[usize::from(self.pods[&id].workload.0)];
        let with_affinity = |match_fields: &Vec<Requirement>| {
            let mut template = state.spec.template.clone();
            let node_selector_terms = vec![NodeSelectorTerm {
                match_fields: match_fields.clone(),
                ..NodeSelectorTerm::default()
            }];
            template.volume_affinity = vec![NodeSelector {
                node_selector_terms,
            }];
            self.scheduler.add_template(template)
        };
        let template = if required.is_empty() {
            state.template
        } else {
            *(state.local_templates.entry(required)).or_insert_with_key(with_affinity)
        };
        self.pod_mut(id).template = template;
    }

    /// What a local volume demands of the name of its pod's node. A person restores no volume on a node to which
    /// another pod of the workload has to return: a pod anti-affinity would keep that one away for ever.
    fn node_requirements(&self, id: PodId) -> Vec<Requirement> {
        let Some((workload, slot)) = self.pods[&id].volume() else {
            return Vec::new();
        };
        let volumes = &self.workloads[usize::from(workload.0)].volumes;
        let own = &volumes[slot as usize];
        let is_named = |name: &String| Requirement::equals("metadata.name", name);
        if own.is_fenced {
            return vec![is_named(&"no node".to_owned())];
        }
        if own.node.is_some() || !own.is_restored {
            return own.node.iter().map(is_named).collect();
        }
        let has_pod = |pod: PodId| self.pods[&pod].node.is_some() && !self.pods[&pod].terminating;
        let awaited = volumes.iter().filter(|it| !it.claimed.is_some_and(has_pod));
        let others = awaited.flat_map(|it| &it.node).map(|name| Requirement {
            operator: Operator::NotIn,
            ..is_named(name)
        });
        others.collect()
    }

    /// Binds a local volume to the node of its pod.
    pub(super) fn bind_volume(&mut self, id: PodId, machine: EndpointId) {
        let Some((workload, slot)) = self.pods[&id].volume() else {
            return;
        };
        let name = self
            .node(machine)
            .map(|node| self.scheduler.node(node.id).name.clone());
        let state = self.workload_mut(workload);
        if state.spec.volumes == VolumeClass::Local {
            let volume = &mut state.volumes[slot as usize];
            (volume.node, volume.is_restored) = (name, false);
        }
    }
}
