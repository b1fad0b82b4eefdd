//! How candidates are compared, and the benefit of a DNS name for a load balancer.

use super::search::{is_better, rank};
use super::*;
use quorate_manifest::manifest::{ProviderKind, load};
use std::collections::BTreeSet;

const THREE_CLOUDS: &str = include_str!("../../../../scenarios/manifests/three-clouds.yaml");

/// A design that meets its objectives.
fn candidate(monthly: f64, extra_cost: Option<f64>, minutes_per_year: f64) -> CandidateDesign {
    let manifest = load(THREE_CLOUDS.as_bytes(), None).manifest;
    CandidateDesign {
        moves: Vec::new(),
        manifest: Arc::new(manifest.expect("a manifest")),
        figures: DesignFigures {
            changes: Vec::new(),
            monthly,
            extra_cost,
            unpriced: 1,
            missing: None,
            missing_in_more: None,
            minutes_per_year,
            missed: 0,
        },
        objectives: Vec::new(),
        shortfall: 0.0,
    }
}

#[test]
fn unknown_price_is_never_preferred() {
    let now = candidate(1_000.0, Some(0.0), 50.0);
    let unknown = candidate(700.0, None, 50.0);
    let cheaper = candidate(900.0, Some(-100.0), 50.0);
    let dearer = candidate(1_200.0, Some(200.0), 50.0);
    assert!(!is_better(&unknown, &now) && is_better(&cheaper, &now));
    assert!(rank(&cheaper) < rank(&dearer) && rank(&dearer) < rank(&unknown));
    let front = pareto_front(&[unknown, now, cheaper]);
    let prices: Vec<f64> = front.iter().map(|point| point.monthly).collect();
    assert_eq!(prices, [900.0]);
}

#[test]
fn advice_adds_machines_only_at_allowed_providers() {
    use ProviderKind::{Azure, Digitalocean, Gcp, Hetzner, Ovh};
    let text = include_str!("../../../../scenarios/manifests/two-providers.yaml");
    let manifest = load(text.as_bytes(), None).manifest.expect("a manifest");
    let mut data = PlanningData::built_in();
    for (allowed, expected) in [
        (vec![], ["aws", "htz"]),
        (vec![Hetzner, Digitalocean], ["digitalocean", "htz"]),
        (vec![Azure, Gcp, Ovh], ["azure", "gcp"]),
    ] {
        data.terms.allowed_providers = allowed.into_iter().collect();
        let mut grown = BTreeSet::new();
        for change in moves::possible_changes(&manifest, &data) {
            let changed = apply(&manifest, &change.patch).into_iter();
            for pool in changed.flat_map(|it| it.spec.node_pools) {
                let mut pools = manifest.spec.node_pools.iter();
                let before = pools.find(|it| it.name == pool.name);
                if before.is_none_or(|it| it.node_range().0 < pool.node_range().0) {
                    grown.insert(pool.provider);
                }
            }
        }
        assert_eq!(Vec::from_iter(grown), expected);
    }
    let limits = provider_limits(&manifest, &data);
    assert!(limits.contains("only at gcp, azure;"), "{limits}");
    assert!(limits.ends_with("new machines at ovh."), "{limits}");
}

#[test]
fn load_balancers_without_a_name_get_one() {
    let mut manifest = load(THREE_CLOUDS.as_bytes(), None)
        .manifest
        .expect("a manifest");
    manifest.spec.dns.clear();
    let data = PlanningData::built_in();
    let mut search = DesignSearch::new(&data, 1);
    let start = search.evaluate(Vec::new(), Arc::new(manifest));
    let start = start.expect("the mesh has room");
    let mut named = start.clone();
    for _ in 0..2 {
        let name = moves::possible_changes(&named.manifest, &data).remove(0);
        named = search.try_change(&named, name).expect("a valid manifest");
    }
    let expected = [
        "the load balancer api gets the DNS name api.shop.example.com (replace the zone with your own)",
        "the load balancer web gets the DNS name web.shop.example.com",
    ];
    assert_eq!(named.figures.changes, expected);
    // Without DNS names, the loss of one provider takes down the only address that clients know.
    assert!(start.figures.missed > 0 && named.figures.missed == 0);
    assert!(is_better(&named, &start));
}
