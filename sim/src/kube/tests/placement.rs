//! Scheduler, scaling, drain.

use super::*;
use quorate_engine::manifest::{Domain, Spread, WhenUnsatisfiable};
use quorate_engine::seam::{BlockingBudget, BudgetCause};

/// Pods of a workload by machine.
fn spread(fixture: &KubeFixture, workload: WorkloadId) -> BTreeMap<u16, usize> {
    let mut machines = BTreeMap::new();
    for machine in fixture.kube.ready_nodes(workload) {
        *machines.entry(machine).or_default() += 1;
    }
    machines
}

#[test]
fn pods_are_spread_over_providers_and_then_over_nodes() {
    let mut fixture = fixture(1, &[("a", 1), ("b", 3)]);
    let web = fixture.deploy(spec("web", 6));
    let machines = spread(&fixture, web);
    assert_eq!(machines, BTreeMap::from([(3, 3), (4, 1), (5, 1), (6, 1)]));
}

#[test]
fn preferred_provider_is_filled_before_others() {
    let mut fixture = fixture(1, &[("home", 2), ("cloud", 2)]);
    let web = fixture.deploy(WorkloadSpec {
        prefer: Some("home".to_owned()),
        ..spec("web", 4)
    });
    assert_eq!(spread(&fixture, web), BTreeMap::from([(3, 2), (4, 2)]));
    fixture.kube.scale(&mut fixture.env, web, 11);
    fixture.run(secs(60));
    let burst = BTreeMap::from([(3, 4), (4, 4), (5, 2), (6, 1)]);
    assert_eq!(spread(&fixture, web), burst);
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
    fixture.add(7, "cloud", false);
    fixture.run(secs(60));
    assert_eq!(fixture.kube.counts(web).ready, 20);
    fixture.kube.scale(&mut fixture.env, web, 4);
    fixture.run(secs(60));
    assert_eq!(fixture.kube.counts(web).ready, 4);
    assert_eq!(fixture.serving(web), 4);
}

#[test]
fn taints_and_roles_keep_pods_off() {
    let mut fixture = fixture(1, &[("a", 1)]);
    let taint = |effect| quorate_engine::manifest::Taint {
        key: "k".to_owned(),
        value: String::new(),
        effect,
    };
    use quorate_engine::manifest::TaintEffect as Effect;
    for (machine, effect) in [
        (4, Effect::NoSchedule),
        (5, Effect::NoExecute),
        (6, Effect::PreferNoSchedule),
    ] {
        let spec = NodeSpec {
            name: format!("{machine:05}"),
            provider: "a".to_owned(),
            region: "a".to_owned(),
            zone: "a".to_owned(),
            control_plane: false,
            worker: true,
            capacity: Resources {
                cpu: Cpu(4_000),
                memory: Bytes(8 << 30),
            },
            taints: vec![taint(effect)],
        };
        fixture.kube.add_node(&mut fixture.env, machine, &spec);
    }
    let web = fixture.deploy(spec("web", 6));
    assert_eq!(spread(&fixture, web), BTreeMap::from([(3, 4), (6, 2)]));
}

#[test]
fn a_drain_never_takes_more_than_one_pod_of_a_workload_at_a_time() {
    let mut fixture = fixture(1, &[("a", 2), ("b", 2)]);
    let web = fixture.deploy(spec("web", 3));
    let solo = fixture.deploy(spec("solo", 1));
    fixture.kube.scale(&mut fixture.env, web, 6);
    fixture.run(secs(60));
    let machine = 3;
    let before = spread(&fixture, web)[&machine];
    assert!(before >= 2, "{before}");
    assert!(fixture.kube.drain(&mut fixture.env, machine));
    assert!(!fixture.kube.drain(&mut fixture.env, machine), "joined");
    while fixture.kube.draining(machine) {
        fixture.run(Span::from_ms(50));
        assert!(fixture.kube.counts(web).ready >= 5);
    }
    assert_eq!(fixture.env.drained.len(), 1);
    assert_eq!(fixture.env.drained[0].2, DrainOutcome::Done);
    let view = fixture.kube.views()[usize::from(machine)];
    assert!(!view.schedulable && view.ready && view.pods == 0);
    assert!(!fixture.kube.serves(&fixture.env, web, machine));
    assert_eq!(fixture.kube.counts(solo).ready, 1);
    fixture.add(machine, "a", false);
    assert!(fixture.kube.views()[usize::from(machine)].schedulable);
}

#[test]
fn drain_forbidden_by_a_budget_ends_as_stuck() {
    let mut fixture = fixture(1, &[("a", 1), ("b", 1)]);
    let web = fixture.deploy(spec("web", 8));
    assert_eq!(fixture.kube.blocking_budgets(3), []);
    assert!(fixture.kube.drain(&mut fixture.env, 3));
    fixture.run(secs(1_700));
    assert!(fixture.env.drained.is_empty());
    let blocking = fixture.kube.blocking_budgets(3);
    let unhealthy = BlockingBudget {
        name: "default/web".to_owned(),
        cause: BudgetCause::Unhealthy,
    };
    assert_eq!(blocking, [unhealthy]);
    // One pod was evicted; no other node has room, so the budget never recovers.
    let counts = fixture.kube.counts(web);
    assert_eq!((counts.ready, counts.pending), (7, 1));
    fixture.run(secs(120));
    let (at, machine, outcome) = fixture.env.drained[0];
    assert_eq!((machine, outcome), (3, DrainOutcome::Stuck));
    assert!(at >= Time::ZERO + secs(1_800));
}

