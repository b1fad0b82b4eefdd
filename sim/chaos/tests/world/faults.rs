//! Simulated faults have realistic effects: a frozen leader stops leading, reads need a quorum, DNS records fail with
//! their provider, and an orchestrator may observe at any instant. A fault without a possible target is rejected.

use crate::inputs::{THREE_CLOUDS, load_manifest, prepare};
use crate::processes::{assert_refused, cluster, impact, scenario, secs, simulate};
use crate::worlds::{KEEP, converge_within, new_world};
use quorate_chaos::run::validate;
use quorate_chaos::scenario::ClientRequest;
use quorate_manifest::time::Span;
use quorate_manifest::units::Duration;
use quorate_model::random::Seed;
use quorate_world::fault::Fault;
use quorate_world::world::SimWorld;
use std::collections::BTreeMap;
use std::sync::Arc;

#[test]
fn frozen_leader_leaves_no_leader_from_the_freeze_to_the_election() {
    for fault in [
        r#"{"do":"process.pause","process":"etcd","where":{"pick":"leader"},"at":"10s","for":"20s"}"#,
        r#"{"do":"node.pause","where":{"pick":"leader"},"at":"10s","for":"20s"}"#,
    ] {
        let series = simulate(fault, 3, secs(60)).series;
        let mut changes = series.leader.iter();
        let lost = changes.find(|(_, leader)| leader.is_none());
        let (frozen, _) = lost.expect("it does not lead while it is frozen");
        assert_eq!(*frozen, series.faults[0].from, "{fault}");
        let (elected, _) = changes.next().expect("the others elect one");
        let gap = elected.since(*frozen);
        // The first of two election timeouts of 800 to 1,520 ms.
        assert!(
            (Span::from_ms(700)..secs(4)).contains(&gap),
            "{fault}: {gap}"
        );
    }
}

#[test]
fn reads_and_writes_of_the_api_fail_without_a_quorum_of_etcd() {
    let fault =
        r#"{"do":"process.pause","process":"etcd","where":{"pick":"all"},"at":"10s","for":"30s"}"#;
    for asks in [ClientRequest::Read, ClientRequest::Write] {
        let mut scenario = scenario(fault);
        scenario.phases[0].duration = Duration(secs(60));
        scenario.clients[0].asks = asks;
        let run = prepare(scenario, cluster()).run(4);
        let failed = impact(&run.series.costs[0], "all").failed;
        // Out of 20 requests per second for 30 s.
        assert!(failed > 500, "{asks:?}: {failed}");
    }
}

