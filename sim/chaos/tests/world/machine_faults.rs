//! Faults under which machines keep running: slow disks and CPUs, expired certificates, and partitioned pods.

use crate::inputs::{THREE_CLOUDS, load_manifest, prepare, read_scenario};
use crate::passing::count;
use crate::processes::{assert_node_is_lost_and_returns, assert_refused, impact, secs, simulate};
use quorate_manifest::time::{Span, Time};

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
    assert_node_is_lost_and_returns(&run.series.costs[0]);
}

#[test]
fn clients_refuse_an_api_server_with_an_expired_certificate() {
    let fault = r#"{"do":"certificate.expire","process":"kube-apiserver","where":{"name":"cp-b/1"},"at":"10s","for":"30s"}"#;
    let run = simulate(fault, 5, secs(60));
    let felt = impact(&run.series.costs[0], "all");
    // Load balancers do not verify the certificate, so a third of the 600 requests reach that API server.
    assert!((120..280).contains(&felt.failed), "{}", felt.failed);
    assert!(count(&run, "(certificate)") > 0, "{:?}", run.notes);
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
    let run = prepare(read_scenario(text), load_manifest(THREE_CLOUDS)).run(2);
    assert!(run.verdict.is_acceptable(), "{:?}", run.expectations);
    let shop = impact(&run.series.costs[0], "shop");
    // Of the 1,800 requests, only those succeed that go to a pod on the node that received them.
    assert!(shop.failed > 700, "{}", shop.failed);
    let after = shop.recovery_after_end.expect("it ended");
    assert!(after < secs(20), "{after}");
    assert_eq!(count(&run, "NotReady"), 0);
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
        assert_refused(fault, code, says);
    }
}
