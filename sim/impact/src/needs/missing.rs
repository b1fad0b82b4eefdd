//! Workloads that do not have the pods that their objects describe.

use super::groups::Groups;
use super::outage::Need;
use super::patterns::IgnorePatterns;
use crate::evaluator::{CauseKind, PodOutcome};
use crate::model::{Model, ModelWorkload};
use quorate_kubernetes::{Controller, OwnerKind};
use quorate_manifest::text::count_text;
use std::collections::BTreeMap;

#[derive(Default)]
pub(super) struct MissingPods {
    /// The unmet requirements of changes that cannot be rolled out, or that were appended to a dump without pods.
    pub(super) needs: Vec<Need>,
    /// Workloads of the cluster that have no pod at all.
    pub(super) down: Vec<String>,
}

pub(super) fn find(model: &Model<'_>, groups: &Groups, ignored: &IgnorePatterns) -> MissingPods {
    let mut missing = MissingPods::default();
    for group in groups
        .all
        .iter()
        .filter(|it| !it.is_ignored && !it.is_ephemeral)
    {
        if let Some(why) = group.unplaced.first() {
            let what = format!(
                "has {} after the change",
                count_text(group.unplaced.len(), "pending pod")
            );
            missing.needs.push(group.unmet(
                what,
                PodOutcome::Never(CauseKind::Unschedulable, why.clone()),
            ));
        }
        let mut pods = group
            .workloads
            .iter()
            .flat_map(|it| &model.workloads[*it].pods);
        if let Some(why_unknown) = pods.find_map(|it| model.pods[*it].object.unplaced.clone()) {
            missing.needs.push(group.unmet(
                "may not start after the change".to_owned(),
                PodOutcome::Unknown(why_unknown),
            ));
        }
    }
    let workloads = model
        .workloads
        .iter()
        .map(|it| ((it.kind.as_ref(), &it.name), it));
    let workloads: BTreeMap<_, _> = workloads.collect();
    for ((kind, name), object) in &model.objects.controllers {
        let is_long_running = matches!(
            kind,
            OwnerKind::Deployment | OwnerKind::StatefulSet | OwnerKind::Other(_)
        );
        if !is_long_running || object.replicas == 0 || ignored.matches(&kind.to_string(), name) {
            continue;
        }
        let what = match (workloads.get(&(Some(kind), name)), object.is_live) {
            (None, true) => {
                missing.down.push(format!("{kind} {name}"));
                continue;
            }
            (None, false) => "has no pods in the dump",
            (Some(workload), false) if differs(model, workload, object) => {
                "differs from its pods in the dump"
            }
            _ => continue,
        };
        let outcome = PodOutcome::Unknown(
            "to evaluate a change, pass its objects with `--overlay`".to_owned(),
        );
        missing.needs.push(Need::unmet(
            format!("{kind} {name}"),
            object.line,
            what.to_owned(),
            outcome,
        ));
    }
    missing
}

/// Whether the object cannot have created these pods, given that admission only adds to a template.
fn differs(model: &Model<'_>, workload: &ModelWorkload<'_>, object: &Controller) -> bool {
    let desired = &object.pod.template;
    let is_alike = |pod: &usize| {
        let actual = &model.spec(*pod).template;
        desired
            .node_selector
            .iter()
            .all(|(key, value)| actual.node_selector.get(key) == Some(value))
            && desired
                .requests
                .0
                .iter()
                .all(|(name, amount)| actual.requests.get(name) >= *amount)
            && desired
                .tolerations
                .iter()
                .all(|it| actual.tolerations.contains(it))
            && desired.spread.len() <= actual.spread.len()
            && desired.pod_anti_affinity.required.len() <= actual.pod_anti_affinity.required.len()
            && (desired.node_affinity.is_none() || desired.node_affinity == actual.node_affinity)
    };
    let pods = model.serving_pods(&workload.pods);
    let shrinks = object.has_replicas && pods.len() > object.replicas as usize;
    shrinks || !(pods.is_empty() || pods.iter().any(is_alike))
}