#[test]
fn dns_records_fail_with_the_provider_that_serves_them() {
    let failed = |fault: &str| {
        let run = simulate(fault, 5, secs(60));
        let [cost] = &run.series.costs[..] else {
            panic!("{:?}", run.series.costs);
        };
        assert_eq!(impact(cost, "a").failed, 0, "by address");
        impact(cost, "all").failed
    };
    for verb in ["provider.outage", "dns.outage"] {
        let outage = |planes: &str| {
            failed(&format!(
                r#"{{"do":"{verb}","where":{{"provider":"names"}},"planes":[{planes}],"at":"10s","for":"30s"}}"#
            ))
        };
        assert!(outage("") > 400, "{verb}");
        assert!(outage(r#""data""#) > 400, "{verb}");
        assert_eq!(outage(r#""control""#), 0, "{verb}: names still resolve");
    }
}

#[test]
fn name_servers_stay_frozen_when_another_outage_of_their_provider_ends() {
    let run = simulate(
        r#"{"do":"process.pause","process":"name-server","where":{"provider":"names"},"at":"10s","for":"30s"},
           {"do":"dns.outage","where":{"provider":"names"},"planes":["control"],"at":"15s","for":"5s"}"#,
        5,
        secs(60),
    );
    let all = run.clients.iter().find(|it| it.population == "all");
    let failed = all.expect("they sent requests").failed;
    // 20 requests per second fail for 30 s, not just for 5 s.
    assert!(failed > 400, "{failed}");
}

#[test]
fn fault_without_a_possible_target_is_refused() {
    let workers = r#"{"role":"worker"}"#;
    let between = |verb: &str, second: &str| {
        format!(r#"{{"do":"{verb}","add":"5ms","between":[{workers},{second}]}}"#)
    };
    let refused = [
        (
            between("net.partition", workers),
            "phases[0].faults[0].between",
            "on the first side, too",
        ),
        (
            between("net.delay", r#"{"provider":"names"}"#),
            "phases[0].faults[0].between[1]",
            "no machine",
        ),
        (
            r#"{"do":"node.kill","where":{"name":"w-a/2"}}"#.to_owned(),
            "phases[0].faults[0].where",
            "no machine",
        ),
        (
            r#"{"do":"dns.outage","where":{"provider":"a"}}"#.to_owned(),
            "phases[0].faults[0].where",
            "none of the cluster's DNS records",
        ),
        (
            r#"{"do":"provider.outage","where":{"provider":"a","region":"elsewhere"}}"#.to_owned(),
            "phases[0].faults[0].where",
            "no part of the cluster",
        ),
    ];
    for (fault, path, says) in refused {
        assert_eq!(assert_refused(&fault, "no-target", says), path);
    }
    let some_workers = r#"{"role":"worker","pick":"one"}"#;
    let accepted = [
        format!(r#"{{"do":"net.partition","between":[{some_workers},{workers}]}}"#),
        format!(r#"{{"do":"net.partition","between":[{some_workers},{some_workers}]}}"#),
        r#"{"do":"provider.outage","where":{"provider":"names"}}"#.to_owned(),
    ];
    for fault in accepted {
        assert_eq!(validate(&scenario(&fault), &cluster()), [], "{fault}");
    }
    // Whichever worker is picked first, the other one is left for the second side.
    let both = format!(
        r#"{{"do":"net.partition","between":[{some_workers},{some_workers}],"at":"10s","for":"5s"}}"#
    );
    for seed in 1..=3 {
        let run = simulate(&both, seed, secs(30));
        assert_eq!(run.series.faults.len(), 1, "seed {seed}");
    }
}

/// Returns a built cluster with all control plane nodes at `aws`, which lists a destroyed machine as stopped for a
/// while.
fn built_at_aws(seed: u64) -> SimWorld {
    let mut manifest = load_manifest(THREE_CLOUDS);
    let pools = &mut manifest.spec.node_pools;
    pools.retain(|pool| !["control-htz", "control-gcp"].contains(&pool.name.as_str()));
    let aws = pools.iter_mut().find(|pool| pool.name == "control-aws");
    aws.expect("it is left").count = Some(3);
    let mut world = new_world(Arc::new(manifest), seed, KEEP);
    world.start_orchestrator();
    converge_within(&mut world, secs(4 * 3_600));
    world
}

#[test]
fn orchestrator_that_observes_before_the_election_replaces_the_leader_after_it() {
    for seed in 1..=3 {
        let mut world = built_at_aws(seed);
        world.run(world.now() + secs(60));
        world.stop_orchestrator();
        let fault = r#"{"do":"node.destroy","where":{"role":"control-plane","pick":"leader"}}"#;
        let fault: Fault = serde_json::from_str(fault).expect("a fault");
        let hit = world.start_fault(&fault, &mut Seed(seed).stream("leader", "fault-target"));
        assert!(hit.is_ok(), "one leads");
        world.start_orchestrator();
        world.run(world.now() + secs(1_800));
        assert_eq!(world.monitor().violations(), [], "seed {seed}");
        let voters = world.voters_by_provider();
        assert_eq!(voters, BTreeMap::from([("aws".to_owned(), 3)]), "{seed}");
        assert!(world.converged_at().is_some(), "seed {seed}");
    }
}
