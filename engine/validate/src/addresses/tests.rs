//! A case for each rule about addresses, and ranges that are just large enough.

use super::AddressRange;
use super::overlaps::free_range;
use super::sizes::{prefix_for, usable_addresses};
use crate::rule_cases::{RuleCase, assert_codes, case, shipped_manifest};
use ipnet::Ipv4Net;
use quorate_manifest::diagnostic::Path;
use quorate_manifest::manifest::CniName;
use quorate_model::fixed_settings::changed_fixed_settings;
use serde_json::{Value, json};
use std::net::Ipv4Addr;

pub(crate) fn cases() -> Vec<RuleCase> {
    let mesh = "mesh/cidr";
    let pods = "kubernetes/podCidr";
    let services = "kubernetes/serviceCidr";
    let aws = "providers/1/networkCidr";
    vec![
        case("cidr-has-host-bits", mesh, "10.88.0.1/16"),
        case("cidr-not-private", mesh, "198.18.0.0/16"),
        case("cidr-not-private", pods, "8.0.0.0/8"),
        case("cidr-overlap", mesh, "10.244.128.0/17"),
        case("cidr-overlap", services, "10.20.16.0/20"),
        case("cidr-overlap", aws, "10.88.0.0/15"),
        case("cidr-overlap", pods, "10.0.0.0/8"),
        case("provider-networks-overlap", aws, "10.10.0.0/16"),
        case(
            "provider-networks-one-account",
            "providers/-",
            json!({"name": "do-a", "type": "digitalocean"}),
        )
        .and_set(
            "providers/-",
            json!({"name": "do-b", "type": "digitalocean"}),
        )
        .with("unused-provider")
        .with("credentials-missing"),
        case(
            "host-inside-cidr",
            "nodePools/3/hosts/0/address",
            "10.88.3.4",
        ),
        // 16 nodes at most: three members, two of the rack, two and six workers, three LBs.
        case("mesh-too-small", mesh, "10.88.0.0/28"),
        bridged("10.88.0.16/28"),
        bridged("10.88.0.0/28").and_set(pods, "10.244.0.0/20"),
        case("pods-too-small", pods, "10.244.0.0/21"),
        case("pods-too-small", pods, "10.244.0.0/25"),
        case("bridge-pods-too-small", "kubernetes/cni/name", "bridge"),
        case("services-too-small", services, "10.96.0.0/29"),
        case("services-too-large", services, "10.160.0.0/11"),
        case("provider-network-too-small", aws, "10.20.0.0/25"),
        case("provider-network-too-small", aws, "10.20.0.0/24")
            .and_set("nodePools/7/region", "eu-west-1"),
        // 252 nodes at aws, too many for a /24.
        case("provider-network-too-small", aws, "10.20.0.0/24")
            .and_set("nodePools/5/autoscale/max", 250)
            .with("pods-too-small"),
        // With a control plane and a load balancer in the same region.
        case("provider-network-full", "nodePools/4/count", 99).with_error(),
        case(
            "provider-network-full",
            "nodePools/4/autoscale",
            json!({"min": 2, "max": 99}),
        )
        .and_set("nodePools/4/count", Value::Null)
        .with_warning(),
        digitalocean("10.229.0.0/16").with_error(),
        digitalocean("10.19.0.0/16").with_warning(),
    ]
}

/// A mesh that is too small, with the bridge plugin, which numbers pod networks by mesh address.
fn bridged(mesh: &str) -> RuleCase {
    case("mesh-too-small", "mesh/cidr", mesh).and_set("kubernetes/cni/name", "bridge")
}

