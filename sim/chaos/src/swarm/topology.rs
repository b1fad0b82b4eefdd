//! Small variations of a manifest, because a bug may need five members, another release or more concurrent nodes.

use super::data_fit::{can_place_replicas, keeps_replicas_apart, with_small_volumes};
use super::is_changing;
use crate::run::can_be_simulated;
use quorate_manifest::manifest::{Manifest, NodePool, Role, major_minor};
use quorate_model::etcd_version::EtcdVersion;
use quorate_model::random::{Seed, SeededRng, shuffle};

/// Modifies a manifest, or leaves it unchanged if the variation does not apply.
type Variation = fn(&mut Manifest, &mut SeededRng);

const VARIATIONS: [Variation; 6] = [
    other_quorum,
    one_worker_more,
    one_worker_less,
    earlier_release,
    nodes_upgraded_together,
    extra_nodes_in_upgrades,
];

/// The variations that affect how an operation proceeds. A world with operations applies each one at random.
const FOR_OPERATIONS: [Variation; 4] = [
    other_quorum,
    newest_etcd,
    nodes_upgraded_together,
    extra_nodes_in_upgrades,
];

/// How many minor Kubernetes releases a cluster may be behind. These releases cover etcd 3.5 and 3.6.
const RELEASES_BEHIND: u64 = 4;

/// Returns the manifest of a world. Of the worlds without operations, one in three gets no variation: it has the user's
/// manifest, apart from the size of its volumes.
pub(super) fn varied(manifest: &Manifest, world: u64) -> Manifest {
    let mut rng = Seed(world).stream("manifest", "swarm-topology");
    let mut varied = with_small_volumes(manifest);
    let mut vary = |variation: Variation, rng: &mut SeededRng| {
        let mut next = varied.clone();
        variation(&mut next, rng);
        let preserves = |test: fn(&Manifest) -> bool| test(&next) >= test(&varied);
        if can_be_simulated(&next)
            && preserves(can_place_replicas)
            && preserves(keeps_replicas_apart)
        {
            varied = next;
        }
    };
    if is_changing(world) {
        for variation in FOR_OPERATIONS {
            if rng.chance(0.4) {
                vary(variation, &mut rng);
            }
        }
    } else {
        for _ in 0..rng.below(3) {
            let drawn = rng.below(VARIATIONS.len() as u64) as usize;
            vary(VARIATIONS[drawn], &mut rng);
        }
    }
    varied
}

/// Returns the node counts of the resizable pools that have only this role.
fn pool_counts(manifest: &mut Manifest, role: Role) -> Vec<&mut u32> {
    let pools = manifest.spec.node_pools.iter_mut();
    let pools = pools.filter(|pool| pool.roles == [role]);
    pools.filter_map(|pool| pool.count.as_mut()).collect()
}

pub(super) fn pick<'a, T>(mut from: Vec<&'a mut T>, rng: &mut SeededRng) -> Option<&'a mut T> {
    let at = rng.below(from.len() as u64) as usize;
    (at < from.len()).then(|| from.swap_remove(at))
}

/// Adds two control plane nodes, or removes two if there are five.
pub(super) fn other_quorum(manifest: &mut Manifest, rng: &mut SeededRng) {
    let is_member = |pool: &&NodePool| pool.roles.contains(&Role::ControlPlane);
    let pools = manifest.spec.node_pools.iter().filter(is_member);
    let members: u64 = pools.map(|pool| pool.node_range().0).sum();
    let mut counts = pool_counts(manifest, Role::ControlPlane);
    shuffle(&mut counts, rng);
    let removable_members: u32 = counts.iter().map(|count| count.saturating_sub(1)).sum();
    for at in 0..2 {
        if members < 5 && !counts.is_empty() {
            let at = at % counts.len();
            *counts[at] += 1;
        } else if removable_members >= 2
            && let Some(count) = counts.iter_mut().find(|count| ***count > 1)
        {
            **count -= 1;
        }
    }
}

fn one_worker_more(manifest: &mut Manifest, rng: &mut SeededRng) {
    if let Some(count) = pick(pool_counts(manifest, Role::Worker), rng) {
        *count += 1;
    }
}

fn one_worker_less(manifest: &mut Manifest, rng: &mut SeededRng) {
    if let Some(count) = pick(pool_counts(manifest, Role::Worker), rng) {
        *count = count.saturating_sub(1).max(1);
    }
}

fn earlier_release(manifest: &mut Manifest, rng: &mut SeededRng) {
    let Some(kubernetes) = &mut manifest.spec.kubernetes else {
        return;
    };
    let behind = 1 + rng.below(RELEASES_BEHIND) as u32;
    if let Some((major, minor)) = major_minor(&kubernetes.version) {
        kubernetes.version = format!("{major}.{}.1", minor.saturating_sub(behind));
    }
}

/// Selects the newest etcd release, which has different rules for adding members.
fn newest_etcd(manifest: &mut Manifest, _: &mut SeededRng) {
    if let Some(kubernetes) = &mut manifest.spec.kubernetes {
        kubernetes.etcd.version = Some(EtcdVersion::NEWEST.to_string());
    }
}

fn nodes_upgraded_together(manifest: &mut Manifest, _: &mut SeededRng) {
    if let Some(kubernetes) = &mut manifest.spec.kubernetes {
        kubernetes.upgrade.max_unavailable = 2;
    }
}

fn extra_nodes_in_upgrades(manifest: &mut Manifest, _: &mut SeededRng) {
    if let Some(kubernetes) = &mut manifest.spec.kubernetes {
        kubernetes.upgrade.max_surge = 1;
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use quorate_manifest::manifest;
    use std::collections::BTreeSet;

    const THREE_CLOUDS: &str = include_str!("../../../../scenarios/manifests/three-clouds.yaml");

    #[test]
    fn variations_are_small_valid_and_many() {
        let loaded = manifest::load(THREE_CLOUDS.as_bytes(), None);
        let cluster = loaded.manifest.expect("the manifest is valid");
        let mut found = BTreeSet::new();
        for world in 1..=60 {
            let varied = varied(&cluster, world);
            assert!(can_be_simulated(&varied), "world {world}");
            let nodes = |role: Role| -> u64 {
                let pools = varied.spec.node_pools.iter();
                let pools = pools.filter(|pool| pool.roles.contains(&role));
                pools.map(|pool| pool.node_range().0).sum()
            };
            let members = nodes(Role::ControlPlane);
            assert!(
                members == 3 || members == 5,
                "{members} members in world {world}"
            );
            let kubernetes = varied.spec.kubernetes.as_ref().expect("it has Kubernetes");
            let (version, upgrade) = (kubernetes.version.clone(), kubernetes.upgrade);
            let workers = nodes(Role::Worker);
            found.insert((
                members,
                workers,
                version,
                upgrade.max_surge,
                upgrade.max_unavailable,
            ));
        }
        assert!(found.len() > 10, "{found:?}");
    }
}
