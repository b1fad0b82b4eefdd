//! Control planes that move or are added.

use super::one_more::{of_role, one_more};
use super::regions::CandidateRegion;
use super::{ChangedPart, ManifestChange, remove, replace};
use crate::advice::{PatchOperation, apply};
use crate::data::PlanningData;
use quorate_manifest::manifest::{Manifest, Role};
use serde_json::json;
use std::collections::BTreeMap;

/// One control plane moves to a provider with fewer, or two are added: their number stays odd.
pub(super) fn control_planes(
    manifest: &Manifest,
    data: &PlanningData,
    places: &[CandidateRegion],
    moves: &mut Vec<ManifestChange>,
) {
    let mut at = BTreeMap::<&str, u32>::new();
    for (_, pool) in of_role(manifest, Role::ControlPlane) {
        *at.entry(&pool.provider).or_default() += pool.count.unwrap_or(pool.hosts.len() as u32);
    }
    let Some(like) = of_role(manifest, Role::ControlPlane)
        .map(|(_, pool)| pool)
        .next()
    else {
        return;
    };
    let members: u32 = at.values().sum();
    let here = |place: &CandidateRegion| at.get(place.provider.as_str()).copied().unwrap_or(0);
    let more = |manifest: &Manifest, place: &CandidateRegion| {
        one_more(manifest, data, place, Role::ControlPlane, like)
    };
    let crowded = of_role(manifest, Role::ControlPlane)
        .filter_map(|(index, pool)| Some((index, pool, pool.count?)))
        .max_by_key(|(_, pool, _)| at[pool.provider.as_str()]);
    for place in places {
        if let Some((index, pool, count)) = crowded
            && at[pool.provider.as_str()] > here(place) + 1
            && let Some((mut patch, _)) = more(manifest, place)
        {
            patch.push(replace(
                format!("/spec/nodePools/{index}/count"),
                json!(count - 1),
            ));
            if count == 1 {
                patch.pop();
                patch.push(remove(format!("/spec/nodePools/{index}")));
            }
            let part = ChangedPart::Moved {
                from: pool.provider.clone(),
                to: place.provider.clone(),
                count: 1,
            };
            moves.push(ManifestChange::new(part, patch));
        }
    }
    if members % 2 == 1 && members <= 5 {
        two_control_planes(manifest, places, &more, moves);
    } else if members.is_multiple_of(2) {
        for place in places {
            if let Some((patch, _)) = more(manifest, place) {
                moves.push(ManifestChange::new(another(place), patch));
            }
        }
    }
}

fn another(place: &CandidateRegion) -> ChangedPart {
    ChangedPart::more_at(&place.provider, Role::ControlPlane)
}

type OneMoreNode<'a> =
    &'a dyn Fn(&Manifest, &CandidateRegion) -> Option<(Vec<PatchOperation>, Option<String>)>;

fn two_control_planes(
    manifest: &Manifest,
    places: &[CandidateRegion],
    more: OneMoreNode<'_>,
    moves: &mut Vec<ManifestChange>,
) {
    for (i, a) in places.iter().enumerate() {
        for b in &places[i..] {
            let both = more(manifest, a).and_then(|(mut patch, _)| {
                let half = apply(manifest, &patch)?;
                patch.extend(more(&half, b)?.0);
                Some(patch)
            });
            if let Some(patch) = both {
                let parts = vec![another(a), another(b)];
                moves.push(ManifestChange { parts, patch });
            }
        }
    }
}
