//! A new `NoExecute` taint is treated as a drain. Kubernetes would immediately delete all pods that do not tolerate the
//! taint, so they are evicted first, node by node and within their PodDisruptionBudgets.
//!
//! If one node cannot get its taint, none does, so that an error in the manifest leaves the cluster as it is.

mod capacity;

use super::PlanBuilder;
use crate::data_guard::{DataGuard, describe_volume};
use crate::plan::draft::StepRef;
use crate::plan::reasons::BlockReason;
use quorate_manifest::manifest::Role;
use quorate_manifest::text::list_names;
use quorate_model::call::{NodePods, PodGroup, PodsView, Verb, VolumeSystem};
use quorate_model::observation::NewTaints;
use quorate_model::resource::ResourceId;
use quorate_model::scheduling::StoragePod;
use quorate_placement::{PodTemplate, Taint};
use std::collections::{BTreeMap, BTreeSet};

/// The value of the PriorityClass `system-node-critical`, which network plugins and CSI drivers have.
const NODE_CRITICAL: i32 = 2_000_001_000;

const REMEDY: &str = "add a new pool with the taint and remove this one, which first moves the data \
    to workers without a taint";

/// The nodes that get a new NoExecute taint.
#[derive(Default)]
pub(super) struct TaintPlan {
    /// The new taints, by machine.
    due: NewTaints,
    /// The nodes that cannot get the taint, each with the cause.
    blocked: BTreeMap<ResourceId, BlockReason>,
}

impl PlanBuilder<'_> {
    /// Finds the nodes that get a new NoExecute taint, and what blocks that.
    pub(super) fn find_new_taints(&mut self) {
        let due = self.observed.new_taints(self.desired);
        let Some(cluster) = self.cluster().filter(|_| !due.is_empty()) else {
            return;
        };
        let Some(view) = cluster.pods.as_deref() else {
            let unknown = |id: &ResourceId| (id.clone(), BlockReason::from("its pods are unknown"));
            let blocked = due.keys().map(unknown).collect();
            self.taints = TaintPlan { due, blocked };
            return;
        };
        let topology = &self.desired.topology;
        // Workers join after the updates of control plane nodes, so they cannot take the pods that those updates evict.
        let mut control_planes = topology.with_role(Role::ControlPlane);
        let joins_first = !control_planes.any(|node| due.contains_key(&node.id));
        let joining = self.joining_workers().iter().filter(|_| joins_first);
        let stranded = capacity::stranded_pods(view, topology, &due, joining).into_iter();
        let mut blocked: BTreeMap<_, _> = stranded
            .map(|(machine, why)| (machine, BlockReason::from(why)))
            .collect();
        let data_guard = DataGuard::of(cluster);
        for node in &view.nodes {
            let Some((machine, taints)) =
                node.machine.as_ref().and_then(|it| due.get_key_value(it))
            else {
                continue;
            };
            let pods = TaintedPods { view, node, taints };
            let why = pods.storage_refusal(&data_guard, machine);
            let why = why
                .or_else(|| pods.critical_daemon())
                .map(BlockReason::from);
            let why = why.or_else(|| self.reason_not_to_drain(machine));
            blocked.extend(why.map(|why| (machine.clone(), why)));
        }
        self.taints = TaintPlan { due, blocked };
    }

    /// Whether the update of a machine's node sets a new NoExecute taint.
    pub(super) fn gets_taint(&self, machine: &ResourceId) -> bool {
        self.taints.due.contains_key(machine)
    }

    /// Why the update of a machine's node is blocked, if it would set a new NoExecute taint.
    pub(super) fn reason_not_to_taint(&self, machine: &ResourceId) -> Option<BlockReason> {
        let taints = list_taints(self.taints.due.get(machine)?);
        let (first, _) = self.taints.blocked.first_key_value()?;
        Some(match self.taints.blocked.get(machine) {
            Some(why) => why
                .clone()
                .map_message(|why| format!("the taint {taints} is blocked: {why}")),
            // A drained node gets its taint anyway. It would otherwise stay cordoned, and other nodes may wait for it.
            None if self.index.node(machine).is_some_and(|node| node.drained) => return None,
            None => format!("the taint {taints} is blocked until {first} can be tainted").into(),
        })
    }

    /// Adds the drain before an update that sets a new NoExecute taint. The drain carries the node's spec, so it evicts
    /// only the pods that do not tolerate the taints in that spec.
    pub(super) fn drain_for_taint(&mut self, id: &ResourceId) -> Option<StepRef> {
        let taints = list_taints(self.taints.due.get(&id.machine())?);
        let why = format!("pods that do not tolerate {taints} are evicted");
        Some(self.draft.step(Verb::Drain, self.desired(id), &why))
    }
}

fn list_taints(taints: &[Taint]) -> String {
    list_names(&taints.iter().map(Taint::to_string).collect())
}

/// The pods of a node, with the taints that it will have.
struct TaintedPods<'a> {
    view: &'a PodsView,
    node: &'a NodePods,
    taints: &'a [Taint],
}

impl TaintedPods<'_> {
    fn groups(&self) -> impl Iterator<Item = (&PodGroup, &PodTemplate)> {
        let live = self.node.pods.iter().filter(|group| !group.terminating);
        live.filter_map(|group| Some((group, &**self.view.templates.get(group.template)?)))
    }

    /// Why the replicated storage prevents the taint. Unlike a drain, a taint removes the storage's pods from the node
    /// permanently. Neither the replicas on the node nor the volumes of the pods that stay would work afterwards.
    fn storage_refusal(&self, data_guard: &DataGuard<'_>, machine: &ResourceId) -> Option<String> {
        let data = data_guard.data();
        data.node(machine)?;
        let is_tied = |pod: &PodTemplate| {
            StoragePod::of(pod).is_some_and(|it| it.is_tied_to_node() || pod.is_daemon)
        };
        let mut tied = self.groups().filter(|(_, pod)| is_tied(pod)).peekable();
        if tied.peek().is_some() && tied.all(|(_, pod)| !pod.is_evicted_by(self.taints)) {
            return None;
        }
        let volumes = data_guard.volumes_on(machine);
        let volumes = volumes.filter(|volume| volume.system != VolumeSystem::Local);
        let volumes: BTreeSet<_> = volumes.flat_map(describe_volume).collect();
        let impact = if !volumes.is_empty() {
            format!("the node has replicas of {}", list_names(&volumes))
        } else if let Some(cause) = &data.unread {
            format!("the node may have replicas of any volume ({cause})")
        } else {
            let mut staying = self
                .groups()
                .filter(|(_, pod)| !pod.is_evicted_by(self.taints));
            let (group, _) = staying.find(|(group, _)| group.has_claims)?;
            format!("a pod of {} stays there with a volume", group.workload)
        };
        Some(format!(
            "the storage's pods do not tolerate it, and {impact}; {REMEDY}"
        ))
    }

    /// Finds a critical DaemonSet pod that the taint would delete. The node needs it, and a drain cannot move it.
    fn critical_daemon(&self) -> Option<String> {
        let (group, _) = self.groups().find(|(_, pod)| {
            let is_critical = pod.is_daemon && pod.priority >= NODE_CRITICAL;
            is_critical && StoragePod::of(pod).is_none() && pod.is_evicted_by(self.taints)
        })?;
        Some(format!(
            "it would delete the pod of {}, which is critical for the node; add a toleration to that DaemonSet",
            group.workload
        ))
    }
}
