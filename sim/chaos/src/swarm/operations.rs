//! The operations of a search: the changes that a team makes to its cluster while faults occur.
//!
//! Each operation keeps the same providers, and enough nodes of each role to serve clients.

use super::SwarmWorld;
use super::topology::{other_quorum, pick};
use crate::run::can_be_simulated;
use crate::scenario::ScenarioChange;
use crate::suite::next_patch;
use quorate_manifest::manifest::{Manifest, Role, major_minor};
use quorate_model::random::{Seed, SeededRng};
use serde_json::{Value, json};
use std::collections::BTreeMap;

/// The name of the manifest with more or fewer etcd members.
const OTHER_QUORUM: &str = "another number of control planes";

/// Returns the manifests that runs of a world may apply. Their names appear in timelines.
pub(super) fn next_manifests(manifest: &Manifest, world: u64) -> BTreeMap<String, Manifest> {
    let mut rng = Seed(world).stream("manifest", "swarm-operations");
    let mut other = manifest.clone();
    other_quorum(&mut other, &mut rng);
    let mut next = vec![(OTHER_QUORUM.to_owned(), other)];
    for role in [Role::ControlPlane, Role::Worker, Role::LoadBalancer] {
        next.extend(with_new_pool(manifest, role, &mut rng));
    }
    next.retain(|(_, next)| next != manifest && can_be_simulated(next));
    next.into_iter().collect()
}

/// Renames a pool and gives it a newer image, so that new machines replace its current ones.
fn with_new_pool(
    manifest: &Manifest,
    role: Role,
    rng: &mut SeededRng,
) -> Option<(String, Manifest)> {
    let mut next = manifest.clone();
    let pools = next.spec.node_pools.iter_mut();
    let pools = pools.filter(|pool| pool.hosts.is_empty() && pool.roles.contains(&role));
    let pool = pick(pools.collect(), rng)?;
    let new_name = format!("{}-2", pool.name);
    let old_name = std::mem::replace(&mut pool.name, new_name.clone());
    pool.image.get_or_insert_default().push_str("-newer");
    let standbys = next.spec.standbys.iter_mut().flat_map(|it| &mut it.pools);
    for name in standbys.filter(|name| **name == old_name) {
        name.clone_from(&new_name);
    }
    for balancer in &mut next.spec.load_balancers {
        let listeners = balancer.listeners.iter_mut();
        let targets = listeners.flat_map(|role| &mut role.target_pools);
        for name in targets.chain(&mut balancer.pools) {
            if *name == old_name {
                name.clone_from(&new_name);
            }
        }
    }
    Some((format!("{new_name} in the place of {old_name}"), next))
}

/// Draws one operation for the start of a run. Returns `None` if the cluster allows no operation.
pub(super) fn operation(world: &SwarmWorld, rng: &mut SeededRng) -> Option<ScenarioChange> {
    let applied = world
        .next_manifests
        .keys()
        .map(|name| json!({"apply": name}));
    let upgrades = next_versions(world.manifest()).map(|version| json!({"upgrade": version}));
    let mut choices: Vec<Value> = applied.chain(upgrades).collect();
    let change = pick(choices.iter_mut().collect(), rng)?.take();
    Some(serde_json::from_value(change).expect("a valid change"))
}

/// Returns the next patch release and the next minor release of Kubernetes, if the manifest is valid with them.
pub(super) fn next_versions(manifest: &Manifest) -> impl Iterator<Item = String> {
    let kubernetes = manifest.spec.kubernetes.as_ref();
    let minor = kubernetes.and_then(|kubernetes| major_minor(&kubernetes.version));
    let minor = minor.map(|(major, minor)| format!("{major}.{}.1", minor + 1));
    let versions = kubernetes.and_then(next_patch).into_iter().chain(minor);
    versions.filter(move |version| {
        let mut next = manifest.clone();
        if let Some(kubernetes) = &mut next.spec.kubernetes {
            kubernetes.version.clone_from(version);
        }
        can_be_simulated(&next)
    })
}
