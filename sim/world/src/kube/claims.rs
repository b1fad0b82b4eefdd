//! Volume claims of StatefulSets: which pod uses each volume, and what happens to a pod whose volume is not writable.
//!
//! This module does not depend on why a volume is not writable.

use super::ids::{PodId, WorkloadId};
use super::pod::PodPhase;
use super::{KubeEnv, SimKube};
use crate::ids::EndpointId;
use quorate_placement::{Node, NodeSelector, NodeSelectorTerm, Operator, Requirement};

/// How a workload's volumes constrain its pods.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub enum VolumeClass {
    /// Network-attached volumes whose storage system force-deletes pods on a lost node, as Longhorn's
    /// `node-down-pod-deletion-policy` does.
    #[default]
    Released,
    /// Network-attached volumes. As in any StatefulSet, a pod on a lost node is not replaced until the node responds or
    /// is deleted.
    Held,
    /// Like `Held`, but each volume is also bound to the name of the node on which its pod first ran.
    Local,
}

/// How one volume of a workload is in use.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct ClaimStatus {
    /// The volume's index within its workload.
    pub slot: u32,
    /// The machine to which the volume is attached, or on which its pod waits for it.
    pub machine: Option<EndpointId>,
    /// Whether a running container on that machine uses the volume.
    pub is_in_use: bool,
}

impl SimKube {
    /// All volumes that pods of a workload have ever claimed.
    pub fn claims<G: KubeEnv>(
        &self,
        env: &G,
        workload: WorkloadId,
    ) -> impl Iterator<Item = ClaimStatus> {
        let volumes = &self.workloads[usize::from(workload.0)].volumes;
        (0..).zip(volumes).map(move |(slot, volume)| {
            // The pod of a deleted claim gets no new volume while it terminates.
            let has_claim = !volume.is_restored || volume.node.is_some();
            let claimant = volume.claimant.filter(|_| has_claim);
            let claimant = claimant.and_then(|id| self.pods[&id].node);
            let machine = volume.attached_to.or(claimant);
            let mut containers = self.containers(env, workload);
            ClaimStatus {
                slot,
                machine,
                is_in_use: containers
                    .any(|it| (it.volume, Some(it.machine)) == (Some(slot), machine)),
            }
        })
    }

    /// Sets whether a volume is writable. While it is not, the container of its pod is stopped; it restarts once the
    /// volume is writable again.
    pub fn set_writable<G: KubeEnv>(
        &mut self,
        env: &mut G,
        workload: WorkloadId,
        slot: u32,
        is_writable: bool,
    ) {
        let volume = &mut self.workload_mut(workload).volumes[slot as usize];
        let was_writable = !std::mem::replace(&mut volume.is_blocked, !is_writable);
        let Some(id) = volume.claimant.filter(|_| !(is_writable && was_writable)) else {
            return;
        };
        let pod = &self.pods[&id];
        let Some(machine) = pod.node.filter(|at| env.machine_runs(*at) || is_writable) else {
            return;
        };
        match (is_writable, pod.phase) {
            _ if pod.terminating => return,
            (true, PodPhase::AwaitsVolume) => self.resume_start(env, id),
            (false, PodPhase::Starting | PodPhase::Running) => self.await_volume(env, id, machine),
            _ => return,
        }
        self.queue_follow_ups(env);
    }

    fn await_volume<G: KubeEnv>(&mut self, env: &mut G, id: PodId, machine: EndpointId) {
        let pod = self.pod_mut(id);
        let workload = usize::from(pod.workload.0);
        let phase = std::mem::replace(&mut pod.phase, PodPhase::AwaitsVolume);
        let node = self.node_mut(machine).expect("it has a pod");
        node.running[workload] -= u32::from(phase == PodPhase::Running);
        node.has_pending_work = true;
        if self.kubelet_sees_api(env, machine) {
            self.set_ready(id, false);
        }
    }

    /// Simulates an operator who restores a volume from a backup, with a new claim.
    pub fn restore_volume<G: KubeEnv>(&mut self, env: &mut G, workload: WorkloadId, slot: u32) {
        let volume = &mut self.workload_mut(workload).volumes[slot as usize];
        volume.is_restored |= volume.node.is_some();
        volume.is_fenced = false;
        self.unbind_volume(env, workload, slot);
    }

    /// Handles the provisioner's failure to create a local volume on the node that the scheduler chose. Once the pod
    /// has left that node, the claim is unbound, so the scheduler can choose another node.
    pub fn reschedule_claim<G: KubeEnv>(&mut self, env: &mut G, workload: WorkloadId, slot: u32) {
        let volume = &self.workloads[usize::from(workload.0)].volumes[slot as usize];
        if volume.node.is_some()
            && volume
                .claimant
                .is_none_or(|id| self.pods[&id].node.is_none())
        {
            self.unbind_volume(env, workload, slot);
        }
    }

