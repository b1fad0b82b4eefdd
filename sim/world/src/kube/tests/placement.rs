//! Tests of scheduling, scaling and draining.

use super::*;
use quorate_manifest::manifest::{Domain, Spread, WhenUnsatisfiable};
use quorate_model::call::{BlockingBudget, BudgetCause};

/// The number of a workload's ready pods on each machine.
fn spread(fixture: &KubeFixture, workload: WorkloadId) -> BTreeMap<EndpointId, usize> {
    let mut machines = BTreeMap::new();
    for machine in fixture.kube.ready_nodes(workload) {
        *machines.entry(machine).or_default() += 1;
    }
    machines
}

/// The number of a workload's ready pods on machines 3 and 4, and the number on all later machines.
fn halves(fixture: &KubeFixture, workload: WorkloadId) -> [usize; 2] {
    let machines = spread(fixture, workload);
    [(3, 5), (5, u16::MAX)].map(|(from, to)| {
        let half = machines.range(EndpointId(from)..EndpointId(to));
        half.map(|(_, pods)| pods).sum()
    })
}

#[test]
fn pods_are_spread_over_providers_and_over_nodes() {
    for seed in 0..10 {
        let mut fixture = fixture(seed, &[("a", 2), ("b", 6)]);
        let web = fixture.deploy(spec("web", 4));
        assert_eq!(halves(&fixture, web), [2, 2]);
        assert_eq!(spread(&fixture, web).len(), 4);
    }
}

#[test]
fn preferred_provider_is_filled_before_others() {
    let mut fixture = fixture(1, &[("home", 2), ("cloud", 2)]);
    let web = fixture.deploy(spec_with("web", 4, json!({"prefer": {"provider": "home"}})));
    assert_eq!(halves(&fixture, web), [3, 1]);
    fixture.kube.scale(&mut fixture.env, web, 11);
    fixture.run(secs(60));
    // The objects were generated for four pods, and allow a skew of three.
    assert_eq!(halves(&fixture, web), [7, 4]);
    fixture.kube.scale(&mut fixture.env, web, 20);
    fixture.run(secs(60));
    let counts = WorkloadCounts {
        desired: 20,
        ready: 16,
        pending: 4,
        unready: 0,
    };
    assert_eq!(fixture.kube.counts(web), counts);
    let refused = fixture.times(|note| matches!(note, KubeNote::Unschedulable { .. }));
    assert_eq!(refused.len(), 4, "each is reported once");
    fixture.add(EndpointId(7), "cloud", false);
    fixture.run(secs(60));
    assert_eq!(halves(&fixture, web), [8, 11], "the skew holds one back");
    fixture.kube.scale(&mut fixture.env, web, 4);
    fixture.run(secs(60));
    assert_eq!(fixture.kube.counts(web).ready, 4);
    assert_eq!(fixture.serving(web), 4);
}

#[test]
fn taints_and_roles_keep_pods_off() {
    let mut fixture = fixture(1, &[("a", 1)]);
    use TaintEffect as Effect;
    for (machine, effect) in [
        (EndpointId(4), Effect::NoSchedule),
        (EndpointId(5), Effect::NoExecute),
        (EndpointId(6), Effect::PreferNoSchedule),
    ] {
        let mut spec = node_spec(machine, "a", false);
        spec.node.taints.push(Taint::new("k", effect));
        fixture.kube.add_node(&mut fixture.env, machine, &spec);
    }
    let web = fixture.deploy(spec("web", 6));
    assert_eq!(
        spread(&fixture, web),
        BTreeMap::from([(EndpointId(3), 4), (EndpointId(6), 2)])
    );
}

#[test]
fn a_drain_never_takes_more_than_one_pod_of_a_workload_at_a_time() {
    let mut fixture = fixture(1, &[("a", 2), ("b", 2)]);
    let web = fixture.deploy(spec("web", 3));
    let solo = fixture.deploy(spec("solo", 1));
    fixture.kube.scale(&mut fixture.env, web, 6);
    fixture.run(secs(60));
    let fullest = spread(&fixture, web).into_iter().max_by_key(|it| it.1);
    let (machine, before) = fullest.expect("it has pods");
    assert!(before >= 2, "{before}");
    assert!(fixture.kube.drain(&mut fixture.env, machine));
    assert!(!fixture.kube.drain(&mut fixture.env, machine), "joined");
    while fixture.kube.draining(machine) {
        fixture.run(Span::from_ms(50));
        assert!(fixture.kube.counts(web).ready >= 5);
    }
    assert_eq!(fixture.env.drained.len(), 1);
    assert_eq!(fixture.env.drained[0].2, DrainOutcome::Done);
    let view = fixture.kube.node_statuses()[usize::from(machine)];
    assert!(!view.schedulable && view.ready && view.pods == 0);
    assert!(!fixture.kube.serves(&fixture.env, web, machine));
    assert_eq!(fixture.kube.counts(solo).ready, 1);
    fixture.add(machine, if machine.0 < 5 { "a" } else { "b" }, false);
    assert!(fixture.kube.node_statuses()[usize::from(machine)].schedulable);
}

