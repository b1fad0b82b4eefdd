//! Networks never change their range: neither for manifests that were valid when each region had a /24, nor for a
//! region that outgrows its network.

use crate::graph::Desired;
use crate::resource::{ResourceId, ResourceSpec};
use crate::topology::{Topology, TopologyInputs};
use ipnet::Ipv4Net;
use proptest::prelude::*;
use quorate_fixtures::manifest;
use quorate_manifest::manifest::{Autoscale, Manifest};
use serde_json::json;
use std::collections::{BTreeMap, BTreeSet};
use std::net::Ipv4Addr;
use std::sync::Arc;

/// The ranges of all networks, by id.
fn ranges(manifest: &Arc<Manifest>, inputs: &TopologyInputs) -> BTreeMap<String, Ipv4Net> {
    let topology = Topology::resolve(manifest, inputs).expect("the mesh is large enough");
    let desired = Desired::of(Arc::new(topology));
    let range = |spec: &ResourceSpec| match spec {
        ResourceSpec::Network { cidr, .. } => Some(*cidr),
        _ => None,
    };
    let resources = desired.resources();
    resources
        .filter_map(|resource| Some((resource.id.to_string(), range(&resource.spec)?)))
        .collect()
}

/// A pool's provider, region and maximum number of nodes.
type Pool = (usize, usize, u32);

/// The range of a provider's networks, if it is configured: the second byte and the prefix length.
type Range = Option<(u8, u8)>;

fn random_manifest(providers: &[Range; 3], pools: &[Pool]) -> Arc<Manifest> {
    let providers = providers.iter().enumerate().map(|(number, range)| {
        let mut provider = json!({"name": format!("p{number}"), "type": "hetzner"});
        if let Some((byte, prefix)) = range {
            provider["networkCidr"] = json!(format!("10.{byte}.0.0/{prefix}"));
        }
        provider
    });
    let pools = pools
        .iter()
        .enumerate()
        .map(|(number, (provider, region, most))| {
            json!({"name": format!("pool{number}"), "provider": format!("p{provider}"),
               "region": format!("r{region}"), "autoscale": {"min": 1, "max": most},
               "machineType": "cx33", "image": "debian-12", "roles": ["worker"]})
        });
    let (providers, pools): (Vec<_>, Vec<_>) = (providers.collect(), pools.collect());
    let text = json!({
        "apiVersion": "quorate.dev/v1", "kind": "Cluster", "metadata": {"name": "shop"},
        "spec": {"kubernetes": {"version": "1.35.2"}, "providers": providers,
                 "nodePools": pools}
    });
    Arc::new(serde_json::from_value(text).expect("a valid manifest"))
}

proptest! {
    /// At most six pools of 41 nodes, so that no region can exceed 251 machines.
    #[test]
    fn small_regions_have_the_range_that_they_always_had(
        providers in prop::array::uniform3(prop::option::of((0u8..=255, 16u8..=21))),
        pools in prop::collection::vec((0usize..3, 0usize..6, 1u32..=41), 1..=6),
    ) {
        let manifest = random_manifest(&providers, &pools);
        let mut expected = BTreeMap::new();
        for (number, range) in providers.iter().enumerate() {
            let own = pools.iter().filter(|(provider, ..)| *provider == number);
            let regions: BTreeSet<usize> = own.map(|(_, region, _)| *region).collect();
            let byte = range.map_or(0, |(byte, _)| byte);
            for (index, region) in regions.iter().enumerate() {
                let first = Ipv4Addr::new(10, byte, index as u8, 0);
                let id = format!("shop/network.p{number}/r{region}");
                expected.insert(id, Ipv4Net::new_assert(first, 24));
            }
        }
        prop_assert_eq!(ranges(&manifest, &TopologyInputs::default()), expected);
    }
}

#[test]
fn growing_region_keeps_its_network_as_long_as_it_can() {
    let id = "shop/network.a/fsn1";
    let mut grown = Manifest::clone(&manifest(&[("w", "a", 1, &["worker"])]));
    let pool = &mut grown.spec.node_pools[0];
    pool.count = None;
    pool.autoscale = Some(Autoscale { min: 1, max: 300 });
    let grown = Arc::new(grown);
    let mut inputs = TopologyInputs::default();
    assert_eq!(ranges(&grown, &inputs)[id].to_string(), "10.0.248.0/21");

    let small = "10.0.0.0/24".parse().expect("a range");
    inputs.networks = BTreeMap::from([(ResourceId::new(id), small)]);
    assert_eq!(ranges(&grown, &inputs)[id], small);
    inputs.sizes = BTreeMap::from([("w".to_owned(), 251)]);
    assert_eq!(ranges(&grown, &inputs)[id], small);
    inputs.sizes = BTreeMap::from([("w".to_owned(), 252)]);
    assert_eq!(ranges(&grown, &inputs)[id].to_string(), "10.0.248.0/21");
}
