//! The cluster by which `quorate providers test --create` tests accounts: one machine at each provider that
//! creates machines, and one record at each that keeps names.
//!
//! A pure function of the user's manifest. It shares no name with the user's cluster, so both can exist.

use ipnet::Ipv4Net;
use quorate_manifest::manifest::{Cluster, Dns, LoadBalancer, Manifest, NodePool, Provider};
use quorate_model::catalog;
use quorate_model::graph::PROVIDER_NETWORK;
use serde_json::json;

/// The range of one region's network.
const REGION_PREFIX: u8 = 24;

/// The manifest of the test, with this name. None if no provider creates machines.
pub(super) fn trial_manifest(of: &Manifest, name: &str) -> Option<Manifest> {
    let providers = of.spec.providers.iter();
    let pools: Vec<_> = providers.filter_map(|it| smallest_pool(of, it)).collect();
    let records = records(of, name);
    let target = LoadBalancer {
        name: name.to_owned(),
        pools: vec![pools.first()?.name.clone()],
        roles: Vec::new(),
        health_check: quorate_manifest::manifest::BackendCheck::default(),
    };
    let is_used = |provider: &&Provider| {
        let mut users = pools
            .iter()
            .map(|it| &it.provider)
            .chain(records.iter().map(|it| &it.provider));
        users.any(|user| *user == provider.name)
    };
    let providers = of
        .spec
        .providers
        .iter()
        .filter(is_used)
        .map(|provider| Provider {
            network_cidr: Some(last_network(
                provider.network_cidr.unwrap_or(PROVIDER_NETWORK),
            )),
            ..provider.clone()
        });
    // All else has its default, so that a new field of manifests changes no test.
    let empty = serde_json::from_value(json!({"providers": [], "nodePools": []}));
    let mut manifest = of.clone();
    name.clone_into(&mut manifest.metadata.name);
    manifest.spec = Cluster {
        providers: providers.collect(),
        node_pools: pools,
        ssh: of.spec.ssh.clone(),
        firewall: of.spec.firewall.clone(),
        egress: of.spec.egress.clone(),
        mesh: of.spec.mesh.clone(),
        load_balancers: vec![target],
        dns: records,
        ..empty.expect("all other fields have defaults")
    };
    Some(manifest)
}

/// One machine like those of a provider's pool with the smallest type. So type and image are the user's own.
fn smallest_pool(of: &Manifest, provider: &Provider) -> Option<NodePool> {
    let size = |pool: &&NodePool| {
        let known = catalog::machine(provider.kind, pool.machine_type.as_deref()?);
        known.or(pool.capacity).map(|size| (size.cpu, size.memory))
    };
    let pools = of.spec.node_pools.iter();
    let made = pools.filter(|pool| pool.provider == provider.name && pool.hosts.is_empty());
    let pool = made.min_by_key(|pool| (size(pool).is_none(), size(pool)))?;
    Some(NodePool {
        name: provider.name.clone(),
        provider: provider.name.clone(),
        region: pool.region.clone(),
        zone: pool.zone.clone(),
        machine_type: pool.machine_type.clone(),
        machine_types: pool.machine_types.clone(),
        image: pool.image.clone(),
        system_disk: pool.system_disk,
        count: Some(1),
        ..NodePool::default()
    })
}

/// A record in one zone of each provider. A zone that the first `apply` is to create may not exist yet.
fn records(of: &Manifest, name: &str) -> Vec<Dns> {
    let mut records: Vec<Dns> = Vec::new();
    for dns in of.spec.dns.iter().filter(|dns| !dns.create_zone) {
        if records.iter().all(|other| other.provider != dns.provider) {
            records.push(Dns {
                hostname: name.to_owned(),
                load_balancer: name.to_owned(),
                alternative_names: Vec::new(),
                health_check: None,
                ..dns.clone()
            });
        }
    }
    records
}

/// The networks of the user's cluster begin at the other end of the range.
fn last_network(range: Ipv4Net) -> Ipv4Net {
    let prefix = range.prefix_len().max(REGION_PREFIX);
    Ipv4Net::new_assert(range.broadcast(), prefix).trunc()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn trial_has_one_small_machine_at_each_cloud_and_no_name_of_the_user() {
        let text = include_bytes!("../../../../../scenarios/manifests/three-clouds.yaml");
        let manifest = quorate_manifest::manifest::load(text, None)
            .manifest
            .unwrap();
        let trial = trial_manifest(&manifest, "test-1").unwrap();
        assert_eq!(trial.spec.node_pools.len(), 3);
        for pool in &trial.spec.node_pools {
            assert_eq!((pool.node_range(), pool.roles.len()), ((1, 1), 0));
        }
        assert_eq!(
            trial.spec.node_pools[0].machine_type.as_deref(),
            Some("cx23")
        );
        let names: Vec<_> = trial.spec.dns.iter().flat_map(Dns::full_names).collect();
        assert_eq!(names, [format!("test-1.{}", manifest.spec.dns[0].zone)]);
        assert_eq!((trial.spec.protect, &trial.spec.kubernetes), (None, &None));
    }

    #[test]
    fn trial_takes_the_last_network_of_a_range() {
        for (range, last) in [
            ("10.10.0.0/16", "10.10.255.0/24"),
            ("10.0.0.0/25", "10.0.0.0/25"),
        ] {
            assert_eq!(last_network(range.parse().unwrap()).to_string(), last);
        }
    }
}
