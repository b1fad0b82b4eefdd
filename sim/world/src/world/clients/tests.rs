//! Tests that compare requests computed ahead of the clock with requests that go through their stages.

use super::ClientSite;
use crate::fault::Fault;
use crate::traffic::stats::RECOVERY_PERIOD;
use crate::traffic::{PopulationSettings, RequestError, RequestStats};
use crate::world::SimWorld;
use crate::world::shared::mesh::tests::built;
use quorate_manifest::manifest::Manifest;
use quorate_manifest::time::Span;
use quorate_model::random::Seed;
use serde_json::{Value, json};
use std::sync::Arc;

const TIMEOUT: Span = Span::from_secs(10);

/// A request takes longer only if its load balancer has waited in vain for a backend.
const DELAYED_US: u64 = 300_000;

/// A working cluster whose shop has been receiving `rate` requests per second for a while.
fn shop(rate: u64) -> SimWorld {
    let mut world = built();
    world.run_until(world.now() + Span::from_secs(600), SimWorld::nodes_ready);
    world.deploy();
    world.run(world.now() + Span::from_secs(60));
    let site = world.add_site(&ClientSite {
        name: "town".to_owned(),
        rtt: Span::from_ms(20),
        near: None,
        caches: true,
        strict_ttl: false,
    });
    let settings = PopulationSettings {
        site,
        interval: Span(Span::from_secs(1).0 / rate),
        request_timeout: TIMEOUT,
        ..PopulationSettings::default()
    };
    let shoppers = world.add_population("shoppers", "web/https", settings);
    world.start_population(shoppers.expect("the role exists"));
    world.run(world.now() + Span::from_secs(5));
    world
}

fn start_fault(world: &mut SimWorld, fault: &Value) -> crate::world::AppliedFault {
    let fault: Fault = serde_json::from_value(fault.clone()).expect("a fault");
    let applied = world.start_fault(&fault, &mut Seed(1).stream("fault", "target"));
    applied.expect("it has a target")
}

/// Runs the world, and after each event recomputes all requests that have not started. Returns their total number.
fn run_checked(world: &mut SimWorld, seconds: u64) -> usize {
    let (until, mut checked) = (world.now() + Span::from_secs(seconds), 0);
    while world.now() < until {
        world.run_until(until, |_| true);
        checked += world.with_traffic(|traffic, env| traffic.check_ahead(env));
    }
    checked
}

/// The results after all requests have finished.
fn results(mut world: SimWorld) -> RequestStats {
    world.stop_population(0);
    world.run(world.now() + TIMEOUT);
    assert_eq!(world.traffic().open_requests(), 0);
    world.traffic().stats(0).clone()
}

#[test]
fn every_change_of_a_path_rolls_requests_back() {
    let worker = json!({"role": "worker", "pick": "one"});
    let balancer = json!({"pool": "lb-aws"});
    let faults = [
        json!({"do": "node.kill", "where": worker}),
        json!({"do": "node.pause", "where": balancer}),
        json!({"do": "provider.outage", "where": {"provider": "htz"}}),
        json!({"do": "pods.partition", "where": worker}),
        json!({"do": "process.kill", "process": "haproxy", "where": balancer}),
        json!({"do": "process.pause", "process": "haproxy", "where": balancer}),
    ];
    let healthy = shop(100);
    for fault in &faults {
        let mut world = healthy.clone();
        let applied = start_fault(&mut world, fault);
        let during = run_checked(&mut world, 60);
        world.end_fault(applied);
        assert!(during + run_checked(&mut world, 90) > 1_000, "{fault}");
    }
    // A node that has missed new pods learns of them when it renews its lease.
    let mut world = healthy.clone();
    let sides = [
        json!({"role": "control-plane"}),
        json!({"pool": "workers-aws"}),
    ];
    let fault = json!({"do": "net.partition", "between": sides});
    let applied = start_fault(&mut world, &fault);
    assert!(world.scale("web", 9));
    run_checked(&mut world, 25);
    world.end_fault(applied);
    assert!(run_checked(&mut world, 30) > 1_000);
    // Pods come and go, and machines are replaced, without a fault.
    let mut world = healthy;
    assert!(world.scale("web", 2));
    assert!(run_checked(&mut world, 30) > 1_000);
    let mut manifest = Manifest::clone(&world.manifest);
    let mut pools = manifest.spec.node_pools.iter_mut();
    let pool = pools.find(|pool| pool.name == "workers-htz").unwrap();
    pool.machine_type = Some("cx53".to_owned());
    let machines = world.endpoint_count();
    world.set_manifest(&Arc::new(manifest));
    assert!(run_checked(&mut world, 600) > 1_000);
    assert!(world.endpoint_count() > machines);
}

