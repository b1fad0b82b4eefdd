//! Certificate signing requests at a fake API server.

use super::*;
use crate::fake::serve_api;
use k8s_openapi::ByteString;
use quorate_fake_cluster::{call, control_plane, manifest, merge};
use quorate_manifest::manifest::Manifest;
use quorate_model::call::Verb;
use quorate_testing::certificates::signing_request;
use serde_json::Value;

const NAMES: &str = "DNS:shop-w-1,IP:10.88.0.4";

/// The part of a request that holds the subject and the alternative names.
fn request_for(node: &str, names: &str) -> Value {
    let request = signing_request("system:nodes", &format!("system:node:{node}"), names);
    json!({"spec": {"request": ByteString(request.into_bytes())}})
}

/// Changes that make a matching request invalid, each with a part of the expected reason.
fn mismatches() -> Vec<(Value, &'static str)> {
    let also = |name: &str| request_for("shop-w-1", &format!("{NAMES},{name}"));
    let spec = |spec: Value| json!({"spec": spec});
    let denied = json!({"conditions": [{"type": "Denied", "status": "True"}]});
    vec![
        (also("IP:10.96.0.1"), "IP:10.96.0.1"),
        (also("DNS:kubernetes"), "DNS:kubernetes"),
        (also("IP:::1"), "IPv4 addresses only"),
        (also("email:a@example.com"), "IPv4 addresses only"),
        (
            request_for("shop-w-1", "DNS:shop-w-1,IP:10.88.0.5"),
            "IP:10.88.0.5",
        ),
        (request_for("shop-w-2", NAMES), "CN=system:node:shop-w-2"),
        (spec(json!({"request": "bm8="})), "IPv4 addresses only"),
        (
            spec(json!({"usages": ["server auth", "client auth"]})),
            "client auth",
        ),
        (spec(json!({"groups": ["developers"]})), "not in the group"),
        (
            spec(json!({"username": "system:node:shop-w-2"})),
            "has not requested",
        ),
        (
            spec(json!({"signerName": "example.com/other"})),
            "has not requested",
        ),
        (
            json!({"status": {"certificate": "bm8="}}),
            "has not requested",
        ),
        (json!({"status": denied}), "denied"),
    ]
}

#[tokio::test]
async fn only_a_request_that_matches_its_machine_is_approved() {
    let (api, access) = serve_api(Manifest::clone(&manifest())).await;
    api.store.lock().unwrap().groups.push("certificates.k8s.io");
    let machine = ResourceId::new("shop/w/1");
    let addresses = call(Verb::Update, &machine, &[control_plane(1)]).addresses;
    let approve = || access.approve_kubelet(&addresses, &machine, Ipv4Addr::new(10, 88, 0, 4));
    let mut matching = json!({
        "apiVersion": "certificates.k8s.io/v1", "kind": "CertificateSigningRequest",
        "metadata": {"name": "a", "resourceVersion": "1"},
        "spec": {
            "signerName": "kubernetes.io/kubelet-serving", "username": "system:node:shop-w-1",
            "groups": [NODES_GROUP], "usages": ["digital signature", "server auth"],
        },
    });
    merge(&mut matching, &request_for("shop-w-1", NAMES));
    let (path, approval) = (format!("{REQUESTS}/a"), format!("{REQUESTS}/a/approval"));
    api.put(&approval, matching.clone());
    for (change, reason) in mismatches() {
        let mut request = matching.clone();
        merge(&mut request, &change);
        api.put(&path, request);
        let error = approve().await.unwrap_err();
        assert!(error.detail.contains(reason), "{reason}: {error}");
        assert_eq!(api.get(&approval).unwrap(), matching, "{reason}");
    }
    api.put(&path, matching);
    approve().await.unwrap();
    let approved = api.get(&approval).unwrap();
    assert_eq!(approved["status"]["conditions"][0]["type"], "Approved");
}