#[test]
fn drain_forbidden_by_a_budget_ends_as_stuck() {
    let mut fixture = fixture(1, &[("a", 1), ("b", 1)]);
    let web = fixture.deploy(spec("web", 8));
    assert_eq!(fixture.kube.blocking_budgets(EndpointId(3)), []);
    assert!(fixture.kube.drain(&mut fixture.env, EndpointId(3)));
    fixture.run(secs(1_700));
    assert!(fixture.env.drained.is_empty());
    let blocking = fixture.kube.blocking_budgets(EndpointId(3));
    let unhealthy = BlockingBudget {
        name: "default/web".to_owned(),
        cause: BudgetCause::Unhealthy,
    };
    assert_eq!(blocking, [unhealthy]);
    // One pod was evicted; no other node has capacity, so the budget never recovers.
    let counts = fixture.kube.counts(web);
    assert_eq!((counts.ready, counts.pending), (7, 1));
    fixture.run(secs(120));
    let (at, machine, outcome) = fixture.env.drained[0];
    assert_eq!((machine, outcome), (EndpointId(3), DrainOutcome::Stuck));
    assert!(at >= Time::ZERO + secs(1_800));
}

#[test]
fn a_dead_node_is_drained_when_its_pods_are_evicted_and_a_missing_one_at_once() {
    let mut fixture = fixture(1, &[("a", 2), ("b", 2)]);
    let web = fixture.deploy(spec("web", 4));
    fixture.kill(EndpointId(3));
    fixture.until(|fixture| !fixture.ready(EndpointId(3)));
    fixture.kube.drain(&mut fixture.env, EndpointId(3));
    fixture.kube.drain(&mut fixture.env, EndpointId(99));
    fixture.run(secs(3));
    let all: Vec<_> = fixture.env.drained.iter().map(|d| (d.1, d.2)).collect();
    let done = [3, 99].map(|machine| (EndpointId(machine), DrainOutcome::Done));
    assert_eq!(all, done);
    fixture.run(secs(30));
    assert_eq!(fixture.serving(web), 4);
}

#[test]
fn scale_down_deletes_unready_then_crowded_then_young_pods() {
    let mut fixture = fixture(1, &[("a", 3)]);
    let web = fixture.deploy(spec("web", 3));
    fixture.kube.scale(&mut fixture.env, web, 5);
    fixture.run(secs(60));
    let mut loads: Vec<usize> = spread(&fixture, web).into_values().collect();
    loads.sort_unstable();
    assert_eq!(loads, [1, 2, 2]);
    let oldest: Vec<PodId> = fixture.kube.pods.keys().copied().take(3).collect();
    fixture.kube.scale(&mut fixture.env, web, 3);
    fixture.run(secs(10));
    assert!(fixture.kube.pods.keys().eq(&oldest));
    fixture.kill(EndpointId(3));
    fixture.until(|fixture| !fixture.ready(EndpointId(3)));
    fixture.kube.scale(&mut fixture.env, web, 2);
    fixture.run(secs(10));
    assert_eq!(
        spread(&fixture, web),
        BTreeMap::from([(EndpointId(4), 1), (EndpointId(5), 1)])
    );
}

fn spread_over(across: Domain, max_skew: u32, rule: WhenUnsatisfiable) -> Option<Spread> {
    Some(Spread {
        across,
        max_skew,
        when_unsatisfiable: rule,
    })
}

#[test]
fn strict_spread_waits_for_capacity_but_not_for_a_lost_domain() {
    use WhenUnsatisfiable::{DoNotSchedule, ScheduleAnyway};
    for (rule, ready) in [(DoNotSchedule, 5), (ScheduleAnyway, 6)] {
        let mut fixture = fixture(1, &[("a", 2), ("b", 2)]);
        // `base` uses six of the eight cores at `a`.
        let only_at_a = json!({"nodeSelector": {PROVIDER: "a"}});
        fixture.deploy(spec_with("base", 6, only_at_a));
        let fields = json!({"spread": spread_over(Domain::Provider, 1, rule)});
        let web = fixture.deploy(spec_with("web", 6, fields));
        fixture.run(secs(60));
        let counts = fixture.kube.counts(web);
        assert_eq!(
            (counts.ready, counts.pending),
            (ready, 6 - ready),
            "{rule:?}"
        );
        let [at_a, _] = halves(&fixture, web);
        assert_eq!(at_a, 2, "as many as there is room for");
        // `a` is gone, so its pods no longer limit the other failure domains.
        fixture.kill(EndpointId(3));
        fixture.kill(EndpointId(4));
        fixture.until(|fixture| !fixture.ready(EndpointId(3)) && !fixture.ready(EndpointId(4)));
        fixture.run(secs(30));
        assert_eq!(fixture.kube.counts(web).pending, 0, "{rule:?}");
    }
}

