//! Processes of a simulated cluster are killed or frozen: tests of their restarts, of the effect on clients, and of
//! process faults that a scenario must not contain.

use crate::inputs::{edited_manifest, load_manifest, prepare, read_scenario};
use crate::started;
use quorate_chaos::outcome::{ClientImpact, FaultCost, RunOutcome};
use quorate_chaos::run::validate;
use quorate_chaos::scenario::Scenario;
use quorate_manifest::manifest::Manifest;
use quorate_manifest::time::Span;
use quorate_manifest::units::Duration;

const CLUSTER: &str = include_str!("../../../../scenarios/manifests/three-switches.yaml");

pub(crate) fn cluster() -> Manifest {
    load_manifest(CLUSTER)
}

/// A scenario with one phase of four minutes and these faults.
pub(crate) fn scenario(faults: &str) -> Scenario {
    let text = format!(
        "{{\"apiVersion\":\"quorate.dev/v1\",\"kind\":\"Scenario\",\"name\":\"s\",\"manifest\":\"m\",\
         \"orchestrator\":{{\"heals\":false}},\"clients\":[\
         {{\"name\":\"all\",\"through\":\"edge/api\",\"rate\":\"20/s\",\"asks\":\"write\",\
           \"connectTimeout\":\"500ms\",\"timeout\":\"1500ms\",\"rtt\":\"1ms\",\"caches\":false}}],\
         \"phases\":[{{\"name\":\"p\",\"for\":\"4m\",\"faults\":[{faults}]}}],\
         \"expect\":[{{\"measure\":\"lost-writes\",\"atMost\":0}}]}}"
    );
    read_scenario(&text)
}

/// Runs the scenario with a phase of this length, and with an additional client group for each load balancer.
pub(crate) fn simulate(faults: &str, seed: u64, phase: Span) -> RunOutcome {
    simulate_on(cluster(), faults, seed, phase)
}

fn simulate_on(cluster: Manifest, faults: &str, seed: u64, phase: Span) -> RunOutcome {
    let mut scenario = scenario(faults);
    scenario.phases[0].duration = Duration(phase);
    for letter in ["a", "b", "c"] {
        let mut alone = scenario.clients[0].clone();
        alone.name = letter.to_owned();
        alone.through = format!("edge/api@lb-{letter}/1");
        scenario.clients.push(alone);
    }
    let run = started::run(&prepare(scenario, cluster), seed);
    assert!(run.verdict.is_acceptable(), "{:?}", run.expectations);
    run
}

pub(crate) fn impact<'a>(cost: &'a FaultCost, of: &str) -> &'a ClientImpact {
    let found = cost.clients.iter().find(|impact| impact.population == of);
    found.unwrap_or_else(|| panic!("{of} is one of {:?}", cost.clients))
}

/// Asserts that a scenario with this fault has exactly one finding, with this code and text. Returns its path.
pub(crate) fn assert_refused(fault: &str, code: &str, says: &str) -> String {
    let found = validate(&scenario(fault), &cluster());
    let [one] = &found[..] else {
        panic!("{fault}: {found:#?}");
    };
    assert_eq!(one.code, code, "{fault}");
    assert!(one.message.contains(says), "{fault}: {}", one.message);
    one.path.as_str().to_owned()
}

/// Asserts that one node is NotReady from the expiry of its Lease until the fault ends, and that no request fails.
pub(crate) fn assert_node_is_lost_and_returns(cost: &FaultCost) {
    let [lost] = cost.not_ready[..] else {
        panic!("its lease runs out: {cost:?}");
    };
    assert!((secs(30)..secs(70)).contains(&lost), "{lost}");
    let [back] = cost.ready[..] else {
        panic!("it is renewed: {cost:?}");
    };
    assert!(back < secs(15), "{back}");
    assert_eq!(impact(cost, "all").failed, 0);
}

pub(crate) fn secs(n: u64) -> Span {
    Span::from_secs(n)
}

