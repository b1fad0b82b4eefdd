//! The failure domains of the three-clouds manifest, after small changes to it.

use super::*;
use crate::topology::TopologyInputs;
use quorate_manifest::document;
use quorate_manifest::manifest::Manifest;
use serde_json::json;
use std::sync::Arc;

fn domains(change: impl FnOnce(&mut Cluster)) -> (Arc<Manifest>, Vec<FailureDomain>) {
    let text = include_bytes!("../../../../scenarios/manifests/three-clouds.yaml");
    let mut manifest = document::read::<Manifest>(text, &[])
        .expect("a manifest")
        .value;
    change(&mut manifest.spec);
    let manifest = Arc::new(manifest);
    let topology = Topology::resolve(&manifest, &TopologyInputs::default()).expect("it has room");
    (manifest, failure_domains(&topology))
}

/// Moves `lb-htz` to a second account at the same vendor.
fn second_account(spec: &mut Cluster, region: &str) {
    let mut second = spec.providers[0].clone();
    second.name = "htz2".to_owned();
    spec.providers.push(second);
    let pool = spec.node_pools.iter_mut().find(|it| it.name == "lb-htz");
    let pool = pool.expect("it has one");
    pool.provider = "htz2".to_owned();
    pool.region = Some(region.to_owned());
}

fn names_of(domains: &[FailureDomain], predicate: impl Fn(&FailureDomain) -> bool) -> Vec<&str> {
    let matching = domains.iter().filter(|it| predicate(it));
    matching.map(|it| it.name.as_str()).collect()
}

#[test]
fn accounts_in_one_region_of_a_vendor_fail_together() {
    let (_, all) = domains(|spec| second_account(spec, "fsn1"));
    let shared = names_of(&all, FailureDomain::is_shared_location);
    assert_eq!(shared.len(), 2, "a region and its zone: {shared:?}");
    let nodes = |name: &str| &all.iter().find(|it| it.name == name).expect(name).nodes;
    assert_eq!(*nodes("htz+htz2/fsn1"), nodes("htz") | nodes("htz2"));

    let (_, apart) = domains(|spec| second_account(spec, "hel1"));
    assert!(!apart.iter().any(FailureDomain::is_shared_location));
    let (_, private) = domains(|spec| {
        second_account(spec, "fsn1");
        spec.providers[0].endpoint = Some("https://cloud.example.com".to_owned());
    });
    assert!(!private.iter().any(FailureDomain::is_shared_location));
}

#[test]
fn dns_service_fails_with_its_provider_but_not_with_a_region() {
    let (_, all) = domains(|spec| spec.dns[0].provider = "htz".to_owned());
    let with_names = all.iter().filter(|it| it.dns.contains("htz"));
    let kinds: Vec<DomainKind> = with_names.map(|it| it.kind).collect();
    assert_eq!(kinds, [DomainKind::Dns, DomainKind::Provider]);
}

#[test]
fn orchestrator_stops_with_its_last_location_or_its_bucket() {
    let stopping = |places: serde_json::Value| {
        let places = serde_json::from_value(places).expect("valid places");
        let (manifest, all) = domains(|spec| spec.orchestrator = Some(places));
        let stops = |it: &FailureDomain| {
            it.kind <= DomainKind::Region && it.services.stops_orchestrator(&manifest.spec)
        };
        names_of(&all, stops).join(" ")
    };
    assert_eq!(
        stopping(json!({"at": [{"provider": "htz"}]})),
        "htz htz/fsn1"
    );
    let elsewhere = json!({"at": [{"provider": "htz", "region": "hel1"}]});
    assert_eq!(stopping(elsewhere), "htz");
    let two = json!([{"provider": "htz"}, {"provider": "gcp"}]);
    assert_eq!(stopping(json!({"at": two})), "");
    assert_eq!(stopping(json!({"at": two, "bucket": "aws"})), "aws");
}
