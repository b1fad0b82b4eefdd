//! The order in which pods are scheduled, as recorded from a real control plane.

use super::cloud::in_cloud;
use super::*;

fn stateful(mut pod: Value, ordinal: u32) -> Value {
    pod["metadata"]["name"] = format!("member-{ordinal}").into();
    pod["metadata"]["labels"]["member"] = ordinal.to_string().into();
    pod["metadata"]["ownerReferences"][0]["kind"] = "StatefulSet".into();
    pod
}

/// A StatefulSet that needs three pods. Its fourth pod is pending, because zone b is too full for its topology spread.
fn with_pending_pod(more: &[Value]) -> Assessment {
    let mut spec = cpu(2, 0);
    spec["topologySpreadConstraints"] = json!([{"maxSkew": 1, "topologyKey": label::ZONE,
        "whenUnsatisfiable": "DoNotSchedule", "labelSelector": {"matchLabels": {"app": "db"}}}]);
    let mut pods = [(0, "a1"), (1, "b1"), (2, "a1"), (3, "")].map(|(ordinal, node)| {
        let mut pod = stateful(pod("db", node, spec.clone()), ordinal);
        pod["metadata"]["annotations"] = json!({"quorate.dev/needs": "3"});
        pod
    });
    pods[3]["spec"] = spec;
    pods[3]["status"] = json!({"phase": "Pending"});
    assessed(&in_cloud(&[], &[&pods, more].concat()))
}

#[test]
fn unblocked_pod_takes_capacity_and_serves_in_place_of_a_lost_one() {
    let found = with_pending_pod(&[pod("web", "b1", cpu(1, 0))]);
    let loss = expect(
        &found,
        "zone-b",
        DoesNotSurvive,
        "web/web loses its only pod: no node",
    );
    let db = loss.hits.iter().find(|it| it.subject.ends_with("db/db"));
    assert_eq!(db.unwrap().back_after_seconds, Some(100));
}

#[test]
fn unblocked_pod_does_not_serve_the_service_of_another_pod() {
    let service = object("v1/Service", "db", json!({"selector": {"member": "1"}}));
    let found = with_pending_pod(&[pod("web", "b1", cpu(1, 0)), service]);
    let mut hits = found.losses.iter().flat_map(|it| &it.hits);
    assert!(hits.all(|it| it.back_after_seconds != Some(100)));
}

#[test]
fn unblocked_pod_can_be_preempted() {
    let found = with_pending_pod(&[pod("web", "b1", cpu(1, 9)), pod("api", "a2", cpu(2, 9))]);
    expect(&found, "zone-b", DoesNotSurvive, "db/db keeps");
}

#[test]
fn later_pod_of_an_ordered_set_gets_the_remaining_capacity() {
    let member = |ordinal| {
        let mut pod = stateful(pod("db", "a1", cpu(2, 0)), ordinal);
        pod["metadata"]["annotations"] = json!({"quorate.dev/needs": "1"});
        pod
    };
    let all = in_cloud(&[], &[member(0), member(1), pod("web", "a2", cpu(2, 0))]);
    expect(&assessed(&all), "zone-a", Survives, "after 2m30s");
}

#[test]
fn pod_does_not_wait_for_the_webhook_that_it_preempts() {
    let pods = [pod("gate", "b1", cpu(2, 0)), pod("web", "a1", cpu(3, 9))];
    let found = cluster(&[gate_webhook(), pods].concat());
    expect(
        &found,
        "zone-a",
        DoesNotSurvive,
        "web/web loses its only pod and recovers after 7m15s",
    );
}

/// A real scheduler bound such pods up to 6.5 s after their victims were gone.
#[test]
fn preemptor_waits_for_its_victim_and_for_the_longest_backoff() {
    let node_seconds = |victim_cores| {
        let mut victim = cpu(victim_cores, 0);
        victim["terminationGracePeriodSeconds"] = 6.into();
        let found = cluster(&[pod("low", "b1", victim), pod("web", "a1", cpu(3, 9))]);
        let loss = found.losses.iter().find(|it| it.name == "zone-a").unwrap();
        let web = loss.hits.iter().find(|it| it.subject.ends_with("web/web"));
        web.unwrap().phases.unwrap().node_seconds
    };
    assert_eq!(node_seconds(1), 0);
    assert_eq!(node_seconds(2), 6 + 10);
}
