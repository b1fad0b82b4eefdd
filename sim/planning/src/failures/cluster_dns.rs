//! The impact of a loss on CoreDNS, which resolves names inside the cluster.
//!
//! From Kubernetes 1.35 on, every node queries its own CoreDNS pod. With older versions, there are two pods. Both run
//! on the first control plane node, and move like a workload's pods if that node is lost.

use super::impact::{ImpactLevel, remaining_quorum};
use crate::design::{Design, LostParts};
use crate::placement::{PodPlacement, TaintOrder};
use crate::recovery::{DisplacedPod, InterruptedWorkload};
use quorate_manifest::manifest::Role;
use quorate_model::cluster_dns::is_on_each_node;
use quorate_world::kube::KubeSettings;

/// The impact on cluster DNS once pods have moved. `None` without Kubernetes.
pub(super) fn cluster_dns_impact(
    design: &Design,
    lost: &LostParts,
    placement: &PodPlacement,
) -> Option<ImpactLevel> {
    let quorum = remaining_quorum(design, lost)?;
    let control_planes = design.nodes_with_role(Role::ControlPlane);
    let mut nodes = control_planes.chain(design.nodes_with_role(Role::Worker));
    let has_pod = match interrupted_dns(design, lost, placement) {
        None => nodes.any(|node| lost.spares(node)),
        Some(dns) => !dns.pods.is_empty() && quorum.level() != ImpactLevel::Down,
    };
    Some(if has_pod {
        ImpactLevel::Unaffected
    } else {
        ImpactLevel::Down
    })
}

/// The CoreDNS pods, if all of them are lost with the first control plane node.
pub(super) fn interrupted_dns(
    design: &Design,
    lost: &LostParts,
    placement: &PodPlacement,
) -> Option<InterruptedWorkload> {
    let first = design.nodes_with_role(Role::ControlPlane).next();
    let lost_node =
        first.filter(|node| !lost.spares(*node) && !is_on_each_node(&design.manifest))?;
    let taint_delay = TaintOrder::of(placement, lost).delay(lost_node);
    let pod = taint_delay.map(|taint_delay| DisplacedPod {
        delay: taint_delay + KubeSettings::of(&design.manifest).timers.toleration,
        tainted_node: Some(lost_node),
        lease_expires: None,
    });
    Some(InterruptedWorkload {
        missing: 1,
        pods: pod.map_or(Vec::new(), |pod| vec![pod; 2]),
    })
}