#[test]
fn only_a_strict_spread_is_kept_before_a_preference() {
    let mut fixture = fixture(1, &[("home", 2), ("cloud", 2)]);
    let web = fixture.deploy(spec_with("web", 6, json!({"prefer": {"provider": "home"}, "spread": spread_over(Domain::Region, 2, WhenUnsatisfiable::ScheduleAnyway)})));
    // The preference weighs as much as the best spread, so only the one pod that must be elsewhere is placed there.
    assert_eq!(halves(&fixture, web), [5, 1]);
    let by_node = fixture.deploy(spec_with("even", 4, json!({"prefer": {"provider": "home"}, "spread": spread_over(Domain::Node, 1, WhenUnsatisfiable::DoNotSchedule)})));
    let one_each = [3, 4, 5, 6].map(|machine| (EndpointId(machine), 1));
    assert_eq!(spread(&fixture, by_node), BTreeMap::from(one_each));
}

#[test]
fn drain_leaves_min_available_pods() {
    for (kept, fewest) in [(None, 3), (Some(1), 2), (Some(0), 2)] {
        let mut fixture = fixture(1, &[("a", 1), ("b", 1)]);
        let web = fixture.deploy(WorkloadSpec {
            min_available: kept,
            ..spec("web", 4)
        });
        assert!(fixture.kube.drain(&mut fixture.env, EndpointId(3)));
        let mut seen = 4;
        while fixture.kube.draining(EndpointId(3)) {
            fixture.run(Span::from_ms(50));
            seen = seen.min(fixture.kube.counts(web).ready);
        }
        assert_eq!(seen, fewest, "{kept:?}");
        assert_eq!(fixture.env.drained[0].2, DrainOutcome::Done);
    }
}

#[test]
fn one_pod_stays_away_from_the_preferred_provider() {
    let by_node = spread_over(Domain::Node, 2, WhenUnsatisfiable::DoNotSchedule);
    for own in [None, by_node] {
        let mut fixture = fixture(1, &[("home", 2), ("cloud", 2)]);
        let fields = json!({"prefer": {"provider": "home"}, "spread": own});
        let web = fixture.deploy(spec_with("web", 3, fields));
        assert_eq!(halves(&fixture, web), [2, 1], "{own:?}");
        assert_eq!(spread(&fixture, web).len(), 3, "{own:?}");
    }
}

#[test]
fn single_pod_is_on_any_node_by_the_seed_although_one_is_the_emptiest() {
    let nodes = (0..30).flat_map(|seed| {
        let mut fixture = fixture(seed, &[("a", 1), ("b", 1), ("c", 1)]);
        let only_at_a = json!({"nodeSelector": {PROVIDER: "a"}});
        fixture.deploy(spec_with("base", 2, only_at_a));
        let redis = fixture.deploy(spec("redis", 1));
        spread(&fixture, redis).into_keys()
    });
    assert_eq!(
        nodes.collect::<BTreeSet<_>>(),
        BTreeSet::from([3, 4, 5].map(EndpointId))
    );
}

#[test]
fn higher_priority_preempts_and_the_victim_reports_why_it_is_pending() {
    let mut fixture = fixture(1, &[("a", 1)]);
    let batch = fixture.deploy(spec("batch", 4));
    let web = spec_with("web", 2, json!({"priority": 9}));
    let web = fixture.kube.deploy(&mut fixture.env, web);
    fixture.run(secs(120));
    assert_eq!((fixture.serving(web), fixture.serving(batch)), (2, 2));
    assert_eq!(fixture.evictions().len(), 2);
    assert_eq!(fixture.kube.pods_view(|_| None).pending[0].count, 2);
    let waiting = *fixture.kube.pending.first().expect("a victim");
    let why = "3 nodes have the taint node-role.kubernetes.io/control-plane, 1 lacks CPU";
    assert_eq!(fixture.kube.why_pending(waiting).as_deref(), Some(why));
}
