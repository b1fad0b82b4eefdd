//! Tests of node failure detection, taints, evictions, zones, and the volumes of dead nodes.

use super::*;

/// The times from the loss of a node with one pod until the node is NotReady, the pod is evicted, and another node
/// serves.
struct NodeLoss {
    unready: Span,
    since_lease: Span,
    evicted: Span,
    served: Span,
}

fn lose_a_node(seed: u64, minor: u32, has_volume: bool) -> NodeLoss {
    let mut fixture = fixture(seed, &[("a", 3), ("b", 3)]);
    fixture.kube.settings = KubeSettings::of_minor(minor);
    let web = fixture.deploy(WorkloadSpec {
        has_volume,
        ..spec("web", 1)
    });
    fixture.run(secs(60) + Span::from_ms(seed * 137));
    let machine = fixture.kube.ready_nodes(web)[0];
    let lease = fixture.kube.node(machine).unwrap().renewed_at;
    fixture.kill(machine);
    let died = fixture.env.now();
    fixture.until(|fixture| !fixture.ready(machine));
    let unready = fixture.env.now().since(died);
    let since_lease = fixture.env.now().since(lease);
    fixture.until(|fixture| !fixture.evictions().is_empty());
    let evicted = fixture.env.now().since(died);
    fixture.until(|fixture| fixture.serving(web) == 1);
    NodeLoss {
        unready,
        since_lease,
        evicted,
        served: fixture.env.now().since(died),
    }
}

fn within(span: Span, low: u64, high: u64) {
    assert!(
        (low * 1_000..=high * 1_000).contains(&span.as_ms()),
        "{span} is not within {low} s and {high} s"
    );
}

fn mean(spans: impl Iterator<Item = Span>) -> Span {
    let all: Vec<u64> = spans.map(|s| s.0).collect();
    Span(all.iter().sum::<u64>() / all.len() as u64)
}

#[test]
fn dead_node_is_not_ready_after_the_grace_period_and_evicted_300_s_later() {
    for (minor, grace) in [(30, 40), (31, 40), (32, 50), (35, 50)] {
        let runs: Vec<NodeLoss> = (0..40).map(|s| lose_a_node(s, minor, false)).collect();
        for run in &runs {
            // The last renewal is at most 10.4 s before the loss, and the controller sees it at
            // most 5 s later.
            within(run.since_lease, grace, grace + 6);
            within(run.unready, grace - 11, grace + 6);
            within(run.evicted - run.unready, 300, 301);
        }
        let noticed = mean(runs.iter().map(|r| r.since_lease));
        within(noticed, grace + 1, grace + 4);
        // The usual estimate with a grace period of 40 s: 345 to 360 s, with image pull and start.
        let served = mean(runs.iter().map(|r| r.served));
        within(served, grace + 300, grace + 320);
        for run in &runs {
            within(run.served - run.evicted, 2, 30);
        }
    }
}

#[test]
fn volume_is_detached_from_a_dead_node_after_six_minutes() {
    for seed in 0..10 {
        let run = lose_a_node(seed, 30, true);
        within(run.served - run.evicted, 362, 395);
    }
}

#[test]
fn the_out_of_service_taint_frees_pods_and_volumes_at_once() {
    let mut fixture = fixture(5, &[("a", 3)]);
    let (db, machine) = fixture.deploy_stateful(spec("db", 1));
    fixture.kill(machine);
    fixture.kube.set_out_of_service(&mut fixture.env, machine);
    fixture.until(|fixture| !fixture.ready(machine));
    // One period of pod garbage collection, then the volume is attached and the pod starts.
    let rest = fixture.until(|fixture| fixture.serving(db) == 1);
    within(rest, 3, 55);
    assert!(fixture.evictions().is_empty());
}

