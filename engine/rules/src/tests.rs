use super::*;
use quorate_manifest::manifest::Workload;
use quorate_manifest::manifest::{BudgetRule, PodAmount};
use quorate_manifest::time::Span;
use quorate_placement::Labels;
use serde_json::{from_value, json};

fn zone(not_ready: usize, nodes: usize) -> ZoneHealth {
    ZoneHealth { nodes, not_ready }
}

#[test]
fn partly_lost_zone_evicts_slowly_or_not_at_all() {
    for (lost, nodes, seconds) in [
        (2, 3, Some(10)),
        (3, 3, Some(10)),
        (3, 5, None),
        (10, 20, Some(10)),
        (11, 20, None),
        (49, 50, None),
        (49, 51, Some(100)),
    ] {
        let interval = zone(lost, nodes).taint_interval(&Timers::default());
        assert_eq!(interval, seconds.map(Span::from_secs), "{lost} of {nodes}");
    }
    assert!(all_zones_down([zone(2, 2), zone(0, 0)]));
    assert!(!all_zones_down([zone(2, 2), zone(1, 2)]));
    assert!(!all_zones_down([zone(0, 0)]));
}

#[test]
fn flags_override_the_timers() {
    let kubernetes = json!({"version": "1.31.0", "controllerManager": {"extraArgs": {
        "node-monitor-period": "2s", "node-eviction-rate": "0.5", "unhealthy-zone-threshold": "0.7"}}});
    let mut timers = Timers::of(&from_value(kubernetes).unwrap());
    assert_eq!(timers.detection_time(), Span::from_secs(42));
    assert_eq!(zone(3, 5).taint_interval(&timers), Some(Span::from_secs(2)));
    timers.set("node-eviction-rate", "0").unwrap();
    assert_eq!(zone(1, 5).taint_interval(&timers), None);
    timers.set("node-monitor-grace-period", "1m0s").unwrap();
    assert_eq!(timers.grace, Span::from_secs(60));
    for flag in Timers::FLAGS {
        let error = timers.set(flag, "-1").unwrap_err();
        assert!(error.ends_with("but it is `-1`"), "{error}");
    }
    assert!(timers.set("grace", "1s").is_err());
}

#[test]
fn budgets_refuse_evictions_as_the_api_server_does() {
    use EvictionRefusal::{Never, Overlap, Unhealthy};
    use PodHealth::{NotReady, NotRunning, Ready};
    let of_three = |needed, healthy| {
        BudgetStatus::of(
            BudgetRule::MinAvailable(PodAmount::Count(needed)),
            3,
            healthy,
        )
    };
    for (mut budget, ready, not_ready) in [
        (of_three(2, 3), None, None),
        (of_three(2, 2), Some(Unhealthy), None),
        (of_three(2, 1), Some(Unhealthy), Some(Unhealthy)),
        (of_three(3, 2), Some(Never), Some(Never)),
    ] {
        assert_eq!(eviction_refusal(Ready, &[budget]), ready);
        assert_eq!(eviction_refusal(NotReady, &[budget]), not_ready);
        assert_eq!(eviction_refusal(Ready, &[budget; 2]), Some(Overlap));
        assert_eq!(eviction_refusal(NotRunning, &[budget; 2]), None);
        budget.always_evicts_unhealthy = true;
        assert_eq!(eviction_refusal(Ready, &[budget]), ready);
        assert_eq!(eviction_refusal(NotReady, &[budget]), None);
    }
}

#[test]
fn shared_budget_counts_the_pods_of_all_its_workloads() {
    let object = json!({"budgets": [{"name": "shop/web", "rule": {"minAvailable": "30%"}}]});
    let workloads = json!([
        {"name": "stable", "replicas": 4, "object": object},
        {"name": "canary", "object": object},
        {"name": "cart", "replicas": 3},
        {"name": "single"},
    ]);
    let workloads: Vec<Workload> = from_value(workloads).unwrap();
    assert_eq!(json!(workloads)[0]["object"]["budgets"], object["budgets"]);
    let budgets = design_budgets(&workloads);
    let allowed = budgets
        .iter()
        .map(|it| (it.budget.name.as_str(), it.status(it.expected).allowed));
    assert_eq!(
        Vec::from_iter(allowed),
        [("default/cart", 1), ("shop/web", 3)]
    );
}

#[test]
fn webhook_blocks_only_what_it_matches() {
    let scope = |resource: &str| {
        let rule = json!({"apiGroups": ["*"], "operations": ["*"], "resources": [resource]});
        WebhookScope {
            fails_closed: true,
            ..WebhookScope::of_rules(&[from_value(rule).unwrap()])
        }
    };
    let labels = Labels::new();
    for (resource, pods, nodes) in [
        ("*", true, true),
        ("pods/*", true, false),
        ("pods/exec", false, false),
    ] {
        assert_eq!(
            scope(resource).blocks_pod(&labels, |_| Some(true)),
            Some(pods)
        );
        assert_eq!(scope(resource).blocks_node(&labels), Some(nodes));
    }
    let mut scope = scope("pods");
    assert_eq!(scope.blocks_pod(&labels, |_| None), None);
    scope.has_conditions = true;
    assert_eq!(scope.blocks_pod(&labels, |_| Some(true)), None);
    assert_eq!(scope.blocks_pod(&labels, |_| Some(false)), Some(false));
    scope.fails_closed = false;
    assert_eq!(scope.blocks_pod(&labels, |_| None), Some(false));
}

#[test]
fn retries_double_up_to_their_limit() {
    let retry = |seconds| next_retry(Span::from_secs(seconds)).as_ms();
    assert_eq!(
        [0, 11, 330, 1_311].map(retry),
        [0, 20_475, 655_355, 2_310_715]
    );
}
