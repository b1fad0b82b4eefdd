//! The impact of a loss on CoreDNS, which answers names inside the cluster.
//!
//! Every node asks its own pod. Before Kubernetes 1.35 both pods are on the first control plane, and
//! move like those of a workload if it is lost.

use super::impact::{ImpactLevel, remaining_quorum};
use crate::design::{Design, LostParts};
use crate::recovery::{DisplacedPod, InterruptedWorkload};
use quorate_engine::cluster_dns::is_on_each_node;
use quorate_engine::manifest::Role;

/// Whether names are answered once pods have moved; none without Kubernetes.
pub(super) fn cluster_dns_impact(design: &Design, lost: &LostParts) -> Option<ImpactLevel> {
    let quorum = remaining_quorum(design, lost)?;
    let control_planes = design.nodes_with_role(Role::ControlPlane);
    let mut nodes = control_planes.chain(design.nodes_with_role(Role::Worker));
    let has_pod = match interrupted_dns(design, lost) {
        None => nodes.any(|node| lost.leaves(node)),
        Some(_) => quorum.level() != ImpactLevel::Down,
    };
    Some(match has_pod {
        true => ImpactLevel::Unaffected,
        false => ImpactLevel::Down,
    })
}

/// Its pods if all of them are lost with the first control plane.
pub(super) fn interrupted_dns(design: &Design, lost: &LostParts) -> Option<InterruptedWorkload> {
    let first = design.nodes_with_role(Role::ControlPlane).next();
    let from = first.filter(|node| !lost.leaves(*node) && !is_on_each_node(&design.manifest))?;
    let pod = DisplacedPod {
        is_evicted_early: false,
        lease_expires: None,
        from,
        volume: false,
        toleration: None,
    };
    Some(InterruptedWorkload {
        missing: 1,
        pods: vec![pod; 2],
    })
}