#[test]
fn volume_follows_a_pod_from_a_live_node() {
    let mut fixture = fixture(5, &[("a", 3)]);
    let (db, machine) = fixture.deploy_stateful(spec("db", 1));
    fixture.kube.drain(&mut fixture.env, machine);
    fixture.until(|fixture| fixture.serving(db) == 0);
    let moved = fixture.until(|fixture| fixture.serving(db) == 1);
    within(moved, 5, 30);
    assert_ne!(fixture.kube.ready_nodes(db), [machine]);
}

fn renew_lease(fixture: &mut KubeFixture, machine: EndpointId) {
    let epoch = fixture.kube.node(machine).unwrap().epoch;
    let renewal = KubeEvent::Lease { machine, epoch };
    fixture.kube.handle(&mut fixture.env, renewal);
}

/// Kills machines simultaneously, with equal renewal times, so that one check finds them all.
fn lose(fixture: &mut KubeFixture, machines: std::ops::Range<u16>) {
    let now = fixture.env.now();
    for machine in machines.map(EndpointId) {
        fixture.kill(machine);
        fixture.kube.node_mut(machine).unwrap().renewed_at = now;
    }
}

#[test]
fn partly_lost_zone_evicts_nothing_and_a_lost_zone_one_node_in_ten_seconds() {
    let cases = [
        // Of five nodes: two are below 55 %, three are above.
        (5..7, 2, ZoneState::Normal),
        (5..8, 0, ZoneState::Partial),
        (5..9, 0, ZoneState::Partial),
        (4..9, 5, ZoneState::Full),
    ];
    for (lost, tainted, state) in cases {
        let mut fixture = fixture(3, &[("b", 1), ("a", 5), ("c", 3)]);
        fixture.deploy(spec("web", 18));
        fixture.run(secs(30));
        lose(&mut fixture, lost.clone());
        fixture.run(secs(250));
        assert_eq!(fixture.kube.zone_state(4), state, "{lost:?}");
        let taints = fixture.taints();
        assert_eq!(taints.len(), tainted, "{lost:?}");
        for pair in taints.windows(2) {
            within(pair[1].since(pair[0]), 10, 11);
        }
        fixture.run(secs(200));
        assert_eq!(fixture.evictions().is_empty(), tainted == 0, "{lost:?}");
    }
}

#[test]
fn zone_with_fewer_than_three_unreachable_nodes_is_never_partly_disrupted() {
    let mut fixture = fixture(3, &[("a", 3), ("b", 3)]);
    fixture.deploy(spec("web", 6));
    lose(&mut fixture, 3..5);
    fixture.run(secs(400));
    assert_eq!(fixture.taints().len(), 2);
}

#[test]
fn a_large_zone_that_is_partly_lost_evicts_at_the_secondary_rate() {
    let mut fixture = fixture(3, &[("a", 51), ("b", 3)]);
    fixture.deploy(spec("web", 60));
    fixture.run(secs(30));
    lose(&mut fixture, 3..35);
    fixture.run(secs(350));
    let taints = fixture.taints();
    // The first token was available; then there is one every 100 s.
    assert_eq!(taints.len(), 4, "{taints:?}");
    within(taints[2].since(taints[1]), 100, 101);
}

#[test]
fn no_pod_is_evicted_while_all_nodes_are_unreachable() {
    let mut fixture = fixture(3, &[("a", 3), ("b", 3)]);
    let web = fixture.deploy(spec("web", 6));
    fixture.run(secs(30));
    let mut no_renewals = fixture.kube.settings.clone();
    no_renewals.lease = secs(100_000);
    let defaults = std::mem::replace(&mut fixture.kube.settings, no_renewals);
    fixture.run(secs(900));
    assert!((0..9).all(|machine| !fixture.ready(EndpointId(machine))));
    assert!(fixture.evictions().is_empty());
    assert_eq!(fixture.serving(web), 6);
    assert_eq!(fixture.kube.counts(web).ready, 0);
    fixture.kube.settings = defaults;
    for machine in (0..9).map(EndpointId) {
        renew_lease(&mut fixture, machine);
    }
    fixture.run(secs(600));
    assert!(fixture.evictions().is_empty());
    assert_eq!(fixture.kube.counts(web).ready, 6);
}

