//! The egress cost of volume moves.

use crate::small_cluster::small_cluster;
use quorate_planning::change::MoveEgress;
use quorate_planning::data::{Currency, PlanningData};
use serde_json::json;

/// Moves 100 GB from AWS to each of these machines.
fn sentence(targets: &[&str]) -> Option<String> {
    let planned = |target| {
        let group = json!({
            "machine": "shop/w-a/1", "volumes": ["pv"], "claims": ["default/wiki"], "capacity": 0, "interrupts": false,
            "usage": {"bytes": 100_000_000_000_u64, "files": 1}, "placement": {"Err": ""},
        });
        let planned = json!({"step": "shop/w-a/1/volume-pv", "group": group, "candidates": [], "expected_target": target});
        serde_json::from_value(planned).unwrap()
    };
    let moves: Vec<_> = targets.iter().map(planned).collect();
    let mut data = PlanningData::built_in();
    data.terms.currency = Currency::Usd;
    Some(MoveEgress::of(&moves, &[&small_cluster(&json!({})).topology], &data)?.sentence())
}

#[test]
fn move_has_the_price_of_its_route_or_an_unknown_one() {
    assert_eq!(sentence(&[]), None);
    for (targets, expected) in [
        // 0.09 USD per GB, and 7% for the headers of the mesh.
        (
            &["shop/w-g/1"][..],
            "is about 9.63 USD before free allowances.",
        ),
        (&["shop/w-a/1"], "is 0.00 USD."),
        (&["shop/other/1"], "is unknown."),
        (
            &["shop/w-g/1", "shop/other/1"],
            "plus an unknown amount for default/wiki.",
        ),
    ] {
        let found = sentence(targets).unwrap();
        assert!(found.ends_with(expected), "{found}");
    }
}
