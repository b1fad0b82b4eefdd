//! One load balancer or worker more, or one less.

use super::one_more::{capacity, of_role, one_more};
use super::regions::CandidateRegion;
use super::{ChangedPart, ManifestChange, add, replace};
use crate::data::PlanningData;
use quorate_manifest::manifest::{Manifest, Role};
use serde_json::json;

/// One load balancer more, in every entry point; or one less.
pub(super) fn load_balancers(
    manifest: &Manifest,
    data: &PlanningData,
    places: &[CandidateRegion],
    moves: &mut Vec<ManifestChange>,
) {
    let Some((_, like)) = of_role(manifest, Role::LoadBalancer).next() else {
        return;
    };
    for place in places {
        let more = one_more(manifest, data, place, Role::LoadBalancer, like);
        let Some((mut patch, name)) = more else {
            continue;
        };
        if let Some(name) = name {
            for at in 0..manifest.spec.load_balancers.len() {
                patch.push(add(
                    format!("/spec/loadBalancers/{at}/pools/-"),
                    json!(name),
                ));
            }
        }
        let part = ChangedPart::more_at(&place.provider, Role::LoadBalancer);
        moves.push(ManifestChange::new(part, patch));
    }
    for (at, pool) in of_role(manifest, Role::LoadBalancer) {
        if let Some(count @ 2..) = pool.count {
            moves.push(ManifestChange::new(
                ChangedPart::one_less_in(&pool.name, Role::LoadBalancer),
                vec![replace(
                    format!("/spec/nodePools/{at}/count"),
                    json!(count - 1),
                )],
            ));
        }
    }
}

pub(super) fn workers(
    manifest: &Manifest,
    data: &PlanningData,
    places: &[CandidateRegion],
    moves: &mut Vec<ManifestChange>,
) {
    let largest = of_role(manifest, Role::Worker).filter(|(_, pool)| pool.hosts.is_empty());
    let Some((_, like)) = largest.max_by_key(|(_, pool)| capacity(manifest, pool).cpu) else {
        return;
    };
    for place in places {
        if let Some((patch, _)) = one_more(manifest, data, place, Role::Worker, like) {
            let part = ChangedPart::more_at(&place.provider, Role::Worker);
            moves.push(ManifestChange::new(part, patch));
        }
    }
    for (at, pool) in of_role(manifest, Role::Worker) {
        let path = format!("/spec/nodePools/{at}");
        if let Some(count @ 2..) = pool.count {
            moves.push(ManifestChange::new(
                ChangedPart::one_less_in(&pool.name, Role::Worker),
                vec![replace(format!("{path}/count"), json!(count - 1))],
            ));
        }
        let mut providers = manifest.spec.providers.iter();
        let is_allowed =
            providers.any(|it| it.name == pool.provider && !data.terms.excludes(it.kind));
        if let Some(bounds) = pool.autoscale.filter(|it| is_allowed && it.min < it.max) {
            let least = bounds.min + 1;
            moves.push(ManifestChange::new(
                ChangedPart::setting(
                    format!("least size of {}", pool.name),
                    format!("{} has at least {least} nodes", pool.name),
                ),
                vec![replace(format!("{path}/autoscale/min"), json!(least))],
            ));
        }
    }
}
