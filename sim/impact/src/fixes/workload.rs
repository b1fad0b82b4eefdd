//! The patches that can be applied to one workload without risk to its data.

use super::patch::{KEDA_PREFIX, Patch, PatchTarget};
use super::template::{Fields, TOLERATION_S, short_tolerations, spread, unpinning_fields};
use crate::overlay::{ControllerKey, autoscaler_of};
use quorate_kubernetes::{Controller, Objects, OwnerKind, software};
use quorate_placement::label;
use serde_json::json;

/// Patches that are tried together.
#[derive(Clone)]
pub(super) struct Candidate {
    pub(super) summary: String,
    pub(super) patches: Vec<Patch>,
}

/// A workload that users can patch.
pub(super) struct PatchableWorkload<'a> {
    objects: &'a Objects,
    key: &'a ControllerKey,
    controller: &'a Controller,
}

impl<'a> PatchableWorkload<'a> {
    /// Returns the workload as patchable, or a clause that says why no patch is offered.
    pub(super) fn new(objects: &'a Objects, key: &'a ControllerKey) -> Result<Self, String> {
        let kind = &key.0;
        if !matches!(kind, OwnerKind::Deployment | OwnerKind::StatefulSet)
            && *kind != OwnerKind::rollout()
        {
            return Err(format!("its pods belong to a resource of kind {kind}"));
        }
        let controller = objects
            .controllers
            .get(key)
            .ok_or(format!("the dump lacks its {kind}"))?;
        if let Some(owner) = controller
            .owner
            .as_ref()
            .or(controller.workload_ref.as_ref())
        {
            return Err(format!("{} {} defines its pods", owner.kind, owner.name));
        }
        let (pod, this) = (
            &controller.pod,
            Self {
                objects,
                key,
                controller,
            },
        );
        let may_have_data = *kind == OwnerKind::StatefulSet || software::is_data_store(pod);
        let mode = controller.labels.get("addonmanager.kubernetes.io/mode");
        let why = if mode.is_some_and(|it| it == "Reconcile") {
            "the cluster's add-on manager would revert it"
        } else if !pod.host_paths.is_empty() || may_have_data && !this.has_volumes() {
            "moving or adding pods could lose or split its data"
        } else if pod.has_unknown_toleration {
            "its tolerations are not understood"
        } else {
            return Ok(this);
        };
        Err(why.to_owned())
    }

    fn has_volumes(&self) -> bool {
        let pod = &self.controller.pod;
        !(pod.claims.is_empty()
            && pod.shared_volumes.is_empty()
            && pod.inline_disk.is_none()
            && self.controller.claim_templates.is_empty())
    }

    /// Whether an additional pod may run, even while an old pod still runs on a partitioned node.
    fn can_overlap(&self) -> bool {
        let (controller, pod) = (self.controller, &self.controller.pod);
        let mut volumes = pod
            .claims
            .iter()
            .map(|it| self.objects.volume_of(&self.key.1.sibling(it)));
        let is_shareable =
            pod.inline_disk.is_none() && volumes.all(|it| it.is_some_and(|it| it.is_shared));
        let is_single_writer =
            controller.replicas < 2 && (controller.recreates || self.has_volumes());
        self.key.0 != OwnerKind::StatefulSet
            && !software::is_data_store(pod)
            && is_shareable
            && !is_single_writer
    }

    /// Returns the candidates, most promising first. `topology` is the topology key to spread pods over.
    pub(super) fn candidates(&self, topology: &str) -> Vec<Candidate> {
        let (pod, replicas) = (&self.controller.pod.template, self.controller.replicas);
        let (mut candidates, unpinning) = (Vec::new(), unpinning_fields(pod));
        let can_overlap = self.can_overlap();
        if let Some(selector) = &self.controller.selector {
            let (revision, can_spread) = match self.key.0 {
                OwnerKind::Deployment => (Some("pod-template-hash"), can_overlap),
                OwnerKind::StatefulSet => (None, self.controller.pod.claims.is_empty()),
                _ => (Some("rollouts-pod-template-hash"), can_overlap),
            };
            // Only a StatefulSet has no revision label. Its volumes stay in their zones, so spread it across nodes.
            let topology = if revision.is_some() {
                topology
            } else {
                label::HOSTNAME
            };
            let minor = self.objects.nodes.values().filter_map(|it| it.minor).max();
            let mut fields = spread(pod, selector, topology, revision, minor.unwrap_or(u32::MAX));
            fields.extend(unpinning.clone());
            let domains = if topology == label::ZONE {
                "zones"
            } else {
                "nodes"
            };
            let also = if unpinning.is_empty() {
                ""
            } else {
                ", and remove the rule that selects their zone or node"
            };
            let mut counts = vec![
                replicas,
                replicas.saturating_add(replicas.div_ceil(2)),
                replicas.saturating_mul(2),
            ];
            counts.dedup();
            counts.retain(|it| can_spread && *it > 1 && (can_overlap || *it == replicas));
            candidates.extend(counts.into_iter().filter_map(|count| {
                let name = &self.key.1;
                let summary = match replicas {
                    _ if count == replicas => format!("Spread the pods of {name} across {domains}{also}."),
                    1 => format!("If {name} can run more than once, spread {count} replicas across {domains}{also}."),
                    _ => format!("Spread {count} replicas of {name} across {domains}{also}."),
                };
                self.candidate(summary, count, &fields)
            }));
        }
        if !unpinning.is_empty() && (can_overlap || !self.has_volumes()) {
            let summary = format!(
                "Remove the rule that selects the zone or node of {}.",
                self.key.1
            );
            candidates.extend(self.candidate(summary, replicas, &unpinning));
        }
        if can_overlap {
            let summary = format!(
                "Evict the pods of {} from a lost node after {TOLERATION_S}s.",
                self.key.1
            );
            candidates.extend(self.candidate(summary, replicas, &short_tolerations(pod)));
        }
        candidates
    }

    fn candidate(&self, summary: String, replicas: u32, fields: &Fields) -> Option<Candidate> {
        let (mut spec, mut patches) = (json!({"template": {"spec": fields}}), Vec::new());
        let grows = replicas > self.controller.replicas;
        match autoscaler_of(self.objects, self.key) {
            Some(name) if grows => {
                if replicas > self.objects.autoscalers[name].max {
                    return None;
                }
                let field = if name.name.starts_with(KEDA_PREFIX) {
                    "minReplicaCount"
                } else {
                    "minReplicas"
                };
                patches.push(Patch::new(
                    PatchTarget::Autoscaler(name.clone()),
                    &json!({"spec": {field: replicas}}),
                ));
            }
            None if grows => spec["replicas"] = replicas.into(),
            _ => {}
        }
        patches.insert(
            0,
            Patch::new(
                PatchTarget::Controller(self.key.clone()),
                &json!({"spec": spec}),
            ),
        );
        Some(Candidate { summary, patches })
    }
}
