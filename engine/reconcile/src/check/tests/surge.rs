//! Upgrades with surge nodes.

use super::*;
use crate::engine::resolve_desired;
use quorate_manifest::manifest::Role;
use quorate_model::topology::TopologyInputs;
use std::collections::{BTreeMap, BTreeSet};

/// The desired resources for an observation. Mesh addresses are kept, as in the journal.
fn desired_with_surge(
    manifest: &Manifest,
    observed: &Observation,
    addresses: &mut KeptAddresses,
) -> Desired {
    let inputs = TopologyInputs {
        addresses: addresses.clone(),
        ..TopologyInputs::default()
    };
    let desired = resolve_desired(&Arc::new(manifest.clone()), inputs, observed).unwrap();
    let nodes = desired.topology.nodes.iter();
    addresses.extend(nodes.map(|node| (node.id.clone(), node.mesh_address)));
    desired
}

type KeptAddresses = BTreeMap<ResourceId, std::net::Ipv4Addr>;

/// The same cluster one minor version later, with this `maxSurge`.
fn upgraded(old: &Manifest, surge: u32) -> Manifest {
    let mut new = with_version(old, "1.36.0");
    kubernetes(&mut new).upgrade.max_surge = surge;
    new
}

fn surge_pools(manifest: &Manifest) -> BTreeSet<&str> {
    let pools = manifest.spec.node_pools.iter();
    let pools = pools.filter(|pool| pool.roles == [Role::Worker] && pool.hosts.is_empty());
    pools.map(|pool| pool.name.as_str()).collect()
}

fn pool_of(id: &ResourceId) -> &str {
    id.as_str().split('/').nth(1).unwrap()
}

fn machines(desired: &Desired) -> BTreeSet<&ResourceId> {
    desired.topology.nodes.iter().map(|node| &node.id).collect()
}

#[test]
fn surge_nodes_exist_only_during_an_upgrade() {
    let old = three_clouds();
    let mut addresses = KeptAddresses::new();
    let mut observed = built_cluster(&old);
    let before = desired_with_surge(&old, &observed, &mut addresses);
    assert_eq!(remaining(&before, &observed), [""; 0]);

    let new = upgraded(&old, 1);
    let pools = surge_pools(&new);
    let more = desired_with_surge(&new, &observed, &mut addresses);
    let (normal, now) = (machines(&before), machines(&more));
    let extra: BTreeSet<_> = now.difference(&normal).copied().collect();
    let of: BTreeSet<_> = extra.iter().map(|id| pool_of(id)).collect();
    assert_eq!((extra.len(), of), (pools.len(), pools.clone()), "{extra:?}");

    let plan = run(&more, &mut observed);
    for drain in plan.steps.iter().filter(|step| step.verb == Verb::Drain) {
        let pool = pool_of(&drain.resource);
        let creates_surge_node = |at: &u32| {
            let step = &plan.steps[*at as usize];
            step.verb == Verb::Create && extra.contains(&step.resource.machine())
        };
        let waits = drain.after.iter().any(creates_surge_node);
        assert_eq!(waits, pools.contains(pool), "{}", drain.resource);
    }

    // All nodes have the new version: only the surge nodes are removed.
    let after = desired_with_surge(&new, &observed, &mut addresses);
    assert_eq!(machines(&after), normal);
    let plan = run(&after, &mut observed);
    let left = plan.steps.iter().filter(|step| step.kind == Kind::Machine);
    let left: BTreeSet<_> = left.map(|step| &step.resource).collect();
    assert_eq!(left, extra, "{:#?}", titles(&plan));
    assert_eq!(remaining(&after, &observed), [""; 0]);
}

#[test]
fn interrupted_upgrade_keeps_its_surge_nodes() {
    let old = three_clouds();
    let mut addresses = KeptAddresses::new();
    let mut observed = built_cluster(&old);
    desired_with_surge(&old, &observed, &mut addresses);
    let new = upgraded(&old, 1);
    let more = desired_with_surge(&new, &observed, &mut addresses);
    run(&more, &mut observed);
    // One node still has the old version: its pool keeps its surge node.
    let cluster = view(&mut observed);
    let late = cluster.nodes.iter_mut().find(|node| {
        let pool = pool_of(&node.machine);
        surge_pools(&new).contains(pool)
    });
    let late = late.unwrap();
    late.version = "v1.35.2".to_owned();
    let pool = pool_of(&late.machine).to_owned();
    let still = desired_with_surge(&new, &observed, &mut addresses);
    let of_pool = |desired: &Desired| {
        let machines = machines(desired);
        machines.iter().filter(|id| pool_of(id) == pool).count()
    };
    assert_eq!(of_pool(&still), of_pool(&more));
    assert_eq!(
        machines(&still).len() + surge_pools(&new).len() - 1,
        machines(&more).len()
    );

    // An upgrade that is refused adds and removes no surge nodes.
    let far = with_version(&new, "1.39.0");
    let refused = desired_with_surge(&far, &observed, &mut addresses);
    assert_eq!(machines(&refused), machines(&more));
    let untouched = built_cluster(&old);
    let refused = desired_with_surge(&far, &untouched, &mut addresses);
    let normal = desired_with_surge(&old, &untouched, &mut addresses);
    assert_eq!(machines(&refused), machines(&normal));

    // While the cluster is unreachable, no surge node is added or removed.
    observed.cluster = None;
    let blind = desired_with_surge(&new, &observed, &mut addresses);
    assert_eq!(machines(&blind), machines(&more));
    let mut blind = untouched.clone();
    blind.cluster = None;
    assert_eq!(
        machines(&desired_with_surge(&new, &blind, &mut addresses)).len(),
        machines(&desired_with_surge(&old, &untouched, &mut addresses)).len()
    );
}
