use super::*;
use crate::api::pod_state::MIRROR_ANNOTATION;
use k8s_openapi::apimachinery::pkg::api::resource::Quantity;
use quorate_fake_cluster::merge;
use serde_json::{Value, json};

fn pod(overrides: Value) -> Pod {
    let mut pod = json!({"metadata": {"name": "p"}, "spec": {"containers": []}, "status": {}});
    merge(&mut pod, &overrides);
    serde_json::from_value(pod).unwrap()
}

fn node(name: &str, overrides: Value) -> Node {
    let mut node = json!({"metadata": {"name": name}, "spec": {}, "status": {}});
    merge(&mut node, &overrides);
    serde_json::from_value(node).unwrap()
}

#[test]
fn is_evictable_excludes_daemon_and_static_pods() {
    let owner = |kind: &str| json!({"apiVersion": "apps/v1", "kind": kind, "name": "o", "uid": "u", "controller": true});
    let owned = |kind| pod(json!({"metadata": {"ownerReferences": [owner(kind)]}}));
    assert!(is_evictable(&pod(json!({}))));
    assert!(is_evictable(&owned("ReplicaSet")));
    assert!(!is_evictable(&owned("DaemonSet")));
    let mirror = pod(json!({"metadata": {"annotations": {MIRROR_ANNOTATION: "x"}}}));
    let completed = pod(json!({"status": {"phase": "Succeeded"}}));
    assert!(!is_evictable(&mirror) && !is_evictable(&completed));
}

#[test]
fn view_counts_pods_and_load_of_each_node() {
    let ready = |status: &str| {
        json!({
            "conditions": [{"type": "Ready", "status": status}],
            "allocatable": {"cpu": "2", "memory": "4Gi"},
            "addresses": [{"type": "Hostname", "address": "h"},
                          {"type": "InternalIP", "address": "10.88.0.1"}],
        })
    };
    let nodes = [
        node(
            "shop-w-2",
            json!({"status": ready("Unknown"), "spec": {"unschedulable": true}}),
        ),
        node(
            "shop-cp-1",
            json!({"status": ready("True"),
            "metadata": {"labels": {"node-role.kubernetes.io/master": ""}}}),
        ),
        node("somebody", json!({"status": ready("True")})),
    ];
    let containers =
        json!([{"name": "c", "resources": {"requests": {"cpu": "500m", "memory": "1Gi"}}}]);
    let on = |node: &str, phase: &str| {
        pod(
            json!({"spec": {"nodeName": node, "containers": containers}, "status": {"phase": phase}}),
        )
    };
    let nowhere = json!({"type": "PodScheduled", "status": "False", "reason": "Unschedulable"});
    let gated = json!({"type": "PodScheduled", "status": "False", "reason": "SchedulingGated"});
    let pods = [
        on("shop-cp-1", "Running"),
        on("shop-cp-1", "Pending"),
        on("shop-cp-1", "Succeeded"),
        on("somebody", "Running"),
        pod(json!({"status": {"phase": "Pending", "conditions": [nowhere]}})),
        pod(json!({"status": {"phase": "Pending", "conditions": [gated]}})),
    ];
    let view = view("shop", &nodes, &pods, &[]);
    let machine = ResourceId::new("shop/cp/1");
    let expected = NodeView {
        machine: machine.clone(),
        ready: true,
        schedulable: true,
        drained: false,
        control_plane: true,
        version: String::new(),
        pods: 2,
        load_permille: 500,
        budgets: Vec::new(),
        missing: quorate_model::call::MissingIdentity {
            provider_id: true,
            instance_type: true,
        },
        evicting_taints: Vec::new(),
    };
    assert_eq!(view.nodes[0], expected);
    assert_eq!(Vec::from_iter(view.pod_risks.losses.keys()), [&machine]);
    let other = &view.nodes[1];
    assert!(!other.ready && !other.schedulable && !other.control_plane);
    assert_eq!((view.nodes.len(), view.pending_pods), (2, 1));
    assert!(
        view.mesh_addresses
            .contains_key(&Ipv4Addr::new(10, 88, 0, 1))
    );
}

#[test]
fn milli_parses_kubernetes_quantities() {
    let milli = |text: &str| milli(&Quantity(text.to_owned()));
    for (text, value) in [
        ("2", 2000),
        ("500m", 500),
        ("0.1", 100),
        ("1Ki", 1_024_000),
        ("4Gi", 4 * 1024 * 1024 * 1024 * 1000),
        ("1M", 1_000_000_000),
        ("1e3", 1_000_000),
        ("100u", 1),
        ("nonsense", 0),
    ] {
        assert_eq!(milli(text), value, "{text}");
    }
}

#[test]
fn pod_requests_include_init_containers_and_sidecars() {
    let container = |cpu: &str, always: bool| {
        let mut container_json = json!({"name": "c", "resources": {"requests": {"cpu": cpu}}});
        if always {
            container_json["restartPolicy"] = json!("Always");
        }
        container_json
    };
    let requested = |init: Value, main: Value| {
        let pod = pod(json!({"spec": {"initContainers": init, "containers": main,
            "overhead": {"cpu": "10m"}}}));
        super::pod_requests(pod.spec.as_ref().unwrap(), "cpu")
    };
    let main = || json!([container("200m", false), container("100m", false)]);
    assert_eq!(requested(json!([]), main()), 310);
    assert_eq!(requested(json!([container("700m", false)]), main()), 710);
    let sidecar = json!([container("100m", true), container("700m", false)]);
    assert_eq!(requested(sidecar, main()), 810);
    assert_eq!(requested(json!([container("50m", true)]), main()), 360);
}

#[test]
fn is_version_accepts_no_other_text() {
    for version in ["", "v1.35.2", "v1.33.1+k3s1", "v1.32.0-eks-5ca49cb"] {
        assert!(is_version(version), "{version}");
    }
    for other in ["v1.35.2\nv9", "v1.35 ", "\u{1b}[2J", &"1".repeat(65)] {
        assert!(!is_version(other), "{other}");
    }
}