#[test]
fn a_dead_node_is_drained_when_its_pods_are_evicted_and_a_missing_one_at_once() {
    let mut fixture = fixture(1, &[("a", 2), ("b", 2)]);
    let web = fixture.deploy(spec("web", 4));
    fixture.kill(3);
    fixture.until(|fixture| !fixture.ready(3));
    fixture.kube.drain(&mut fixture.env, 3);
    fixture.kube.drain(&mut fixture.env, 99);
    fixture.run(secs(3));
    let all: Vec<_> = fixture.env.drained.iter().map(|d| (d.1, d.2)).collect();
    assert_eq!(all, [(3, DrainOutcome::Done), (99, DrainOutcome::Done)]);
    fixture.run(secs(30));
    assert_eq!(fixture.serving(web), 4);
}

#[test]
fn scale_down_deletes_unready_then_crowded_then_young_pods() {
    let mut fixture = fixture(1, &[("a", 3)]);
    let web = fixture.deploy(spec("web", 3));
    fixture.kube.scale(&mut fixture.env, web, 5);
    fixture.run(secs(60));
    assert_eq!(
        spread(&fixture, web),
        BTreeMap::from([(3, 2), (4, 2), (5, 1)])
    );
    let oldest: Vec<PodId> = fixture.kube.pods.keys().copied().take(3).collect();
    fixture.kube.scale(&mut fixture.env, web, 3);
    fixture.run(secs(10));
    assert!(fixture.kube.pods.keys().eq(&oldest));
    fixture.kill(3);
    fixture.until(|fixture| !fixture.ready(3));
    fixture.kube.scale(&mut fixture.env, web, 2);
    fixture.run(secs(10));
    assert_eq!(spread(&fixture, web), BTreeMap::from([(4, 1), (5, 1)]));
}

fn spread_over(across: Domain, max_skew: u32, rule: WhenUnsatisfiable) -> Option<Spread> {
    Some(Spread {
        across,
        max_skew,
        when_unsatisfiable: rule,
    })
}

#[test]
fn strict_spread_waits_for_room_but_not_for_a_lost_place() {
    use WhenUnsatisfiable::{DoNotSchedule, ScheduleAnyway};
    for (rule, ready) in [(DoNotSchedule, 5), (ScheduleAnyway, 6)] {
        let mut fixture = fixture(1, &[("a", 2), ("b", 2)]);
        // Half of `a` is taken.
        fixture.deploy(WorkloadSpec {
            prefer: Some("a".to_owned()),
            ..spec("base", 6)
        });
        let web = fixture.deploy(WorkloadSpec {
            spread: spread_over(Domain::Provider, 1, rule),
            ..spec("web", 6)
        });
        fixture.run(secs(60));
        let counts = fixture.kube.counts(web);
        assert_eq!(
            (counts.ready, counts.pending),
            (ready, 6 - ready),
            "{rule:?}"
        );
        let machines = spread(&fixture, web);
        let at_a: usize = machines.range(3..5).map(|(_, pods)| pods).sum();
        assert_eq!(at_a, 2, "as many as there is room for");
        // `a` is gone, so its pods no longer limit the other places.
        fixture.kill(3);
        fixture.kill(4);
        fixture.until(|fixture| !fixture.ready(3) && !fixture.ready(4));
        fixture.run(secs(30));
        assert_eq!(fixture.kube.counts(web).pending, 0, "{rule:?}");
    }
}

#[test]
fn a_spread_is_kept_before_a_preference_and_counts_labels() {
    let mut fixture = fixture(1, &[("home", 2), ("cloud", 2)]);
    let web = fixture.deploy(WorkloadSpec {
        prefer: Some("home".to_owned()),
        spread: spread_over(Domain::Region, 2, WhenUnsatisfiable::ScheduleAnyway),
        ..spec("web", 6)
    });
    // The preferred provider may have two pods more, so the third goes elsewhere: 4 and 2 in the
    // end.
    assert_eq!(
        spread(&fixture, web),
        BTreeMap::from([(3, 2), (4, 2), (5, 1), (6, 1)])
    );
    let by_node = fixture.deploy(WorkloadSpec {
        prefer: Some("home".to_owned()),
        spread: spread_over(Domain::Node, 1, WhenUnsatisfiable::DoNotSchedule),
        ..spec("even", 4)
    });
    assert_eq!(
        spread(&fixture, by_node),
        BTreeMap::from([(3, 1), (4, 1), (5, 1), (6, 1)])
    );
}

#[test]
fn drain_leaves_min_available_pods() {
    for (kept, fewest) in [(None, 3), (Some(1), 2), (Some(0), 2)] {
        let mut fixture = fixture(1, &[("a", 1), ("b", 1)]);
        let web = fixture.deploy(WorkloadSpec {
            min_available: kept,
            ..spec("web", 4)
        });
        assert!(fixture.kube.drain(&mut fixture.env, 3));
        let mut seen = 4;
        while fixture.kube.draining(3) {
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
        let web = fixture.deploy(WorkloadSpec {
            prefer: Some("home".to_owned()),
            spread: own,
            one_elsewhere: spread_over(Domain::Provider, 2, WhenUnsatisfiable::DoNotSchedule),
            ..spec("web", 3)
        });
        let nodes: Vec<u16> = spread(&fixture, web).into_keys().collect();
        assert_eq!(nodes, [3, 4, 5], "{own:?}");
    }
}
