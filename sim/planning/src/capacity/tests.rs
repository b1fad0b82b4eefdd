//! Capacity on clusters small enough to count by hand.

use super::*;
use crate::design::LostParts;
use crate::placement::tests::{PoolOf, any_design, design, intact, lost_nodes};
use crate::placement::{PackingResult, PodPlacement};
use proptest::prelude::*;
use quorate_manifest::manifest::Autoscale;
use serde_json::{Value, json};
use std::sync::Arc;

/// Two nodes of 3.6 cores at `a`, one at `b`.
const POOLS: [PoolOf<'static>; 2] = [
    ("w1", "a", "fsn1", 2, 4, None),
    ("w2", "b", "nbg1", 1, 4, None),
];

fn web(replicas: u32, more: &Value) -> Value {
    let mut web = json!({"name": "web", "replicas": replicas, "requests": {"cpu": 1}});
    for (key, value) in more.as_object().expect("fields") {
        web[key] = value.clone();
    }
    json!([web])
}

fn capacity_of(workloads: &Value) -> Capacity {
    capacity(&design(&POOLS, workloads, &Value::Null)).expect("the mesh has room")
}

fn row<'a>(capacity: &'a Capacity, name: &str) -> &'a Headroom {
    let mut rows = capacity.headroom.iter();
    rows.find(|row| row.without.as_ref().map_or("", |w| &w.name) == name)
        .unwrap_or_else(|| panic!("no {name}"))
}

#[test]
fn headroom_counts_whole_pods() {
    let capacity = capacity_of(&web(4, &json!({})));
    let now = row(&capacity, "");
    // Three pods fit on each of three nodes, although 10.8 cores in total would be enough for ten.
    assert_eq!((now.packing, now.more[0]), (PackingResult::Yes, 5));
    assert_eq!((now.cpu_milli, now.free_cpu_milli), (10_800, 6_800));
    assert_eq!(now.largest_by_cpu.cpu_milli, 2_600);
    let b_only = row(&capacity, "a");
    assert_eq!(b_only.packing, PackingResult::No(1));
    assert_eq!((b_only.more[0], b_only.pending_cpu_milli), (0, 1_000));
    assert_eq!(row(&capacity, "b").more[0], 2);
    assert!(capacity.burst.is_none());
}

#[test]
fn headroom_under_a_strict_spread() {
    let capacity = capacity_of(&web(2, &json!({"spread": {"across": "provider"}})));
    // Three pods fit at `b`, so the spread allows four at `a`.
    assert_eq!(row(&capacity, "").more[0], 5);
    let capacity = capacity_of(&web(
        6,
        &json!({"spread": {"across": "provider", "maxSkew": 2}}),
    ));
    assert_eq!(row(&capacity, "").more[0], 2);
    assert_eq!(row(&capacity, "b").more[0], 0, "six at `a`, alone");
}

#[test]
fn growth_ends_at_the_first_pending_pod() {
    let capacity = capacity_of(&web(3, &json!({"growth": "25%"})));
    let at = |kind: Option<&str>| {
        let mut rows = capacity.growth.iter();
        let row = rows
            .find(|row| row.without.as_deref() == kind)
            .expect("a row");
        let step = |limit: &GrowthLimit| match limit {
            GrowthLimit::At { step, .. } => Some(*step),
            GrowthLimit::Already { .. } | GrowthLimit::Beyond(_) => None,
        };
        (
            step(&row.factor_percent),
            row.months.as_ref().and_then(step),
        )
    };
    // Nine pods fit, six without a node, three at `b` alone. 3 · 1.25^4 = 7.3, ^5 = 9.2.
    assert_eq!(at(None), (Some(300), Some(4)));
    assert_eq!(at(Some("node")), (Some(200), Some(3)));
    assert_eq!(at(Some("provider")), (Some(100), Some(0)));
    let tight = capacity_of(&web(10, &json!({})));
    let limit = &tight.growth[0];
    assert!(
        matches!(&limit.factor_percent, GrowthLimit::Already { without: None, workload } if workload == "web")
    );
    assert_eq!(limit.months, None);
    let idle = capacity_of(&json!([{"name": "idle", "replicas": 1}]));
    assert_eq!(
        idle.growth[0].factor_percent,
        GrowthLimit::Beyond(FACTOR_MAX_PERCENT)
    );
    assert_eq!(idle.headroom[0].more, [3 * 107 - 1], "the limit of pods");
}

#[test]
fn burst_adds_growing_pools() {
    let mut design = design(&POOLS, &web(12, &json!({})), &Value::Null);
    let pool = &mut Arc::make_mut(&mut design.manifest).spec.node_pools[2];
    pool.count = None;
    pool.autoscale = Some(Autoscale { min: 1, max: 3 });
    let settled = capacity(&Design::of(&design.manifest).expect("room")).expect("room");
    assert_eq!(settled.headroom[0].packing, PackingResult::Yes);
    assert_eq!(settled.burst.expect("it can still grow").pools[0].nodes, 1);
    let design = Design::with_pool_sizes(&design.manifest, [].into()).expect("room");
    let capacity = capacity(&design).expect("room");
    assert_eq!(capacity.headroom[0].packing, PackingResult::No(3));
    let burst = capacity.burst.as_ref().expect("a pool grows");
    assert_eq!((burst.pending, burst.more[0]), (0, 3));
    let pool = &burst.pools[0];
    assert_eq!((pool.nodes, pool.cpu_milli), (2, 7_200));
    // 22 s to create the machine, 90 to prepare it, 3 + 3 + 1 + 1 + 15 for the other steps, 7 to become Ready.
    assert!((pool.median_s - 142.0).abs() < 1e-9, "{}", pool.median_s);
    assert!((pool.p90_s - pool.median_s - 22.0 * (0.3f64 * 1.281_551_565_5).exp_m1()).abs() < 1e-9);
}