#[test]
fn unreachable_zones_are_evicted_once_another_zone_returns() {
    let mut fixture = fixture(3, &[("a", 3), ("b", 3)]);
    let web = fixture.deploy(spec("web", 6));
    fixture.run(secs(30));
    // The kubelets of the control planes also stop renewing, but their machines and the API keep running.
    for machine in (0..9).map(EndpointId) {
        let node = fixture.kube.node_mut(machine).unwrap();
        node.epoch += 1;
        node.renewed_at = fixture.env.now();
    }
    fixture.run(secs(600));
    assert_eq!(fixture.taints(), []);
    for machine in (6..9).map(EndpointId) {
        renew_lease(&mut fixture, machine);
    }
    fixture.run(secs(400));
    assert_eq!(fixture.taints().len(), 6);
    assert_eq!(fixture.evictions().len(), 3);
    assert_eq!(fixture.kube.counts(web).ready, 6);
}

#[test]
fn a_node_that_returns_in_time_keeps_its_pods() {
    let mut fixture = fixture(4, &[("a", 2), ("b", 2)]);
    let web = fixture.deploy(spec("web", 4));
    fixture.run(secs(30));
    fixture.env.cut.insert(EndpointId(3));
    fixture.until(|fixture| !fixture.ready(EndpointId(3)));
    assert_eq!(fixture.serving(web), 4, "a partition ends no container");
    assert_eq!(fixture.kube.counts(web).ready, 3);
    fixture.run(secs(200));
    fixture.env.cut.clear();
    fixture.run(secs(200));
    assert!(fixture.evictions().is_empty());
    assert_eq!(fixture.kube.counts(web).ready, 4);
    assert_eq!(fixture.taints().len(), 1);
}

#[test]
fn rebooted_node_restarts_its_pods_unless_they_were_evicted() {
    let mut fixture = fixture(4, &[("a", 2), ("b", 2)]);
    let web = fixture.deploy(spec("web", 4));
    fixture.kill(EndpointId(3));
    fixture.run(secs(15));
    fixture.boot(EndpointId(3));
    assert_eq!(fixture.serving(web), 3, "the containers are gone");
    within(fixture.until(|fixture| fixture.serving(web) == 4), 2, 20);
    fixture.env.cut.insert(EndpointId(3));
    fixture.until(|fixture| !fixture.evictions().is_empty());
    fixture.run(secs(60));
    assert_eq!(
        fixture.serving(web),
        5,
        "one replaced, and one that cannot be stopped"
    );
    fixture.env.cut.clear();
    fixture.run(secs(30));
    assert_eq!(fixture.serving(web), 4);
    let views = fixture.kube.node_statuses();
    assert_eq!(views.iter().map(|view| view.pods).sum::<u32>(), 4);
}

#[test]
fn pods_of_a_deleted_node_are_garbage_collected() {
    let mut fixture = fixture(4, &[("a", 2), ("b", 2)]);
    let web = fixture.deploy(spec("web", 4));
    fixture.kill(EndpointId(3));
    fixture.kube.remove_node(&mut fixture.env, EndpointId(3));
    assert_eq!(fixture.kube.node_statuses().len(), 6);
    assert_eq!(
        fixture.kube.counts(web).ready,
        4,
        "the controller has not checked yet"
    );
    let noticed = fixture.until(|it| it.kube.counts(web).ready < 4);
    within(noticed, 40, 61);
    within(fixture.until(|fixture| fixture.serving(web) == 4), 3, 30);
    fixture.env.dead.clear();
    fixture.add(EndpointId(3), "a", false);
    within(fixture.until(|fixture| fixture.ready(EndpointId(3))), 6, 8);
}
