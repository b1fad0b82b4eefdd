use super::*;
use serde_json::{Value, from_value};

/// A Service with a slice for each of its two pods. Node 1 is lost, and node 2 answers.
fn objects() -> Value {
    let node = |n| {
        let address = json!({"type": "InternalIP", "address": format!("10.88.0.{n}")});
        json!({"metadata": {"name": format!("node-{n}")}, "status": {"addresses": [address]}})
    };
    let slice = |n| {
        json!({
            "metadata": {"namespace": "shop", "name": format!("slice-{n}"), "labels": {
                "kubernetes.io/service-name": "web",
                "endpointslice.kubernetes.io/managed-by": CONTROLLER,
            }},
            "addressType": "IPv4",
            "ports": [{"name": "http"}],
            "endpoints": [{"addresses": ["192.0.2.1"]}, {
                "addresses": [format!("10.244.{n}.2")],
                "conditions": {"ready": true},
                "nodeName": format!("node-{n}"),
                "targetRef": {"namespace": "other", "name": format!("web-{n}"), "uid": format!("u{n}")},
            }],
        })
    };
    let service = json!({
        "metadata": {"namespace": "shop", "name": "web"},
        "spec": {"publishNotReadyAddresses": false},
    });
    json!({"nodes": [node(1), node(2)], "services": [service], "slices": [slice(1), slice(2)]})
}

fn changes_with(path: &str, value: Value) -> Changes {
    changes_of(MachineState::Lost, Vec::new(), (path, value))
}

fn changes_of(first: MachineState, avoided: Vec<Pod>, (path, value): (&str, Value)) -> Changes {
    let mut objects = objects();
    *objects.pointer_mut(path).unwrap() = value;
    let lists = ClusterLists {
        avoided,
        nodes: from_value(objects["nodes"].take()).unwrap(),
        services: from_value(objects["services"].take()).unwrap(),
        slices: from_value(objects["slices"].take()).unwrap(),
    };
    let states = [(1, first), (2, MachineState::Answers)];
    let states = states.map(|(n, state)| (Ipv4Addr::new(10, 88, 0, n), state));
    lists.changes(
        &states.into(),
        &from_value(json!("2026-01-01T00:00:00Z")).unwrap(),
    )
}

#[test]
fn a_lost_pod_is_marked_and_its_slice_is_patched_once() {
    let ready = "/slices/0/endpoints/1/conditions/ready";
    let first = changes_with(ready, json!(true));
    let ([pod], [slice]) = (&first.pods[..], &first.slices[..]) else {
        panic!("{first:?}");
    };
    assert_eq!(pod.path, "/api/v1/namespaces/shop/pods/web-1/status");
    assert_eq!(pod.body["metadata"]["uid"], "u1");
    assert!(slice.path.ends_with("/shop/endpointslices/slice-1"));
    let test = json!({"op": "test", "path": "/endpoints/1/targetRef/uid", "value": "u1"});
    assert_eq!(slice.body[0], test);
    let second = changes_with(ready, json!(false));
    assert_eq!((second.pods.len(), second.slices.len()), (1, 0));
    assert_eq!(
        json!(second.withdrawn),
        json!({"10.88.0.1": ["10.244.1.2"]})
    );
}

#[test]
fn a_pod_stays_if_no_other_serves_its_clients_or_nobody_would_bring_it_back() {
    let manager = "/slices/0/metadata/labels/endpointslice.kubernetes.io~1managed-by";
    for (path, value) in [
        ("/slices/1/endpoints/1/conditions/ready", json!(false)),
        ("/slices/1/endpoints/1/nodeName", json!("unknown")),
        ("/slices/1/endpoints", Value::Null),
        ("/slices/1/ports/0/name", json!("metrics")),
        ("/slices/1/addressType", json!("IPv6")),
        ("/slices/1/metadata/namespace", json!("other")),
        ("/services/0/spec/publishNotReadyAddresses", json!(true)),
        (manager, json!("a-mesh")),
        (
            "/slices/0/endpoints/1/targetRef/name",
            json!("../../x/pods/y"),
        ),
    ] {
        let changes = changes_with(path, value);
        let count = changes.pods.len() + changes.slices.len() + changes.withdrawn.len();
        assert_eq!(count, 0, "{path}: {changes:?}");
    }
}

#[test]
fn an_avoided_pod_returns_when_no_other_is_ready() {
    let changes = |other_is_ready: bool, containers: &str| {
        let pod = json!({
            "metadata": {"namespace": "shop", "name": "web-1", "uid": "u1"},
            "status": {"conditions": [
                {"type": "Ready", "status": "False", "reason": pins::REASON},
                {"type": "ContainersReady", "status": containers},
            ]},
        });
        let other = (
            "/slices/1/endpoints/1/conditions/ready",
            json!(other_is_ready),
        );
        changes_of(MachineState::Avoided, vec![from_value(pod).unwrap()], other)
    };
    let condition = |patches: &[ObjectPatch]| patches[0].body["status"]["conditions"][0].clone();
    assert_eq!(
        condition(&changes(true, "True").pods)["reason"],
        pins::REASON
    );
    assert!(changes(true, "True").returns.is_empty());
    for containers in ["True", "False"] {
        let alone = changes(false, containers);
        assert_eq!(condition(&alone.returns)["status"], containers);
        assert!(alone.pods.is_empty());
    }
}
