//! The autoscaler's view of real nodes and pods.

use super::*;
use serde_json::{Value, json};

const SAFE_TO_EVICT: &str = "cluster-autoscaler.kubernetes.io/safe-to-evict";
const SAFE_VOLUMES: &str = "cluster-autoscaler.kubernetes.io/safe-to-evict-local-volumes";

fn pod(name: &str, overrides: &Value) -> Pod {
    let owner = json!({"apiVersion": "apps/v1", "kind": "ReplicaSet", "name": "web-7d9",
                       "uid": "1", "controller": true});
    let mut pod = json!({
        "metadata": {"name": name, "namespace": "shop", "ownerReferences": [owner],
                     "labels": {"pod-template-hash": "7d9"}},
        "spec": {"nodeName": "shop-w-1", "priority": 0,
                 "containers": [{"name": "c", "resources": {"requests": {"cpu": "500m"}}}]},
        "status": {"phase": "Running"}
    });
    for (part, fields) in overrides.as_object().unwrap() {
        for (key, value) in fields.as_object().unwrap() {
            pod[part][key] = value.clone();
        }
    }
    serde_json::from_value(pod).unwrap()
}

fn view(pods: &[Pod], related: &str) -> PodsView {
    let node = |name: &str, annotations: Value| {
        let node = json!({"metadata": {"name": name, "annotations": annotations},
            "status": {"allocatable": {"cpu": "2", "pods": "110"},
                       "conditions": [{"type": "Ready", "status": "True"}]}});
        serde_json::from_value::<Node>(node).unwrap()
    };
    let nodes = [
        node("shop-w-1", json!({})),
        node("somebody", json!({SCALE_DOWN_DISABLED: "true"})),
    ];
    let mut objects = Objects::default();
    objects.read(&mut related.as_bytes()).unwrap();
    pods_view("shop", &nodes, pods, objects).unwrap()
}

/// Asserts why a pod with these fields keeps its node.
fn assert_stays(overrides: &Value, expected: Option<&str>) {
    let view = view(&[pod("a", overrides)], "");
    let reason = view.nodes[0].pods[0].stays.as_deref();
    assert_eq!(reason, expected, "{overrides}");
}

#[test]
fn equal_pods_are_one_group_and_only_unschedulable_ones_are_pending() {
    let refused = json!([{"type": "PodScheduled", "status": "False", "reason": "Unschedulable"}]);
    let unbound = |status: Value| json!({"spec": {"nodeName": null}, "status": status});
    let pods = [
        pod("a", &json!({})),
        pod("b", &json!({})),
        pod("ended", &json!({"status": {"phase": "Succeeded"}})),
        pod("new", &unbound(json!({"phase": "Pending"}))),
        pod(
            "c",
            &unbound(json!({"phase": "Pending", "conditions": refused})),
        ),
        pod(
            "preempts",
            &unbound(json!({"phase": "Pending", "conditions": refused,
                                        "nominatedNodeName": "shop-w-1"})),
        ),
    ];
    // The items of a list from an API server have no kind.
    let daemons = r#"{"apiVersion": "apps/v1", "kind": "DaemonSetList", "items": [
        {"metadata": {"name": "logs", "namespace": "ops"}, "spec": {"template": {"spec": {}}}}]}"#;
    let view = view(&pods, daemons);
    let web = |count| PodGroup {
        workload: "shop/web".to_owned(),
        count,
        ..PodGroup::default()
    };
    assert_eq!(view.nodes[0].pods, [web(3)]);
    assert_eq!(view.pending, [web(1)]);
    assert_eq!(view.templates[0].requests.get("cpu"), 500);
    assert_eq!(view.nodes[0].node.allocatable.get("cpu"), 2_000);
    assert_eq!(view.templates[view.daemons[0]].namespace, "ops");
    let other = &view.nodes[1];
    assert!(other.machine.is_none() && other.ready && other.stays);
}

#[test]
fn local_data_and_annotations_say_whether_a_pod_may_be_evicted() {
    let scratch = json!({"volumes": [{"name": "scratch", "emptyDir": {}}]});
    let annotated = |key: &str, value: &str| json!({"annotations": {key: value}});
    let on_node = Some("its volume scratch is on the node");
    for (overrides, expected) in [
        (json!({"spec": scratch}), on_node),
        (
            json!({"spec": {"volumes": [{"name": "scratch", "hostPath": {"path": "/x"}}]}}),
            on_node,
        ),
        (
            json!({"spec": {"volumes": [{"name": "m", "emptyDir": {"medium": "Memory"}}]}}),
            None,
        ),
        (
            json!({"spec": scratch, "metadata": annotated(SAFE_TO_EVICT, "true")}),
            None,
        ),
        (
            json!({"spec": scratch, "metadata": annotated(SAFE_VOLUMES, "logs, scratch")}),
            None,
        ),
        (
            json!({"spec": scratch, "metadata": annotated(SAFE_VOLUMES, "logs")}),
            on_node,
        ),
        (
            json!({"metadata": annotated(SAFE_TO_EVICT, "false")}),
            Some("it has the annotation safe-to-evict: false"),
        ),
        (
            json!({"metadata": {"ownerReferences": []}}),
            Some("it has no controller"),
        ),
    ] {
        assert_stays(&overrides, expected);
    }
}

#[test]
fn host_paths_of_the_storage_keep_no_node() {
    let on_node = Some("its volume host is on the node");
    for (namespace, labels, expected) in [
        (
            "longhorn-system",
            json!({"longhorn.io/component": "instance-manager"}),
            None,
        ),
        ("longhorn-system", json!({"app": "csi-attacher"}), None),
        ("ceph", json!({"app": "rook-ceph-osd"}), None),
        ("rook-ceph", json!({"app": "rook-ceph-mgr"}), None),
        ("shop", json!({"app": "csi-attacher"}), on_node),
    ] {
        let overrides = json!({"metadata": {"namespace": namespace, "labels": labels},
                          "spec": {"volumes": [{"name": "host", "hostPath": {"path": "/"}}]}});
        assert_stays(&overrides, expected);
    }
}

#[test]
fn pod_is_tied_to_its_volume_or_has_an_unknown_rule() {
    let claim = json!({"name": "data", "persistentVolumeClaim": {"claimName": "data"}});
    let pods = [pod("a", &json!({"spec": {"volumes": [claim]}}))];
    assert!(view(&pods, "").nodes[0].pods[0].unknown_rule.is_some());
    let volume = "
{apiVersion: v1, kind: PersistentVolumeClaim, metadata: {name: data, namespace: shop}, spec: {volumeName: pv}}
---
{apiVersion: v1, kind: PersistentVolume, metadata: {name: pv, labels: {topology.kubernetes.io/zone: a}}}";
    let view = view(&pods, &format!("---{volume}"));
    assert_eq!(view.nodes[0].pods[0].unknown_rule, None);
    assert_eq!(view.templates[0].volume_affinity.len(), 1);
}