#[test]
fn remaining_pods_are_compared_with_the_traffic() {
    let traffic = json!({"rate": "60/s", "perPod": "10/s", "through": "web/https"});
    let capacity = capacity_of(&web(6, &json!({"traffic": traffic})));
    assert_eq!(row(&capacity, "").shortfalls, []);
    assert_eq!(row(&capacity, "b").shortfalls, []);
    // Three pods fit at `b`.
    let short = TrafficShortfall {
        workload: "web".to_owned(),
        pods: 3,
        served_milli: 30_000,
        rate_milli: 60_000,
    };
    assert_eq!(row(&capacity, "a").shortfalls, [short]);
    let section = capacity.section();
    // The provider, its region and its zone.
    let lead = "In 3 of 10 situations, the pods cannot serve all requests.";
    assert!(section.lead.ends_with(lead), "{}", section.lead);
    let table = section.tables().find(|table| &*table.id == "unanswered");
    assert_eq!(table.map(|table| table.rows.len()), Some(3));
}

#[test]
fn section_has_a_row_for_each_loss() {
    let section = capacity_of(&web(4, &json!({}))).section();
    let tables = section.tables().map(|table| (&*table.id, table.rows.len()));
    // One row without a loss, and rows for two providers, two regions, two zones and three nodes.
    assert_eq!(
        tables.collect::<Vec<_>>(),
        [("capacity", 10), ("headroom", 10), ("growth", 5)]
    );
    assert!(
        section.lead.starts_with("All pods fit today; "),
        "{}",
        section.lead
    );
}

proptest! {
    #![proptest_config(ProptestConfig::with_cases(100))]
    #[test]
    fn more_pods_is_exact(
        replicas in 0u32..12, cpu in 1u32..30, across in 0usize..4, skew in 1u32..4,
    ) {
        let across = ["node", "zone", "region", "provider"][across];
        let spread = json!({"spread": {"across": across, "maxSkew": skew}, "requests": {"cpu": format!("{cpu}00m")}});
        let with = |replicas: u32| design(&POOLS, &web(replicas, &spread), &Value::Null);
        let base = with(replicas);
        let placed = intact(&base);
        let more = headroom::more_pods(placed.free_capacity(), 0);
        let pending = |replicas: u32| intact(&with(replicas)).pending();
        if placed.pending() == 0 {
            prop_assert_eq!(pending(replicas + more as u32), 0);
            prop_assert_eq!(pending(replicas + more as u32 + 1), 1);
        } else {
            prop_assert_eq!(more, 0);
        }
    }
}

proptest! {
    #![proptest_config(ProptestConfig::with_cases(200))]
    #[test]
    fn loss_of_a_node_leaves_the_room_of_a_full_placement(seed in any::<u64>()) {
        let (design, _) = any_design(seed, &Value::Null);
        let site = SchedulerInput::of(&design);
        let whole = PodPlacement::scheduled_without_volumes(site, &LostParts::default());
        if whole.pending() > 0 {
            return Ok(());
        }
        let row = |placement: &PodPlacement| headroom::row(&design, placement, None, PackingResult::Yes);
        let first = row(&whole);
        let mut losses = headroom::node_losses::NodeLosses::new(&whole, &first);
        let open: Vec<usize> = whole.free_capacity().schedulable_nodes().collect();
        for at in open.iter().chain(&open) {
            let after = whole.rescheduled(&lost_nodes([*at]));
            let fits = after.pending() == 0 && open.len() > 1;
            prop_assert_eq!(losses.without(*at), fits.then(|| row(&after)), "node {}", at);
        }
    }
}

/// A hundred nodes with a thousand pods; `bench/run report` has ten times as many.
fn hundred() -> Design {
    let names: Vec<String> = (0..20).map(|at| format!("w{at:02}")).collect();
    let pools: Vec<PoolOf<'_>> = names
        .iter()
        .enumerate()
        .map(|(at, name)| {
            let provider = ["a", "b", "c"][at % 3];
            let region = ["fsn1", "nbg1"][at % 2];
            (name.as_str(), provider, region, 5, 8, None)
        })
        .collect();
    let workloads: Vec<Value> = (0..20)
        .map(|at| {
            json!({"name": format!("w{at}"), "replicas": 50, "growth": "3%",
                   "requests": {"cpu": format!("{}m", 200 + at * 20)}})
        })
        .collect();
    design(&pools, &json!(workloads), &Value::Null)
}

#[test]
fn capacity_of_a_hundred_nodes() {
    let design = hundred();
    let placed = intact(&design);
    assert_eq!(placed.pending(), 0);
    let capacity = capacity(&design).expect("the mesh has room");
    let node = capacity.growth.last().expect("rows");
    assert_eq!(node.without.as_deref(), Some("node"));
    assert!(matches!(
        node.factor_percent,
        GrowthLimit::At { step: 101.., .. }
    ));
}
