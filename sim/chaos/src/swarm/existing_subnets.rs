//! Search worlds in a company's account: providers use existing subnets, and some workers have no public address.

use crate::run::can_be_simulated;
use quorate_manifest::manifest::{Manifest, NodePool, ProviderKind, Role};
use quorate_model::graph::uses_existing_subnets;
use quorate_model::random::Seed;

/// Gives most regions an existing subnet, and makes most of their worker pools private, as far as that is valid.
pub(super) fn with_existing_subnets(manifest: &Manifest, world: u64) -> Manifest {
    let mut rng = Seed(world).stream("manifest", "swarm-existing-subnets");
    let mut varied = manifest.clone();
    for (index, pool) in manifest.spec.node_pools.iter().enumerate() {
        let mut next = varied.clone();
        if rng.chance(0.6) {
            add_subnet(&mut next, pool);
        }
        if can_be_private(&next, pool) && rng.chance(0.8) {
            next.spec.node_pools[index].public_address = Some(false);
        }
        if can_be_simulated(&next) {
            varied = next;
        }
    }
    varied
}

/// Returns the manifests in which one worker pool loses or gains public addresses, which replaces its machines.
pub(super) fn with_other_addresses(manifest: &Manifest) -> Vec<(String, Manifest)> {
    let pools = manifest.spec.node_pools.iter().enumerate();
    let pools = pools.filter(|(_, pool)| can_be_private(manifest, pool));
    let changed = pools.map(|(index, pool)| {
        let mut next = manifest.clone();
        next.spec.node_pools[index].public_address = Some(pool.is_private());
        let how = if pool.is_private() { "with" } else { "without" };
        (format!("{} {how} public addresses", pool.name), next)
    });
    changed.filter(|(_, next)| can_be_simulated(next)).collect()
}

fn can_be_private(manifest: &Manifest, pool: &NodePool) -> bool {
    let region = pool.region.as_deref().unwrap_or_default();
    pool.roles == [Role::Worker] && uses_existing_subnets(manifest, &pool.provider, region)
}

fn add_subnet(manifest: &mut Manifest, pool: &NodePool) {
    let mut providers = manifest.spec.providers.iter_mut();
    let provider = providers.find(|it| it.name == pool.provider);
    let Some((provider, region)) = provider.zip(pool.region.as_ref()) else {
        return;
    };
    let subnet = match provider.kind {
        ProviderKind::Aws => "subnet-0a000000000000001".to_owned(),
        ProviderKind::Gcp => format!("projects/host/regions/{region}/subnetworks/nodes"),
        ProviderKind::Azure => "/subscriptions/1/resourceGroups/network/providers/\
             Microsoft.Network/virtualNetworks/company/subnets/nodes"
            .to_owned(),
        _ => return,
    };
    let settings = provider.regions.entry(region.clone()).or_default();
    if settings.subnets.is_empty() {
        settings.subnets.push(subnet);
    }
}
