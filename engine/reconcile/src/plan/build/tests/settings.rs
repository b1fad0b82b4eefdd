//! Changed Kubernetes settings are applied to a running cluster one node at a time, and each step names the change.

use super::*;
use serde_json::json;

/// The same cluster with these fields below `spec.kubernetes`.
fn with_settings(manifest: &Manifest, fields: serde_json::Value) -> Manifest {
    let mut value = serde_json::to_value(manifest).expect("plain data");
    let kubernetes = value["spec"]["kubernetes"].as_object_mut();
    let fields = fields.as_object().expect("fields").clone();
    kubernetes.expect("it has one").extend(fields);
    serde_json::from_value(value).expect("a manifest")
}

fn reason<'a>(plan: &'a Plan, title: &str) -> &'a str {
    &plan.steps[at(plan, title)].reason
}

#[test]
fn kubelet_settings_change_one_node_after_the_other() {
    let old = small_cluster(3, 3);
    let old = with_settings(&old, json!({"kubelet": {"podPidsLimit": 2048}}));
    let new = with_settings(&old, json!({"kubelet": {"podPidsLimit": 4096}}));
    assert_eq!(titles(&planned(&old, &built(&old))), [""; 0]);
    let plan = planned(&new, &built(&old));
    let control_plane = |number: u32| format!("update shop/cp/{number}/control-plane");
    let worker = |number: u32| format!("update shop/w/{number}/worker");
    for number in 1..=3 {
        let leader = format!("move-leader shop/cp/{number}/etcd");
        assert_requires(&plan, &control_plane(number), &leader);
        assert!(find_step(&plan, &control_plane(number)).change.is_some());
        for title in [control_plane(number), worker(number)] {
            let expected = "differs from the manifest: kubelet.podPidsLimit 2048 -> 4096";
            assert_eq!(reason(&plan, &title), expected);
        }
        if number > 1 {
            assert_requires(&plan, &control_plane(number), &control_plane(number - 1));
            assert_requires(&plan, &worker(number), &worker(number - 1));
        }
    }
    assert_requires(&plan, &worker(1), &control_plane(3));
    assert_eq!(plan.steps.len(), 9, "no pod moves: {:#?}", titles(&plan));
}

#[test]
fn settings_of_the_api_server_leave_workers_alone() {
    let old = small_manifest(&[
        ("cp", "a", 1, &["control-plane"]),
        ("n", "a", 1, &["worker"]),
    ]);
    let fields = json!({"apiServer": {"audit": {}}, "kubeProxy": {"mode": "nftables"}});
    let plan = planned(&with_settings(&old, fields), &built(&old));
    assert_eq!(titles(&plan), ["update shop/cp/1/control-plane"]);
    let reason = reason(&plan, "update shop/cp/1/control-plane");
    assert_contains(reason, "apiServer.audit.level unset -> Metadata");
}

#[test]
fn worker_on_a_control_plane_has_no_settings_of_its_own() {
    let old = small_manifest(&[("n", "a", 1, &["control-plane", "worker"])]);
    let new = with_settings(&old, json!({"kubelet": {"podPidsLimit": 4096}}));
    let plan = planned(&new, &built(&old));
    assert_eq!(titles(&plan), ["update shop/n/1/control-plane"]);
}

#[test]
fn encryption_ends_before_its_field_is_removed() {
    let plain = small_manifest(&[("cp", "a", 1, &["control-plane"])]);
    let with = |provider: &str| {
        let encryption = json!({"encryption": {"provider": provider}});
        with_settings(&plain, json!({"apiServer": encryption}))
    };
    let plan = planned(&plain, &built(&with("secretbox")));
    assert_eq!(titles(&plan), [""; 0]);
    assert!(plan.blocked[0].reason.contains("provider: identity"));
    for (old, new) in [
        (with("secretbox"), with("identity")),
        (with("identity"), Manifest::clone(&plain)),
    ] {
        let plan = planned(&new, &built(&old));
        assert_eq!(titles(&plan), ["update shop/cp/1/control-plane"]);
    }
}
