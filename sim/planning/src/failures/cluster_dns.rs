//! The impact of a loss on CoreDNS, which answers names inside the cluster.
//!
//! Every node asks its own pod. Before Kubernetes 1.35 both pods are on the first control plane, and
//! move like those of a workload if it is lost.

use super::impact::{ImpactLevel, remaining_quorum};
use crate::design::{Design, LostParts};
use crate::placement::{PodPlacement, TaintOrder};
use crate::recovery::{DisplacedPod, InterruptedWorkload};
use quorate_manifest::manifest::Role;
use quorate_model::cluster_dns::is_on_each_node;
use quorate_world::kube::KubeSettings;

/// Whether names are answered once pods have moved; none without Kubernetes.
pub(super) fn cluster_dns_impact(
    design: &Design,
    lost: &LostParts,
    placement: &PodPlacement,
) -> Option<ImpactLevel> {
    let quorum = remaining_quorum(design, lost)?;
    let control_planes = design.nodes_with_role(Role::ControlPlane);
    let mut nodes = control_planes.chain(design.nodes_with_role(Role::Worker));
    let has_pod = match interrupted_dns(design, lost, placement) {
        None => nodes.any(|node| lost.leaves(node)),
        Some(dns) => !dns.pods.is_empty() && quorum.level() != ImpactLevel::Down,
    };
    Some(if has_pod {
        ImpactLevel::Unaffected
    } else {
        ImpactLevel::Down
    })
}

/// Its pods if all of them are lost with the first control plane.
pub(super) fn interrupted_dns(
    design: &Design,
    lost: &LostParts,
    placement: &PodPlacement,
) -> Option<InterruptedWorkload> {
    let first = design.nodes_with_role(Role::ControlPlane).next();
    let from = first.filter(|node| !lost.leaves(*node) && !is_on_each_node(&design.manifest))?;
    let taint = TaintOrder::of(placement, lost).delay(from);
    let pod = taint.map(|taint| DisplacedPod {
        delay: taint + KubeSettings::of(&design.manifest).timers.toleration,
        tainted_node: Some(from),
        lease_expires: None,
    });
    Some(InterruptedWorkload {
        missing: 1,
        pods: pod.map_or(Vec::new(), |pod| vec![pod; 2]),
    })
}
