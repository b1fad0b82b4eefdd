//! Upgrades with surge nodes.

use super::*;
use crate::engine::resolve_desired;
use quorate_manifest::manifest::Role;
use std::collections::{BTreeMap, BTreeSet};

/// The desired resources for an observation. Mesh addresses are kept, as in the journal.
fn desired_with_surge(
    manifest: &Arc<Manifest>,
    observed: &Observation,
    addresses: &mut KeptAddresses,
) -> Desired {
    let inputs = TopologyInputs {
        addresses: addresses.clone(),
        ..TopologyInputs::default()
    };
    let desired = resolve_desired(manifest, inputs, observed).unwrap();
    let nodes = desired.topology.nodes.iter();
    addresses.extend(nodes.map(|node| (node.id.clone(), node.mesh_address)));
    desired
}

type KeptAddresses = BTreeMap<ResourceId, std::net::Ipv4Addr>;

/// The same cluster one minor version later, with this `maxSurge`.
fn upgraded(old: &Arc<Manifest>, surge: u32) -> Arc<Manifest> {
    let mut new = Manifest::clone(&with_version(old, "1.36.0"));
    new.spec.kubernetes.as_mut().unwrap().upgrade.max_surge = surge;
    Arc::new(new)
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
    assert_eq!(titles(&plan_of(&before, &observed)), Vec::<String>::new());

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
        let frees_capacity = |at: &u32| {
            let step = &plan.steps[*at as usize];
            step.verb == Verb::Create && extra.contains(&step.resource.machine())
        };
        let waits = drain.after.iter().any(frees_capacity);
        assert_eq!(waits, pools.contains(pool), "{}", drain.resource);
    }

    // All nodes have the new version: only the surge nodes are removed.
    let after = desired_with_surge(&new, &observed, &mut addresses);
    assert_eq!(machines(&after), normal);
    let plan = run(&after, &mut observed);
    let left = plan.steps.iter().filter(|step| step.kind == Kind::Machine);
    let left: BTreeSet<_> = left.map(|step| &step.resource).collect();
    assert_eq!(left, extra, "{:#?}", titles(&plan));
    assert_eq!(titles(&plan_of(&after, &observed)), Vec::<String>::new());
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
    let cluster = observed.cluster.as_mut().unwrap().as_mut().unwrap();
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
    let mut far = Manifest::clone(&new);
    far.spec.kubernetes.as_mut().unwrap().version = "1.39.0".to_owned();
    let far = Arc::new(far);
    assert_eq!(
        machines(&desired_with_surge(&far, &observed, &mut addresses)),
        machines(&more)
    );
    assert_eq!(
        machines(&desired_with_surge(
            &far,
            &built_cluster(&old),
            &mut addresses
        )),
        machines(&desired_with_surge(
            &old,
            &built_cluster(&old),
            &mut addresses
        ))
    );

    // While the cluster is unreachable, no surge node is added or removed.
    let view = observed.cluster.take();
    let blind = desired_with_surge(&new, &observed, &mut addresses);
    assert_eq!(machines(&blind), machines(&more));
    observed.cluster = view;
    let untouched = built_cluster(&old);
    let mut blind = untouched.clone();
    blind.cluster = None;
    assert_eq!(
        machines(&desired_with_surge(&new, &blind, &mut addresses)).len(),
        machines(&desired_with_surge(&old, &untouched, &mut addresses)).len()
    );
}