#[test]
fn fast_path_gives_the_results_of_the_stages_with_fewer_events() {
    let simulate = |polls: bool| {
        let mut world = shop(400);
        let arrivals = |world: &SimWorld| {
            let mut kinds = world.events_by_kind();
            kinds.find(|it| it.0 == "request arrival").unwrap().1
        };
        world.with_traffic(|traffic, env| traffic.set_polling(env, polls));
        let before = arrivals(&world);
        world.run(world.now() + Span::from_secs(60));
        let events = arrivals(&world) - before;
        let fault = json!({"do": "node.kill", "where": {"pool": "lb-aws"}});
        start_fault(&mut world, &fault);
        (events, results(world))
    };
    let ((few, ahead), (many, staged)) = (simulate(false), simulate(true));
    assert!(few * 10 < many, "{few} and {many} events");
    assert_eq!(ahead.started, staged.started);
    assert_eq!(ahead.started, ahead.ok + ahead.failed());
    let in_each_second =
        |stats: &RequestStats| Vec::from_iter(stats.seconds.iter().map(|it| it.ok + it.failed));
    assert_eq!(in_each_second(&ahead), in_each_second(&staged));
    for quantile in [0.01, 0.25, 0.5, 0.75, 0.99] {
        let [ahead, staged] =
            [&ahead, &staged].map(|it| it.latency_us().value_at_quantile(quantile));
        assert!(
            ahead.abs_diff(staged) * 30 < staged,
            "{quantile}: {ahead} and {staged} us"
        );
    }
    // The requests in flight when their load balancer dies fail.
    let (failed, expected) = (ahead.failed(), staged.failed());
    assert!(expected >= 5, "{expected}");
    let is_close = failed.abs_diff(expected) * 2 <= expected;
    assert!(is_close, "{failed} and {expected}");
    for failed in &ahead.failures {
        assert_eq!(failed.cause, RequestError::Timeout);
        assert_eq!(failed.end.since(failed.start), TIMEOUT);
    }
}

#[test]
fn requests_meet_a_dead_pod_as_often_as_in_their_stages() {
    let delayed = |polls: bool| {
        let mut world = shop(400);
        let fault = json!({"do": "node.kill", "where": {"role": "worker", "pick": "one"}});
        start_fault(&mut world, &fault);
        world.with_traffic(|traffic, env| traffic.set_polling(env, polls));
        world.run(world.now() + Span::from_secs(30));
        let slow = results(world).latency_us();
        slow.count_between(DELAYED_US, u64::MAX)
    };
    let (ahead, staged) = (delayed(false), delayed(true));
    assert!(
        staged > 200 && ahead.abs_diff(staged) * 10 < staged,
        "{ahead} and {staged}"
    );
}

#[test]
fn all_clients_get_their_share_of_a_failing_backend() {
    let delayed = |polls: bool| {
        let mut world = shop(400);
        let few = PopulationSettings {
            interval: Span::from_ms(50),
            ..world.traffic().population(0).clone()
        };
        let few = world.add_population("few", "web/https", few).unwrap();
        // Make the backend checks too slow to notice anything.
        let mut manifest = Manifest::clone(&world.manifest);
        for balancer in &mut manifest.spec.load_balancers {
            balancer.health_check.fall = 200;
        }
        world.set_manifest(&Arc::new(manifest));
        world.run(world.now() + Span::from_secs(120));
        let sides = [
            json!({"role": "load-balancer"}),
            json!({"role": "worker", "pick": "one"}),
        ];
        let fault = json!({"do": "net.partition", "between": sides});
        start_fault(&mut world, &fault);
        world.with_traffic(|traffic, env| traffic.set_polling(env, polls));
        // Requests avoid the fast path until enough time has passed since the last failure.
        world.run(world.now() + TIMEOUT + RECOVERY_PERIOD + Span::from_secs(5));
        world.start_population(few);
        world.run(world.now() + Span::from_secs(30));
        [0, few].map(|population| {
            let latencies = world.traffic().stats(population).latency_us();
            latencies.count_between(DELAYED_US, u64::MAX)
        })
    };
    let ([many, few], [many_staged, few_staged]) = (delayed(false), delayed(true));
    assert!(
        many_staged > 1_000 && many.abs_diff(many_staged) * 20 < many_staged,
        "{many} and {many_staged}"
    );
    assert!(
        few_staged > 30 && few.abs_diff(few_staged) * 3 < few_staged,
        "{few} and {few_staged}"
    );
}
