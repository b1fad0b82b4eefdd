//! The test cluster of `quorate providers test --create`: one machine at each provider that creates machines, and one
//! DNS record at each DNS provider.
//!
//! The test's manifest is a pure function of the user's manifest, and shares no name with the user's cluster, so both
//! can coexist.

use ipnet::Ipv4Net;
use quorate_manifest::manifest::{Cluster, Dns, LoadBalancer, Manifest, NodePool, Provider};
use quorate_model::catalog;
use quorate_model::graph::PROVIDER_NETWORK;
use serde_json::json;

/// The prefix length of one region's network.
const REGION_PREFIX: u8 = 24;

/// Returns the manifest of a test cluster with this name, or `None` if no provider creates machines.
pub(super) fn trial_manifest(source: &Manifest, name: &str) -> Option<Manifest> {
    let providers = source.spec.providers.iter();
    let pools: Vec<_> = providers.flat_map(|it| trial_pools(source, it)).collect();
    if pools.is_empty() {
        return None;
    }
    let public_pool = pools.iter().find(|pool| !pool.is_private());
    let balancer = public_pool.map(|pool| LoadBalancer {
        name: name.to_owned(),
        pools: vec![pool.name.clone()],
        listeners: Vec::new(),
        health_check: quorate_manifest::manifest::BackendCheck::default(),
    });
    // A record needs a public address.
    let records = public_pool.map_or_else(Vec::new, |_| records(source, name));
    let is_used = |provider: &&Provider| {
        let mut users = pools
            .iter()
            .map(|it| &it.provider)
            .chain(records.iter().map(|it| &it.provider));
        users.any(|user| *user == provider.name)
    };
    let providers = source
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
    // All other fields have their defaults, so that a new manifest field does not change the test.
    let empty = serde_json::from_value(json!({"providers": [], "nodePools": []}));
    let mut manifest = source.clone();
    name.clone_into(&mut manifest.metadata.name);
    manifest.spec = Cluster {
        providers: providers.collect(),
        node_pools: pools,
        ssh: source.spec.ssh.clone(),
        firewall: source.spec.firewall.clone(),
        egress: source.spec.egress.clone(),
        mesh: source.spec.mesh.clone(),
        load_balancers: balancer.into_iter().collect(),
        dns: records,
        ..empty.expect("all other fields have defaults")
    };
    Some(manifest)
}

/// Returns the pools of the test at one provider. A private machine gets a jump node if its region has a public pool.
fn trial_pools(source: &Manifest, provider: &Provider) -> Vec<NodePool> {
    let tested = smallest_pool(source, provider, |_| true);
    let private = tested.as_ref().filter(|pool| pool.is_private());
    let jump_node = private.and_then(|private| {
        let is_public_in_region =
            |pool: &NodePool| !pool.is_private() && pool.region == private.region;
        Some(NodePool {
            name: format!("{}-jump", provider.name),
            ..smallest_pool(source, provider, is_public_in_region)?
        })
    });
    tested.into_iter().chain(jump_node).collect()
}

/// Returns a one-machine copy of the provider's smallest pool, so that the user's own type and image are tested.
fn smallest_pool(
    source: &Manifest,
    provider: &Provider,
    is_eligible: impl Fn(&NodePool) -> bool,
) -> Option<NodePool> {
    let size = |pool: &&NodePool| {
        let catalog_size = catalog::machine(provider.kind, pool.machine_type.as_deref()?);
        catalog_size
            .or(pool.capacity)
            .map(|size| (size.cpu, size.memory))
    };
    let pools = source.spec.node_pools.iter();
    let candidates = pools.filter(|pool| pool.provider == provider.name && pool.hosts.is_empty());
    let candidates = candidates.filter(|pool| is_eligible(pool));
    let pool = candidates.min_by_key(|pool| (size(pool).is_none(), size(pool)))?;
    Some(NodePool {
        name: provider.name.clone(),
        provider: provider.name.clone(),
        region: pool.region.clone(),
        zone: pool.zone.clone(),
        machine_type: pool.machine_type.clone(),
        machine_types: pool.machine_types.clone(),
        image: pool.image.clone(),
        system_disk: pool.system_disk,
        public_address: pool.public_address,
        secure_boot: pool.secure_boot,
        count: Some(1),
        ..NodePool::default()
    })
}

/// Returns a record in one zone of each provider. Skips zones that `apply` creates, which may not exist yet.
fn records(source: &Manifest, name: &str) -> Vec<Dns> {
    let mut records: Vec<Dns> = Vec::new();
    for dns in source.spec.dns.iter().filter(|dns| !dns.create_zone) {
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

/// Returns the last network of `range`. The user's cluster allocates its networks from the other end.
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
    fn trial_keeps_what_the_policies_of_an_account_require() {
        let pool = |name: &str, machine_type: &str, is_public: bool| {
            json!({"name": name, "provider": "aws", "region": "eu-central-1", "count": 3,
                "machineType": machine_type, "publicAddress": is_public, "secureBoot": true})
        };
        let manifest = json!({
            "apiVersion": "quorate.dev/v1", "kind": "Cluster", "metadata": {"name": "shop"},
            "spec": {
                "providers": [{"name": "aws", "type": "aws", "tags": {"team": "shop"},
                    "regions": {"eu-central-1": {"subnets": ["subnet-1"]}}}],
                "nodePools": [pool("w", "t3.medium", false), pool("lb", "t3.large", true)],
            },
        });
        let mut manifest: Manifest = serde_json::from_value(manifest).unwrap();
        let trial = trial_manifest(&manifest, "test-1").unwrap().spec;
        let (own, tested) = (&manifest.spec.providers[0], &trial.providers[0]);
        assert_eq!((&own.tags, &own.regions), (&tested.tags, &tested.regions));
        let pools = trial.node_pools.iter();
        let pools: Vec<_> = pools
            .map(|it| (it.name.as_str(), it.is_private(), it.secure_boot))
            .collect();
        assert_eq!(pools, [("aws", true, true), ("aws-jump", false, true)]);
        assert_eq!(trial.load_balancers[0].pools, ["aws-jump"]);

        manifest.spec.node_pools.pop();
        let trial = trial_manifest(&manifest, "test-1").unwrap().spec;
        assert_eq!((trial.node_pools.len(), trial.load_balancers.len()), (1, 0));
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
