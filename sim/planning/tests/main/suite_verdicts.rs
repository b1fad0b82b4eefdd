//! Designs that look healthy to their clients or in a short run but do not survive, and one design that does.

use crate::common::{THREE_CLOUDS, assert_contains, design_of, loss_row, parse_manifest};
use crate::suite_runs::{assert_cause, failures, run_failure, shop, single, web};
use quorate_chaos::outcome::Verdict;
use quorate_manifest::manifest::Manifest;
use quorate_model::domains::DomainKind;
use quorate_planning::failures::LossRow;
use quorate_planning::failures::impact::ImpactLevel;
use quorate_planning::recovery::RestoreSource;
use serde_json::{Value, json};

fn list(value: &mut Value) -> &mut Vec<Value> {
    value.as_array_mut().expect("a list")
}

fn provider_row(manifest: &Manifest, provider: &str) -> LossRow {
    loss_row(&design_of(manifest.clone()), DomainKind::Provider, provider)
}

#[test]
fn workload_without_users_needs_its_pods() {
    let manifest = shop(|spec| list(&mut spec["workloads"]).push(single("queue")));
    let run = run_failure(&manifest, "provider-aws");
    let cause = "queue is down: its only pod was on w-a/1";
    assert_cause(&run, cause, "workloads[1].replicas");
    assert!(run_failure(&manifest, "provider-gcp").passes());
}

#[test]
fn workload_needs_as_many_pods_as_its_budget_says() {
    let manifest = shop(|spec| {
        spec["workloads"][0]["requests"]["cpu"] = json!("600m");
        spec["workloads"][0]["minAvailable"] = json!(4);
        spec["resilience"]["rto"] = json!("7m");
    });
    let run = run_failure(&manifest, "provider-aws");
    let cause = "web is down: it needs 4 of its 4 pods";
    assert_cause(&run, cause, "workloads[0].requests");
}

#[test]
fn pod_with_unreplicated_data_cannot_replace_another() {
    let needed = |data: Value| {
        let manifest = shop(|spec| spec["workloads"][0]["data"] = data);
        manifest.spec.workloads[0].needed_pods(&manifest.spec.workloads)
    };
    assert_eq!(needed(json!({"size": "1Gi"})), 4);
    assert_eq!(
        needed(json!({"size": "1Gi", "replication": {"lag": "0s", "failover": "9s"}})),
        1
    );
}

#[test]
fn ingress_without_a_workload_needs_a_backend() {
    let manifest = shop(|spec| {
        spec["workloads"] = json!([]);
        spec["loadBalancers"][0]["roles"][0]["targetPools"] = json!(["w-a"]);
    });
    let run = run_failure(&manifest, "provider-aws");
    let place = "loadBalancers[0].roles[0].targetPools";
    assert_cause(&run, "web/https has no backend left: w-a/1 is lost", place);
}

#[test]
fn every_workload_behind_a_listener_has_users() {
    let manifest = shop(|spec| {
        let mut checkout = single("checkout");
        checkout["traffic"] = web("", 1)["traffic"].clone();
        list(&mut spec["workloads"]).insert(0, checkout);
    });
    let run = run_failure(&manifest, "provider-aws");
    let recovery = |of: &str| {
        run.recoveries
            .iter()
            .find(|it| it.population == of)
            .expect(of)
            .recovery
    };
    assert!(recovery("checkout users").as_secs() > 170 && recovery("web users").as_secs() < 100);
}

#[test]
fn etcd_needs_a_leader_also_if_no_client_uses_the_api() {
    let manifest = shop(|spec| drop(list(&mut spec["nodePools"]).drain(1..3)));
    let run = run_failure(&manifest, "node-cp-h");
    let cause = "etcd has no quorum: cp-h/1 is lost";
    assert_cause(&run, cause, "nodePools[0].count");
}

#[test]
fn dns_outage_is_simulated_until_caches_have_expired() {
    for ttl in ["10m", "24h"] {
        let run = run_failure(&shop(|spec| spec["dns"][0]["ttl"] = json!(ttl)), "names-cf");
        let cause = "www.example.com does not resolve without cf";
        assert_cause(&run, cause, "dns[0].provider");
        assert_eq!(run.verdict, Verdict::Pass, "no objective is about it");
        let failed = run.clients[0].failed;
        assert!(failed > 20, "{ttl}: {failed}");
    }
}

#[test]
fn lost_provider_takes_down_its_dns_records() {
    let manifest = shop(|spec| spec["dns"][0]["provider"] = json!("htz"));
    let run = run_failure(&manifest, "provider-htz");
    let cause = "www.example.com does not resolve without htz";
    assert_cause(&run, cause, "dns[0].provider");
    assert_eq!(
        provider_row(&manifest, "htz").impact.level(),
        ImpactLevel::Down
    );
}

