//! Changes that move or add control plane nodes.

use super::one_more::{one_more, pools_with_role};
use super::regions::CandidateRegion;
use super::{ChangedPart, ManifestChange, remove, replace};
use crate::advice::{PatchOperation, apply};
use crate::data::PlanningData;
use quorate_manifest::manifest::{Manifest, Role};
use serde_json::json;
use std::collections::BTreeMap;

/// Moves one control plane node to a provider that has fewer, or adds nodes so that their number is odd.
pub(super) fn control_planes(
    manifest: &Manifest,
    data: &PlanningData,
    regions: &[CandidateRegion],
    moves: &mut Vec<ManifestChange>,
) {
    let mut count_by_provider = BTreeMap::<&str, u32>::new();
    for (_, pool) in pools_with_role(manifest, Role::ControlPlane) {
        *count_by_provider.entry(&pool.provider).or_default() +=
            pool.count.unwrap_or(pool.hosts.len() as u32);
    }
    let Some((_, template)) = pools_with_role(manifest, Role::ControlPlane).next() else {
        return;
    };
    let members: u32 = count_by_provider.values().sum();
    let count_in = |region: &CandidateRegion| {
        count_by_provider
            .get(region.provider.as_str())
            .copied()
            .unwrap_or(0)
    };
    let add_node = |manifest: &Manifest, region: &CandidateRegion| {
        one_more(manifest, data, region, Role::ControlPlane, template)
    };
    let most_crowded = pools_with_role(manifest, Role::ControlPlane)
        .filter_map(|(index, pool)| Some((index, pool, pool.count?)))
        .max_by_key(|(_, pool, _)| count_by_provider[pool.provider.as_str()]);
    for region in regions {
        if let Some((index, pool, count)) = most_crowded
            && count_by_provider[pool.provider.as_str()] > count_in(region) + 1
            && let Some((mut patch, _)) = add_node(manifest, region)
        {
            let path = format!("/spec/nodePools/{index}");
            patch.push(if count == 1 {
                remove(path)
            } else {
                replace(format!("{path}/count"), json!(count - 1))
            });
            let part = ChangedPart::Moved {
                from: pool.provider.clone(),
                to: region.provider.clone(),
                count: 1,
            };
            moves.push(ManifestChange::new(part, patch));
        }
    }
    if members % 2 == 1 && members <= 5 {
        add_two_control_planes(manifest, regions, &add_node, moves);
    } else if members.is_multiple_of(2) {
        for region in regions {
            if let Some((patch, _)) = add_node(manifest, region) {
                moves.push(ManifestChange::new(added_node(region), patch));
            }
        }
    }
}

fn added_node(region: &CandidateRegion) -> ChangedPart {
    ChangedPart::more_at(&region.provider, Role::ControlPlane)
}

/// Adds a control plane node in a region. Returns the patch, and the name of the pool if it is new.
type OneMoreNode<'a> =
    &'a dyn Fn(&Manifest, &CandidateRegion) -> Option<(Vec<PatchOperation>, Option<String>)>;

/// Adds a change for each way to add two nodes, which keeps the number of etcd members odd.
fn add_two_control_planes(
    manifest: &Manifest,
    regions: &[CandidateRegion],
    add_node: OneMoreNode<'_>,
    moves: &mut Vec<ManifestChange>,
) {
    for (i, a) in regions.iter().enumerate() {
        for b in &regions[i..] {
            let both = add_node(manifest, a).and_then(|(mut patch, _)| {
                let with_first = apply(manifest, &patch)?;
                patch.extend(add_node(&with_first, b)?.0);
                Some(patch)
            });
            if let Some(patch) = both {
                let parts = vec![added_node(a), added_node(b)];
                moves.push(ManifestChange { parts, patch });
            }
        }
    }
}