/// Adds a worker at DigitalOcean in Frankfurt, with `range` as the provider's `networkCidr`.
fn digitalocean(range: &str) -> RuleCase {
    case(
        "provider-network-reserved",
        "providers/-",
        json!({"name": "ocean", "type": "digitalocean", "networkCidr": range,
               "credentials": {"env": "DIGITALOCEAN_TOKEN"}}),
    )
    .and_set(
        "nodePools/-",
        json!({"name": "workers-ocean", "provider": "ocean", "region": "fra1", "count": 1,
               "machineType": "s-4vcpu-8gb", "image": "ubuntu-24-04-x64", "roles": ["worker"]}),
    )
}

#[test]
fn address_rules_report_their_codes() {
    assert_codes(cases());
}

#[test]
fn larger_mesh_is_advised_for_an_existing_cluster_only_if_it_is_accepted() {
    for (plugin, mesh, pods, is_possible) in [
        (CniName::Flannel, "10.88.0.16/28", "10.244.0.0/20", true),
        (CniName::Bridge, "10.88.0.0/28", "10.244.0.0/19", true),
        (CniName::Bridge, "10.88.0.16/28", "10.244.0.0/19", false),
        (CniName::Bridge, "10.88.0.0/28", "10.244.0.0/20", false),
    ] {
        let mut old = shipped_manifest("three-clouds.yaml");
        old.spec.mesh.cidr = mesh.parse().unwrap();
        let kubernetes = old.spec.kubernetes.as_mut().unwrap();
        kubernetes.cni.name = plugin;
        kubernetes.pod_cidr = pods.parse().unwrap();
        let advice = old.spec.full_mesh_advice();
        let mut new = old.clone();
        new.spec.mesh.cidr = advice.split('`').nth(3).unwrap().parse().unwrap();
        let is_allowed = changed_fixed_settings(&old, &new).is_empty();
        assert_eq!(is_allowed && crate::validate(&new).is_empty(), is_possible);
        assert_eq!(advice.contains("for a new cluster"), !is_possible);
    }
}

#[test]
fn free_range_overlaps_no_taken_range() {
    let range = |net: &str| AddressRange {
        path: Path::root(),
        description: String::new(),
        net: net.parse().unwrap(),
        is_local: false,
    };
    let taken = ["10.0.0.0/15", "10.3.0.0/16", "10.2.128.0/17"].map(range);
    let free = |like: &str| {
        free_range(like.parse().unwrap(), &taken)
            .unwrap()
            .to_string()
    };
    assert_eq!(free("10.1.0.0/16"), "10.4.0.0/16");
    assert_eq!(free("10.1.7.0/24"), "10.4.0.0/16");
    assert_eq!(free("10.0.0.0/12"), "10.16.0.0/12");
    assert_eq!(
        free_range("10.0.0.0/16".parse().unwrap(), &[range("10.0.0.0/8")]),
        None
    );
}

#[test]
fn ranges_of_exact_size_are_accepted() {
    assert_codes(vec![
        RuleCase::clean("mesh/cidr", "10.88.0.0/27"),
        RuleCase::clean("kubernetes/podCidr", "10.244.0.0/20"),
        RuleCase::clean("kubernetes/cni/name", "bridge").and_set("mesh/cidr", "10.88.0.0/24"),
        RuleCase::clean("providers/1/networkCidr", "10.20.0.0/24"),
        RuleCase::clean("providers/1/networkCidr", "10.20.0.0/23")
            .and_set("nodePools/5/autoscale/max", 505)
            .and_set("kubernetes/podCidr", "10.128.0.0/14"),
        RuleCase::clean("kubernetes/serviceCidr", "10.96.0.0/28"),
        RuleCase::clean("nodePools/4/count", 98),
    ]);
}

#[test]
fn prefix_for_is_the_longest_that_fits() {
    for count in [1, 2, 3, 14, 15, 254, 255, 65_534, 65_535] {
        let of = |prefix| usable_addresses(Ipv4Net::new_assert(Ipv4Addr::UNSPECIFIED, prefix));
        let prefix = prefix_for(count);
        assert!(of(prefix) >= count, "{count}");
        assert!(prefix == 30 || of(prefix + 1) < count, "{count}");
    }
}