#[test]
fn machine_is_replaced_as_late_as_by_quorate_run() {
    let with_rto = |rto: &str| {
        let manifest = shop(|spec| {
            list(&mut spec["nodePools"]).remove(4);
            spec["resilience"] = json!({"rto": rto});
        });
        run_failure(&manifest, "node-w-a")
    };
    assert!(!with_rto("10m").passes());
    let long_rto = with_rto("20m");
    assert!(long_rto.passes() && long_rto.diagnosis.needs_orchestrator);
}

#[test]
fn nodes_with_both_roles_keep_their_controllers() {
    let manifest = shop(|spec| {
        let pools = list(&mut spec["nodePools"]);
        pools.drain(3..5);
        for pool in &mut pools[..3] {
            pool["roles"] = json!(["control-plane", "worker"]);
        }
    });
    for failure in ["provider-htz", "provider-aws", "provider-gcp"] {
        assert!(run_failure(&manifest, failure).passes(), "{failure}");
    }
}

#[test]
fn workers_behind_two_nats_need_their_relay_node() {
    let manifest = shop(|spec| {
        list(&mut spec["nodePools"]).drain(3..5);
        for (name, address) in [("home", "192.0.2.2"), ("office", "198.51.100.2")] {
            list(&mut spec["providers"]).push(json!({"name": name, "type": "static"}));
            list(&mut spec["nodePools"]).push(json!({"name": name, "provider": name,
                "hosts": [{"address": address, "behindNat": true}], "roles": ["worker"]}));
        }
    });
    let design = design_of(manifest.clone());
    let relay_node = &design.nodes()[design.relay_nodes[0].relay_node];
    let run = run_failure(&manifest, &format!("provider-{}", relay_node.provider));
    let cause = run.diagnosis.cause.expect("it does not hold");
    let relay_pool = design.topology.pool_name(relay_node);
    assert_contains(
        &cause.text,
        &format!("without their relay node {relay_pool}/1"),
    );
    let relay_count = format!("spec.nodePools[{}].count", relay_node.pool);
    assert_eq!(cause.path, Some(relay_count));
    for provider in ["htz", "aws", "gcp"] {
        let is_down = provider_row(&manifest, provider).impact.level() == ImpactLevel::Down;
        assert_eq!(is_down, provider == relay_node.provider, "{provider}");
    }
}

#[test]
fn orchestrator_and_its_health_checks_are_lost_with_its_location() {
    let drops_address = |places: Value| {
        let manifest = shop(|spec| spec["orchestrator"] = json!({"at": places}));
        let run = run_failure(&manifest, "provider-htz");
        assert!(run.verdict.is_acceptable(), "{:#?}", run.expectations);
        let is_dropped = run
            .notes
            .iter()
            .any(|it| it.text.starts_with("DNS removes lb-h/1"));
        assert_eq!(
            provider_row(&manifest, "htz").recovery.names.is_some(),
            is_dropped
        );
        is_dropped
    };
    assert!(!drops_address(json!([{"provider": "htz"}])));
    assert!(drops_address(
        json!([{"provider": "htz"}, {"provider": "gcp"}])
    ));
}

#[test]
fn snapshots_are_lost_with_the_orchestrator_and_the_bucket() {
    let source = |bucket: &str| {
        let manifest = shop(|spec| {
            list(&mut spec["nodePools"]).drain(1..3);
            spec["orchestrator"] = json!({"at": [{"provider": "htz"}]});
            spec["kubernetes"]["etcd"]["backup"] =
                json!({"to": "s3://b/shop", "recipients": [], "provider": bucket});
        });
        provider_row(&manifest, "htz")
            .recovery
            .etcd_data
            .map(|it| it.from)
    };
    assert_eq!(source("aws"), Some(RestoreSource::Snapshot));
    assert_eq!(source("htz"), Some(RestoreSource::Nothing));
}

#[test]
fn a_partition_that_retries_hide_from_clients_is_survived_only_with_relays() {
    for (more, survives) in [("", false), ("  failover: {}\n", true)] {
        let manifest = parse_manifest(&format!("{THREE_CLOUDS}{more}"));
        let cut = run_failure(&manifest, "partition-aws-and-htz");
        assert_eq!(cut.missed().is_none(), survives, "{more}");
    }
}

#[test]
fn partitions_and_lost_spot_workers_are_shown_and_fail_no_run() {
    let manifest = shop(|spec| spec["nodePools"][3]["spot"] = json!(true));
    let cut = run_failure(&manifest, "partition-aws-and-gcp");
    assert_cause(&cut, "w-", "providers");
    assert_eq!(cut.verdict, Verdict::Pass);
    assert_eq!(
        run_failure(&manifest, "spot-workers").verdict,
        Verdict::Pass
    );
    let all = failures(&manifest);
    let shown = all.iter().filter(|it| !it.demand.must_survive);
    assert_eq!(
        shown.count(),
        11,
        "three partitions, six partial failures, the names, the spot workers"
    );
}
