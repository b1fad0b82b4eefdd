//! Faults under which machines keep running: slow disks and CPUs, expired certificates, and partitioned pods.

use crate::processes::{cluster, impact, scenario, secs, simulate};
use quorate_chaos::run::{PreparedScenario, validate};
use quorate_chaos::scenario::Scenario;
use quorate_manifest::document;
use quorate_manifest::manifest;
use quorate_manifest::time::{Span, Time};
use std::collections::BTreeMap;

const THREE_CLOUDS: &str = include_str!("../../../../scenarios/manifests/three-clouds.yaml");

#[test]
fn leader_with_a_slow_disk_leads_until_it_cannot_send_heartbeats() {
    let slow = |factor: u32| {
        let fault = format!(
            r#"{{"do":"disk.slow","where":{{"pick":"leader"}},"factor":{factor},"at":"10s","for":"60s"}}"#
        );
        simulate(&fault, 3, secs(90)).series.costs.remove(0)
    };
    let mild = slow(10);
    assert_eq!(mild.election, None, "{mild:?}");
    assert!(impact(&mild, "all").failed < 10, "{mild:?}");
    // Each write takes seconds.
    let severe = slow(5_000);
    let election = severe.election.expect("the others elect one");
    assert!(
        (Span::from_ms(700)..secs(6)).contains(&election),
        "{election}"
    );
    assert!(impact(&severe, "all").failed > 5, "{severe:?}");
}

#[test]
fn slow_processors_delay_requests_until_clients_give_up() {
    let failed = |factor: u32| {
        let fault = format!(
            r#"{{"do":"cpu.slow","where":{{"role":"control-plane"}},"factor":{factor},"at":"10s","for":"60s"}}"#
        );
        impact(&simulate(&fault, 4, secs(90)).series.costs[0], "all").failed
    };
    // Out of 20 requests per second, each with a timeout of 1.5 s.
    assert!(failed(3) < 10);
    assert!(failed(5_000) > 500, "an API server needs 10 s for one");
}

#[test]
fn expired_certificate_of_a_kubelet_loses_the_node() {
    let fault = r#"{"do":"certificate.expire","process":"kubelet","where":{"name":"w-a/1"},"at":"10s","for":"90s"}"#;
    let run = simulate(fault, 7, secs(120));
    let cost = &run.series.costs[0];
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

#[test]
fn clients_refuse_an_api_server_with_an_expired_certificate() {
    let fault = r#"{"do":"certificate.expire","process":"kube-apiserver","where":{"name":"cp-b/1"},"at":"10s","for":"30s"}"#;
    let run = simulate(fault, 5, secs(60));
    let felt = impact(&run.series.costs[0], "all");
    // Load balancers do not verify the certificate, so a third of the 600 requests reach that API server.
    assert!((120..280).contains(&felt.failed), "{}", felt.failed);
    let notes = run.notes.iter();
    let mut causes = notes.filter(|note| note.text.contains("(certificate)"));
    assert!(causes.next().is_some(), "{:?}", run.notes);
}

#[test]
fn expired_certificates_of_etcd_hurt_only_after_a_restart() {
    let run = simulate(
        r#"{"do":"certificate.expire","process":"etcd","where":{"role":"control-plane"},"at":"10s","for":"80s"},
           {"do":"process.kill","process":"etcd","where":{"name":"cp-a/1"},"at":"40s"}"#,
        6,
        secs(120),
    );
    let healthy = |at: u64| {
        let changes = run.series.quorum.iter();
        let known = changes.take_while(|(since, ..)| *since <= Time::ZERO + secs(at));
        known.last().map(|(_, voters, healthy)| (*voters, *healthy))
    };
    assert_eq!(healthy(39), Some((3, 3)), "connections last");
    assert_eq!(healthy(85), Some((3, 2)), "it finds no peer");
    assert_eq!(healthy(110), Some((3, 3)), "renewed");
}

#[test]
fn pods_that_are_cut_off_fail_on_ready_nodes() {
    let text = r#"{apiVersion: quorate.dev/v1, kind: Scenario, name: s, manifest: m,
        orchestrator: {heals: false}, clients: [{name: shop, through: web/https, rate: 20/s}],
        phases: [{name: cut, for: 3m, faults: [
            {do: pods.partition, where: {role: worker}, at: 30s, for: 90s}]}],
        expect: [{measure: pods-missing, of: web, atMost: 0s}]}"#;
    let read = document::read::<Scenario>(text.as_bytes(), &[]);
    let scenario = read.unwrap_or_else(|found| panic!("{found:#?}")).value;
    let cluster = manifest::load(THREE_CLOUDS.as_bytes(), None).manifest;
    let manifests = BTreeMap::from([("m".to_owned(), cluster.expect("it is sound"))]);
    let run = PreparedScenario::new(scenario, &manifests).run(2);
    assert!(run.verdict.is_acceptable(), "{:?}", run.expectations);
    let shop = impact(&run.series.costs[0], "shop");
    // Of the 1,800 requests, only those succeed that go to a pod on the node that received them.
    assert!(shop.failed > 700, "{}", shop.failed);
    let after = shop.recovery_after_end.expect("it ended");
    assert!(after < secs(20), "{after}");
    let mut notes = run.notes.iter();
    assert!(!notes.any(|note| note.text.contains("NotReady")));
}

#[test]
fn impossible_fault_of_a_running_machine_is_reported() {
    let cases = [
        (
            r#"{"do":"disk.slow","where":{"pick":"leader"}}"#,
            "fault-incomplete",
            "a `factor`",
        ),
        (
            r#"{"do":"cpu.slow","where":{"pick":"leader"},"factor":1}"#,
            "bad-factor",
            "between 2 and 10000",
        ),
        (
            r#"{"do":"disk.slow","where":{"role":"worker"},"factor":20}"#,
            "no-target",
            "etcd member",
        ),
        (
            r#"{"do":"certificate.expire","process":"haproxy","where":{"name":"lb-a/1"}}"#,
            "no-such-process",
            "no certificate",
        ),
        (
            r#"{"do":"pods.partition","where":{"role":"load-balancer"}}"#,
            "no-target",
            "only nodes run pods",
        ),
        (
            r#"{"do":"provider.api-slow","where":{"provider":"a"}}"#,
            "fault-incomplete",
            "`add`",
        ),
    ];
    for (fault, code, says) in cases {
        let found = validate(&scenario(fault), &cluster());
        let [one] = &found[..] else {
            panic!("{fault}: {found:#?}");
        };
        assert_eq!(one.code, code, "{fault}");
        assert!(one.message.contains(says), "{fault}: {}", one.message);
    }
}
