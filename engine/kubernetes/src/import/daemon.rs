//! DaemonSets reserve resources on every node, and can be workloads that other workloads depend on.

use super::findings::ImportFindings;
use super::source::ImportSource;
use super::unknown::not_understood;
use quorate_manifest::manifest::{Manifest, Resources, Role, Workload};
use quorate_model::scheduling::{LOWEST_PRIORITY_TO_GROW, NodeSite, pool_node};
use quorate_placement::{
    Cluster, LabelSelector, PodAffinityTerm, PodTemplate, ResourceList, TaintEffect, Toleration,
    label,
};
use std::sync::Arc;

/// Where a DaemonSet has pods.
#[derive(Default)]
pub(super) struct Coverage {
    /// The DaemonSet has pods, but not in every worker pool.
    pub(super) is_confined: bool,
    /// The DaemonSet is limited to pools that have no nodes until they scale up.
    pub(super) waits_for_nodes: bool,
}

/// Turns a DaemonSet into a workload with one pod on each of its nodes, with all pools at their minimum size. These
/// pods request nothing, because every node already reserves their resources. No pool scales up for them.
pub(super) fn one_pod_on_each_node(manifest: &Manifest, workload: &mut Workload) -> Coverage {
    let Some(object) = workload.object.as_mut().map(Arc::make_mut) else {
        return Coverage::default();
    };
    let mut cluster = Cluster::default();
    let template = cluster.add_template(PodTemplate::clone(&object.pod));
    let (mut min_nodes, mut tolerations) = (0u64, Vec::new());
    let (mut omits_workers, mut can_have_nodes) = (false, false);
    for pool in &manifest.spec.node_pools {
        let region = pool.region.as_ref().unwrap_or(&pool.provider);
        let site = NodeSite {
            machine: &pool.name,
            region,
            zone: pool.zone.as_ref().unwrap_or(region),
            machine_type: None,
        };
        let node = cluster.add_node(pool_node(manifest, pool, &site));
        let is_node = pool
            .roles
            .iter()
            .any(|it| matches!(it, Role::Worker | Role::ControlPlane));
        if is_node && cluster.is_eligible(template, node) {
            min_nodes += pool.node_range().0;
            can_have_nodes |= pool.node_range().1 > 0;
            let taints = cluster.node(node).taints.iter();
            tolerations.extend(taints.map(|it| Toleration::exists(&it.key, it.effect)));
        } else {
            omits_workers |= pool.roles.contains(&Role::Worker);
        }
    }
    let pod = Arc::make_mut(&mut object.pod);
    // Keep the DaemonSet's own `NoExecute` tolerations, except those for node conditions. They decide whether its pods
    // are evicted by a taint that a later manifest adds.
    let no_execute = pod.tolerations.iter().filter(|it| {
        let is_for_condition = it
            .key
            .iter()
            .any(|key| key.starts_with("node.kubernetes.io/"));
        !is_for_condition
            && it
                .effect
                .is_none_or(|effect| effect == TaintEffect::NoExecute)
    });
    tolerations.extend(no_execute.map(|it| Toleration {
        effect: Some(TaintEffect::NoExecute),
        ..it.clone()
    }));
    pod.pod_anti_affinity.required.push(PodAffinityTerm {
        selector: Some(LabelSelector::of(pod.labels.clone())),
        topology_key: label::HOSTNAME.to_owned(),
        ..PodAffinityTerm::default()
    });
    (pod.requests, pod.tolerations) = (ResourceList::default(), tolerations);
    pod.priority = LOWEST_PRIORITY_TO_GROW - 1;
    (object.budget, workload.min_available) = (0, None);
    workload.requests = Resources::default();
    workload.replicas = u32::try_from(min_nodes).unwrap_or(u32::MAX);
    Coverage {
        is_confined: omits_workers && min_nodes > 0,
        waits_for_nodes: omits_workers && min_nodes == 0 && can_have_nodes,
    }
}

/// Reports a DaemonSet that receives traffic, but has no pod to evaluate.
pub(super) fn report_no_nodes(source: &ImportSource<'_>, report: &mut ImportFindings<'_>) {
    let title = source.title();
    let message =
        format!("the {title} runs only in node pools with `min: 0`, so it is not evaluated");
    let fix = "set `autoscale.min` of one of these node pools to at least 1";
    report.add_unknown(
        format!("nodes/{title}"),
        source.controller.line,
        not_understood(message, fix),
    );
}
