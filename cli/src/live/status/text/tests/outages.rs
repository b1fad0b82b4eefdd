//! Tests the summary while a provider is isolated, and after it has recovered.

use super::*;
use quorate_cluster::WorkloadReplicas;
use quorate_hosts::{LinkHealth, NetworkReport};
use quorate_operations::health::{ListenerState, ListenerStatus, NetworkView, diagnose};
use std::time::Duration;

fn with_isolated_aws() -> Status {
    let mut status = status_after(|seen, _| {
        for node in &mut seen.cluster.as_mut().unwrap().as_mut().unwrap().nodes {
            node.ready = !node.machine.pool().ends_with("aws");
        }
    });
    let (manifest, nodes) = (
        &status.desired.topology.manifest,
        &status.desired.topology.nodes,
    );
    let mut network = NetworkView::new(
        manifest,
        nodes.iter().map(|it| (it.id.clone(), it.mesh_address)),
    );
    for from in nodes {
        let links = nodes
            .iter()
            .filter(|to| to.id != from.id)
            .map(|to| LinkHealth {
                pings_sent: 1,
                pings_lost: ((from.provider == "aws") != (to.provider == "aws")).into(),
                handshake_age: Some(Duration::from_secs(90)),
                ..LinkHealth::unmeasured(to.id.clone())
            });
        network.reports.insert(
            from.id.clone(),
            Ok(NetworkReport {
                links: links.collect(),
                ..NetworkReport::default()
            }),
        );
    }
    status.mesh = mesh::results(&network, &status.observed);
    status.health.incidents = diagnose(manifest, &network);
    status.health.network = network;
    status
}

#[test]
fn isolated_provider_is_named_once_before_listeners_and_workloads() {
    let mut status = with_isolated_aws();
    status.observed_ms = (14 * 60 + 7) * 60_000;
    status.health.incidents[0].age_s = Some(300);
    let machines = [
        ("shop/lb-aws/1", ListenerState::NoBackend),
        ("shop/lb-gcp/1", ListenerState::Serving),
    ];
    status.health.listeners = vec![ListenerStatus {
        name: "web/https".to_owned(),
        machines: machines.map(|it| (ResourceId::new(it.0), it.1)).into(),
    }];
    let workload = |name: &str, ready| WorkloadReplicas {
        name: name.to_owned(),
        desired: 3,
        ready,
    };
    status.health.workloads = Some(Ok(vec![
        workload("shop/front", 2),
        workload("shop/back", 3),
    ]));
    let text = render(&status, false);
    let expected = [
        "Provider aws has been unreachable since 14:02 UTC. Fast failover is not enabled.",
        "Cluster shop needs attention: 11 nodes, 3 with a problem.",
        "  Listener web/https serves at 1 of 2 load balancers.",
        "  Workloads that lack pods: shop/front (2 of 3 ready).",
        "  Data: 2/3, tolerates 1 (the replicas of default/data-orders-0; the data survives the loss of 1",
        "    machine)",
        "  fix: check the status page of aws; `quorate traffic avoid` moves traffic to the other providers",
        "The plan has no steps.",
    ];
    assert_eq!(Vec::from_iter(text.lines().take(8)), expected, "{text}");
}

#[test]
fn cluster_with_lost_redundancy_is_not_healthy() {
    let text = render_with_nodes(|seen, _| {
        let risks = &mut seen.cluster.as_mut().unwrap().as_mut().unwrap().pod_risks;
        risks
            .lost_redundancy
            .insert("shop/front".to_owned(), ["aws".to_owned()].into());
    });
    assert!(text.starts_with("Cluster shop needs attention"), "{text}");
    assert!(
        text.contains("Lost redundancy: shop/front (no pod at aws)."),
        "{text}"
    );
}