#[test]
fn killed_etcd_member_restarts_with_growing_back_off() {
    let run = simulate(
        r#"{"do":"process.kill","process":"etcd","where":{"name":"cp-a/1"},"at":"10s","every":"75s"}"#,
        1,
        secs(240),
    );
    let notes = run.notes.iter();
    let label = "cp-a/1: etcd killed";
    let killed: Vec<_> = notes.filter(|note| note.text == label).collect();
    assert_eq!(killed.len(), 4, "every 75 s in four minutes");
    // Measures how long the member is unhealthy after it is killed.
    let back = |after: quorate_manifest::time::Time| {
        let quorum = run.series.quorum.iter();
        let mut later = quorum.filter(|(at, ..)| *at >= after);
        let missed = later.find(|(_, voters, healthy)| voters != healthy);
        if missed.is_none_or(|(at, ..)| at.since(after) >= secs(75)) {
            return Some(Span::ZERO);
        }
        let whole = later.find(|(_, voters, healthy)| voters == healthy);
        whole.map(|(at, ..)| at.since(after))
    };
    let waits: Vec<Span> = killed.iter().filter_map(|note| back(note.at)).collect();
    assert!(waits[0] < secs(6), "at once: {waits:?}");
    assert!((secs(10)..secs(32)).contains(&waits[1]), "10 s: {waits:?}");
    assert!((secs(20)..secs(42)).contains(&waits[2]), "20 s: {waits:?}");
}

#[test]
fn killed_leader_causes_one_election() {
    let kill = r#"{"do":"process.kill","process":"etcd","where":{"pick":"leader"},"at":"10s"}"#;
    let run = simulate(kill, 2, secs(60));
    let [cost] = &run.series.costs[..] else {
        panic!("{:?}", run.series.costs);
    };
    let election = cost.election.expect("the leader was hit");
    assert!(
        (Span::from_ms(700)..secs(4)).contains(&election),
        "{election}"
    );
    assert!(impact(cost, "all").failed > 0);
}

#[test]
fn paused_leader_is_replaced_and_returns_as_follower() {
    let pause = r#"{"do":"process.pause","process":"etcd","where":{"pick":"leader"},"at":"10s","for":"20s"}"#;
    let run = simulate(pause, 3, secs(60));
    let cost = &run.series.costs[0];
    assert!(cost.election.expect("another one leads") < secs(4));
    assert!(cost.members_healthy.expect("all are well again") < secs(10));
}

#[test]
fn api_server_of_a_leader_without_responses_gets_no_new_requests() {
    let fault = r#"{"do":"net.partition","between":[{"role":"control-plane","pick":"leader"},{"role":"control-plane"}],"symmetric":false,"at":"10s","for":"20s"}"#;
    let run = simulate(fault, 3, secs(60));
    let cost = impact(&run.series.costs[0], "all");
    // The API server fails every health check from the start: up to 0.5 s until the first check, two checks of 0.5 s
    // with 0.2 s between them, and the timeout of the last client. Its etcd member remains leader for longer.
    let most = Span::from_ms(3_300);
    assert!(cost.failed > 0 && cost.recovery < most, "{}", cost.recovery);
}