    /// Deletes the claim of a node-local volume, so that its pod can run anywhere. A pod on a running machine stays,
    /// and gets its new volume there.
    fn unbind_volume<G: KubeEnv>(&mut self, env: &mut G, workload: WorkloadId, slot: u32) {
        let volume = &self.workloads[usize::from(workload.0)].volumes[slot as usize];
        let is_local = volume.node.is_some();
        if let Some(id) = volume.claimant
            && let Some(machine) = self.pods[&id].node
        {
            if env.machine_runs(machine) || !is_local {
                return;
            } else if !self.pods[&id].terminating {
                self.delete_pod(env, id);
            }
        }
        let volume = &mut self.workload_mut(workload).volumes[slot as usize];
        (volume.node, volume.is_fenced) = (None, false);
        self.work.schedule = true;
        self.queue_follow_ups(env);
    }

    /// The pod that uses each volume of a workload.
    pub fn claimants(&self, workload: WorkloadId) -> impl Iterator<Item = Option<PodId>> {
        let volumes = &self.workloads[usize::from(workload.0)].volumes;
        volumes.iter().map(|volume| volume.claimant)
    }

    /// Deletes the claim of a local volume, and the pod that uses it. Returns false while that pod is still on its
    /// node.
    pub fn delete_claim<G: KubeEnv>(
        &mut self,
        env: &mut G,
        workload: WorkloadId,
        slot: u32,
    ) -> bool {
        let claimant = self.claimants(workload).nth(slot as usize).flatten();
        let Some(id) = claimant.filter(|id| self.pods[id].node.is_some()) else {
            self.unbind_volume(env, workload, slot);
            return true;
        };
        if !self.pods[&id].terminating {
            self.delete_pod(env, id);
            self.queue_follow_ups(env);
        }
        false
    }

    /// Deletes a claim and its pod, and binds the next claim to a volume on this machine. Returns false until the pod is
    /// gone.
    pub fn rebind_claim<G: KubeEnv>(
        &mut self,
        env: &mut G,
        workload: WorkloadId,
        slot: u32,
        machine: EndpointId,
    ) -> bool {
        // No new pod is scheduled with a claim that is terminating.
        self.workload_mut(workload).volumes[slot as usize].is_fenced = true;
        let is_deleted = self.delete_claim(env, workload, slot);
        if is_deleted {
            let node = self
                .node(machine)
                .map(|it| self.scheduler.node(it.id).name.clone());
            self.workload_mut(workload).volumes[slot as usize].node = node;
        }
        is_deleted
    }

    /// The machines that could run a replacement pod with a new volume, if this volume's pod were gone and its node
    /// `from` were cordoned.
    ///
    /// # Errors
    /// The scheduler's explanation, if no machine could.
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
                scheduler.unbind(self.scheduler_pod(id), node);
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

    /// Whether a deleted pod of this workload keeps its volume and still counts as a replica until it is gone from the
    /// API.
    pub(super) fn counts_terminating_pods(&self, workload: WorkloadId) -> bool {
        let spec = &self.workloads[usize::from(workload.0)].spec;
        spec.is_stateful || (spec.has_volume && spec.volumes != VolumeClass::Released)
    }

    /// Adds the node affinity of a pending pod's volume, if it has one, to the pod's template.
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

    /// The node name requirements of a pod's local volume. An administrator does not restore a volume on a node to
    /// which another pod of the workload must return, because pod anti-affinity would lock that pod out forever.
    fn node_requirements(&self, id: PodId) -> Vec<Requirement> {
        let Some((workload, slot)) = self.pods[&id].volume() else {
            return Vec::new();
        };
        let volumes = &self.workloads[usize::from(workload.0)].volumes;
        let volume = &volumes[slot as usize];
        let is_named = |name: &String| Requirement::equals("metadata.name", name);
        if volume.is_fenced {
            return vec![is_named(&"no node".to_owned())];
        }
        if volume.node.is_some() || !volume.is_restored {
            return volume.node.iter().map(is_named).collect();
        }
        let has_pod = |pod: PodId| self.pods[&pod].node.is_some() && !self.pods[&pod].terminating;
        let unused = volumes
            .iter()
            .filter(|it| !it.claimant.is_some_and(has_pod));
        let exclusions = unused.flat_map(|it| &it.node).map(|name| Requirement {
            operator: Operator::NotIn,
            ..is_named(name)
        });
        exclusions.collect()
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
