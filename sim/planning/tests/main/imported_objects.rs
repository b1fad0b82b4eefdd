//! How reports treat the objects in `workloadsFrom`.

use crate::common::{loss_row, price_of, report_on};
use crate::kubernetes_fixtures::{controller, design_with, object, pool, webhook};
use quorate_model::domains::DomainKind;
use quorate_planning::capacity::{GrowthLimit, capacity};
use quorate_planning::design::{Design, LostParts};
use quorate_planning::failures::LossRow;
use quorate_planning::failures::impact::ImpactLevel;
use quorate_planning::placement::{PackingResult, PodPlacement};
use serde_json::json;

fn loss_of_a_worker(design: &Design) -> LossRow {
    loss_row(design, DomainKind::Node, "shop/one/1")
}

#[test]
fn lost_webhook_delays_other_pods_and_refuses_its_own() {
    let row = |policy, admitted| {
        let workloads = ["policy", "web"].map(|name| controller("Deployment", name, 1, "10m"));
        let objects = [workloads, webhook(policy, &[admitted])].concat();
        loss_of_a_worker(&design_with(&[pool("one", "a", 2)], &objects))
    };
    let [open, closed] =
        ["Ignore", "Fail"].map(|it| row(it, "web").recovery.workloads.expect("it recovers"));
    assert!(closed.p50 > open.p50 + 5.0, "{open:?} {closed:?}");
    let refused = row("Fail", "policy");
    let policy = &refused.impact.workloads[0];
    assert_eq!(
        (policy.level, refused.recovery.workloads),
        (ImpactLevel::Down, None)
    );
    let mut refusals = policy.refusal.iter();
    assert!(refusals.any(|why| why.contains("policy.example.com")));
}

#[test]
fn daemon_set_needs_no_capacity_for_lost_pods_and_does_not_grow() {
    let workloads = [
        controller("DaemonSet", "policy", 0, "10m"),
        controller("Deployment", "web", 1, "1"),
    ];
    let design = design_with(
        &[pool("one", "a", 1), pool("two", "b", 1)],
        &[workloads, webhook("Fail", &["web"])].concat(),
    );
    let found = capacity(&design).expect("the mesh has room");
    assert_eq!(found.workloads.len(), 2);
    let rows = found
        .headroom
        .iter()
        .filter(|row| row.without.iter().any(|it| it.kind == "node"));
    assert_eq!(
        Vec::from_iter(rows.map(|it| it.packing)),
        [PackingResult::Yes; 2]
    );
    assert!(matches!(
        found.growth[0].factor_percent,
        GrowthLimit::At { step: 600, .. }
    ));
}

#[test]
fn autoscaled_pool_counts_with_the_nodes_that_its_pods_need() {
    let mut growing = pool("one", "a", 0);
    (growing["count"], growing["autoscale"]) = (json!(null), json!({"min": 1, "max": 9}));
    let web = [controller("Deployment", "web", 4, "2500m")];
    let [settled, fixed] =
        [growing.clone(), pool("one", "a", 4)].map(|it| design_with(&[it], &web));
    assert_eq!(loss_of_a_worker(&settled).impact.workloads[0].placed, 3);
    assert_eq!(price_of(&settled).normal, price_of(&fixed).normal);
    // An even spread of the small pods would leave no node for the large one.
    let mixed = [
        controller("Deployment", "cart", 9, "1"),
        controller("Deployment", "web", 1, "3"),
    ];
    let packed = design_with(&[growing], &mixed);
    assert_eq!(
        PodPlacement::scheduled(&packed, &LostParts::default()).pending(),
        0
    );
}

#[test]
fn report_names_what_is_not_understood() {
    let objects = [
        controller("Deployment", "web", 2, "10m"),
        object("example.com/v1", "Widget", "web", &json!({})),
    ];
    let design = design_with(&[pool("one", "a", 2)], &objects);
    let made = report_on(&design.manifest, "2026-11-22");
    for output in [
        json!(made)["unknown"].to_string(),
        format!("{:?}", made.summary().groups),
        format!("{:?}", Vec::from_iter(made.sections()[0].tables())),
        made.opening(&design.manifest, Vec::new(), 0)
            .cautions
            .concat(),
    ] {
        assert!(output.contains("Widget"), "{output}");
    }
}

#[test]
fn only_pod_may_be_on_the_last_node_that_its_zone_taints() {
    let pools = [pool("one", "a", 20), pool("two", "b", 1)];
    let design = design_with(&pools, &[controller("Deployment", "web", 1, "10m")]);
    let [many, one] = ["one", "two"].map(|provider| {
        let row = loss_row(&design, DomainKind::Provider, provider);
        row.recovery.workloads.expect("it recovers")
    });
    // Kubernetes taints a node every 10 seconds.
    assert!((80.0..110.0).contains(&(many.p50 - one.p50)), "{many:?}");
    assert!((175.0..195.0).contains(&(many.p99 - one.p99)), "{many:?}");
}