#[test]
fn paused_api_server_costs_more_than_a_killed_one() {
    let fault = |what: &str, lasts: &str| {
        format!(
            r#"{{"do":"process.{what}","process":"kube-apiserver","where":{{"name":"cp-b/1"}},"at":"10s"{lasts}}}"#
        )
    };
    let killed = simulate(&fault("kill", ""), 4, secs(60));
    let clean = impact(&killed.series.costs[0], "all").recovery;
    assert!(
        clean < Span::from_ms(800),
        "its port refuses, the next one is asked: {clean}"
    );
    let hung = simulate(&fault("pause", r#","for":"20s""#), 4, secs(60));
    let cost = impact(&hung.series.costs[0], "all");
    assert!(
        cost.failed > 0,
        "connections that it took are never answered"
    );
    // Two checks of half a second each, and the timeout of the last client.
    assert!(cost.recovery < secs(4), "{}", cost.recovery);
}

#[test]
fn killed_load_balancer_restarts_before_dns_changes() {
    let run = simulate(
        r#"{"do":"process.kill","process":"haproxy","where":{"name":"lb-a/1"},"at":"10s"}"#,
        5,
        secs(60),
    );
    let cost = &run.series.costs[0];
    let recovery = impact(cost, "a").recovery;
    assert!(recovery < Span::from_ms(700), "{:?}", cost.clients);
    assert_eq!(impact(cost, "b").failed, 0);
}

#[test]
fn paused_load_balancer_accepts_connections_without_responding() {
    let run = simulate(
        r#"{"do":"process.pause","process":"haproxy","where":{"name":"lb-a/1"},"at":"10s","for":"20s"}"#,
        6,
        secs(60),
    );
    let cost = &run.series.costs[0];
    let recovery = impact(cost, "a").recovery;
    assert!((secs(19)..secs(23)).contains(&recovery), "{recovery}");
    assert_eq!(impact(cost, "b").failed, 0);
    let all = impact(cost, "all");
    assert!(all.failed > 0, "a taken connection is not tried elsewhere");
    assert!(
        all.recovery < secs(8),
        "names lead elsewhere: {}",
        all.recovery
    );
}

#[test]
fn paused_kubelet_loses_the_node_and_a_killed_one_does_not() {
    let fault = |what: &str, lasts: &str| {
        format!(
            r#"{{"do":"process.{what}","process":"kubelet","where":{{"name":"w-a/1"}},"at":"10s"{lasts}}}"#
        )
    };
    let killed = simulate(&fault("kill", ""), 7, secs(120));
    assert_eq!(killed.series.costs[0].not_ready, []);
    let hung = simulate(&fault("pause", r#","for":"90s""#), 7, secs(120));
    assert_node_is_lost_and_returns(&hung.series.costs[0]);
}

#[test]
fn lost_nodes_are_counted_for_the_fault_that_caused_them() {
    let run = simulate(
        r#"{"do":"process.pause","process":"kubelet","where":{"name":"w-a/1"},"at":"10s","for":"90s"},
           {"do":"process.kill","process":"haproxy","where":{"name":"lb-a/1"},"at":"30s","every":"15s"}"#,
        7,
        secs(130),
    );
    let (hung, others) = run.series.costs.split_first().expect("there are faults");
    assert_eq!((hung.not_ready.len(), hung.ready.len()), (1, 1), "{hung:?}");
    assert!(others.len() > 5);
    for other in others {
        assert_eq!((&other.not_ready[..], &other.ready[..]), (&[][..], &[][..]));
    }
}

#[test]
fn killed_name_servers_restart_and_paused_ones_do_not_respond() {
    let fault = |what: &str, lasts: &str| {
        format!(
            r#"{{"do":"process.{what}","process":"name-server","where":{{"provider":"names"}},"at":"10s"{lasts}}}"#
        )
    };
    let killed = simulate(&fault("kill", ""), 8, secs(60));
    assert!(impact(&killed.series.costs[0], "all").recovery < secs(3));
    let hung = simulate(&fault("pause", r#","for":"10s""#), 8, secs(60));
    let clean = impact(&hung.series.costs[0], "all").recovery;
    assert!(clean >= secs(9) && clean < secs(13), "{clean}");
    assert_eq!(impact(&hung.series.costs[0], "a").failed, 0, "by address");
}

#[test]
fn paused_name_servers_run_again_when_the_last_pause_ends() {
    let pause = |at: &str, lasts: &str| {
        format!(
            r#"{{"do":"process.pause","process":"name-server","where":{{"provider":"names"}},"at":"{at}","for":"{lasts}"}}"#
        )
    };
    let faults = [pause("10s", "10s"), pause("15s", "25s")].join(",");
    let run = simulate(&faults, 8, secs(60));
    let second = impact(&run.series.costs[1], "all").recovery;
    assert!(second >= secs(24) && second < secs(28), "{second}");
}

#[test]
fn second_name_server_responds_when_the_first_is_down() {
    let mut manifest = cluster();
    let mut providers = manifest.spec.providers.iter_mut();
    let names = providers.find(|provider| provider.name == "names").unwrap();
    let both = r#"[{"name":"ns1.example.net","endpoint":"/a"},{"name":"ns2.example.net","endpoint":"/b"}]"#;
    names.endpoint = None;
    names.name_servers = serde_json::from_str(both).unwrap();
    for what in [r#"process.pause","process":"name-server"#, "dns.outage"] {
        let impact_of = |pick: &str| {
            let fault = format!(
                r#"{{"do":"{what}","where":{{"provider":"names","pick":"{pick}"}},"at":"10s","for":"60s"}}"#
            );
            let mut scenario = scenario(&fault);
            scenario.clients[0].caches = true;
            scenario.clients[0].timeout = "5s".parse().unwrap();
            scenario.phases[0].duration = Duration(secs(90));
            let run = started::run(&prepare(scenario, manifest.clone()), 8);
            impact(&run.series.costs[0], "all").clone()
        };
        // The resolver waits for the unreachable name server once, for 2 s.
        assert_eq!(impact_of("one").failed, 0, "{what}");
        assert!(impact_of("all").failed > 100, "{what}");
    }
}

#[test]
fn impossible_process_fault_is_reported() {
    let cases = [
        (
            r#"{"do":"process.kill","where":{"name":"cp-a/1"}}"#,
            "fault-incomplete",
            "process",
        ),
        (
            r#"{"do":"process.kill","process":"etcd"}"#,
            "fault-incomplete",
            "where",
        ),
        (
            r#"{"do":"process.kill","process":"etcd","where":{"name":"cp-a/1"},"for":"5s"}"#,
            "fault-without-end",
            "restarted by its supervisor",
        ),
        (
            r#"{"do":"process.kill","process":"haproxy","where":{"role":"control-plane"}}"#,
            "no-such-process",
            "haproxy",
        ),
        (
            r#"{"do":"process.pause","process":"name-server","where":{"provider":"a"}}"#,
            "no-such-process",
            "of type `builtin`",
        ),
    ];
    for (fault, code, says) in cases {
        assert_refused(fault, code, says);
    }
    let mut measured = scenario("");
    measured.round_trips = serde_json::from_str(r#"[{"between":["a","x"],"rtt":"1ms"}]"#).unwrap();
    assert_eq!(validate(&measured, &cluster())[0].code, "unknown-name");
}

#[test]
fn leader_without_responses_is_replaced_before_it_steps_down() {
    let fault = r#"{"do":"net.partition","between":[{"role":"control-plane","pick":"leader"},
        {"role":"control-plane"}],"symmetric":false,"at":"10s","for":"20s"}"#;
    // etcd's default timing, which the real machines in the measurement below used.
    let timing = ("80ms, election: 800ms", "100ms, election: 1s");
    let cluster = edited_manifest(CLUSTER, &[timing]);
    let run = |seed| simulate_on(cluster.clone(), fault, seed, secs(40));
    let mut waits: Vec<Span> = (1..=7)
        .filter_map(|seed| run(seed).series.costs[0].election)
        .collect();
    waits.sort_unstable();
    assert!(waits.len() >= 6, "{waits:?}");
    // 0.2 s until the leader's connections stall, plus an election. By itself it steps down after 1 to 2 s. Measured on
    // real machines: 1.35, 1.80, 1.88 s.
    let median = waits[waits.len() / 2];
    assert!(
        (Span::from_ms(1_100)..Span::from_ms(2_200)).contains(&median),
        "{waits:?}"
    );
}
