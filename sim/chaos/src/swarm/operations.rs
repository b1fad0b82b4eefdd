//! Operations in worlds that change: what a team does to its cluster while faults hit it.
//!
//! Each leaves the cluster with as many nodes of each role as it takes to serve clients, at the same providers.

use super::SwarmWorld;
use super::topology::{other_quorum, pick};
use crate::run::can_be_simulated;
use crate::scenario::ScenarioChange;
use crate::suite::next_patch;
use quorate_manifest::manifest::{Manifest, Role, major_minor};
use quorate_model::random::{Seed, SeededRng};
use serde_json::{Value, json};
use std::collections::BTreeMap;

/// The name of the manifest with more or fewer members of etcd.
const OTHER_QUORUM: &str = "another number of control planes";

/// The manifests that runs of a world may apply. Their names stand in timelines.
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

/// A pool gets another name and a newer image, so new machines take the place of its own.
fn with_new_pool(
    manifest: &Manifest,
    role: Role,
    rng: &mut SeededRng,
) -> Option<(String, Manifest)> {
    let mut next = manifest.clone();
    let pools = next.spec.node_pools.iter_mut();
    let pools = pools.filter(|pool| pool.hosts.is_empty() && pool.roles.contains(&role));
    let pool = pick(pools.collect(), rng)?;
    let new = format!("{}-2", pool.name);
    let old = std::mem::replace(&mut pool.name, new.clone());
    pool.image.get_or_insert_default().push_str("-newer");
    let standbys = next.spec.standbys.iter_mut().flat_map(|it| &mut it.pools);
    for name in standbys.filter(|name| **name == old) {
        name.clone_from(&new);
    }
    for balancer in &mut next.spec.load_balancers {
        let roles = balancer.roles.iter_mut();
        let targets = roles.flat_map(|role| &mut role.target_pools);
        for name in targets.chain(&mut balancer.pools) {
            if *name == old {
                name.clone_from(&new);
            }
        }
    }
    Some((format!("{new} in the place of {old}"), next))
}

/// One operation at the start of a run; none if the cluster allows none.
pub(super) fn operation(world: &SwarmWorld, rng: &mut SeededRng) -> Option<ScenarioChange> {
    let applied = world.next.keys().map(|name| json!({"apply": name}));
    let upgrades = next_versions(world.manifest()).map(|version| json!({"upgrade": version}));
    let mut all: Vec<Value> = applied.chain(upgrades).collect();
    let change = pick(all.iter_mut().collect(), rng)?.take();
    Some(serde_json::from_value(change).expect("a valid change"))
}

/// The next patch release and the next minor release of Kubernetes, where the manifest is valid with them.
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
