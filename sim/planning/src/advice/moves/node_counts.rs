//! Changes that add or remove one load balancer or worker.

use super::one_more::{capacity, one_more, pools_with_role};
use super::regions::CandidateRegion;
use super::{ChangedPart, ManifestChange, add, replace};
use crate::data::PlanningData;
use quorate_manifest::manifest::{Manifest, Role};
use serde_json::json;

/// Adds one load balancer node to every entry point, or removes one node.
pub(super) fn load_balancers(
    manifest: &Manifest,
    data: &PlanningData,
    regions: &[CandidateRegion],
    moves: &mut Vec<ManifestChange>,
) {
    let Some((_, template)) = pools_with_role(manifest, Role::LoadBalancer).next() else {
        return;
    };
    for region in regions {
        let addition = one_more(manifest, data, region, Role::LoadBalancer, template);
        let Some((mut patch, new_pool)) = addition else {
            continue;
        };
        if let Some(new_pool) = new_pool {
            for at in 0..manifest.spec.load_balancers.len() {
                patch.push(add(
                    format!("/spec/loadBalancers/{at}/pools/-"),
                    json!(new_pool),
                ));
            }
        }
        let part = ChangedPart::more_at(&region.provider, Role::LoadBalancer);
        moves.push(ManifestChange::new(part, patch));
    }
    for (at, pool) in pools_with_role(manifest, Role::LoadBalancer) {
        if let Some(count @ 2..) = pool.count {
            moves.push(ManifestChange::new(
                ChangedPart::one_fewer_in(&pool.name, Role::LoadBalancer),
                vec![replace(
                    format!("/spec/nodePools/{at}/count"),
                    json!(count - 1),
                )],
            ));
        }
    }
}

/// Adds one worker node, removes one, or raises the minimum size of an autoscaled pool.
pub(super) fn workers(
    manifest: &Manifest,
    data: &PlanningData,
    regions: &[CandidateRegion],
    moves: &mut Vec<ManifestChange>,
) {
    let pools = pools_with_role(manifest, Role::Worker).filter(|(_, pool)| pool.hosts.is_empty());
    let Some((_, template)) = pools.max_by_key(|(_, pool)| capacity(manifest, pool).cpu) else {
        return;
    };
    for region in regions {
        if let Some((patch, _)) = one_more(manifest, data, region, Role::Worker, template) {
            let part = ChangedPart::more_at(&region.provider, Role::Worker);
            moves.push(ManifestChange::new(part, patch));
        }
    }
    for (at, pool) in pools_with_role(manifest, Role::Worker) {
        let path = format!("/spec/nodePools/{at}");
        if let Some(count @ 2..) = pool.count {
            moves.push(ManifestChange::new(
                ChangedPart::one_fewer_in(&pool.name, Role::Worker),
                vec![replace(format!("{path}/count"), json!(count - 1))],
            ));
        }
        let mut providers = manifest.spec.providers.iter();
        let is_allowed =
            providers.any(|it| it.name == pool.provider && !data.terms.excludes(it.kind));
        if let Some(bounds) = pool.autoscale.filter(|it| is_allowed && it.min < it.max) {
            let new_min = bounds.min + 1;
            moves.push(ManifestChange::new(
                ChangedPart::setting(
                    format!("least size of {}", pool.name),
                    format!("{} has at least {new_min} nodes", pool.name),
                ),
                vec![replace(format!("{path}/autoscale/min"), json!(new_min))],
            ));
        }
    }
}
