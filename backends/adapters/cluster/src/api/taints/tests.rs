//! A node of the fake API server gets a NoExecute taint.

use crate::api::Scope;
use crate::fake::{assert_error, serve_api};
use quorate_fake_cluster::{call, control_plane, manifest};
use quorate_manifest::manifest::Manifest;
use quorate_model::call::{ErrorClass, Reply, Verb};
use quorate_model::resource::{NodeMetadata, NodeSettings, Resource, ResourceId, ResourceSpec};
use serde_json::json;
use std::net::Ipv4Addr;
use std::sync::Arc;

#[tokio::test]
async fn taint_is_set_only_after_the_pods_that_it_would_evict_have_left() {
    let (api, access) = serve_api(Manifest::clone(&manifest())).await;
    api.node("shop-w-1", "10.88.0.4", json!({}));
    for (name, toleration) in [
        ("web", json!({"key": "dedicated", "value": "other"})),
        (
            "brief",
            json!({"key": "dedicated", "operator": "Exists", "tolerationSeconds": 60}),
        ),
        ("batch", json!({"key": "dedicated", "value": "batch"})),
    ] {
        api.pod(
            name,
            "shop-w-1",
            json!({"spec": {"tolerations": [toleration]}}),
        );
    }
    let worker = ResourceId::new("shop/w/1");
    let taints = json!([{"key": "dedicated", "value": "batch", "effect": "NoExecute"}]);
    let metadata: NodeMetadata =
        serde_json::from_value(json!({"labels": [], "taints": taints})).unwrap();
    let mut drain = call(Verb::Drain, &worker, &[control_plane(1)]);
    drain.resource = Some(Arc::new(Resource {
        id: worker.child("worker"),
        provider: "own".to_owned(),
        spec: ResourceSpec::Worker {
            version: "1.30.4".to_owned(),
            address: Ipv4Addr::new(10, 88, 0, 4),
            metadata: metadata.clone(),
            settings: NodeSettings::default(),
        },
    }));
    let label = || access.label(&drain.addresses, &worker, &metadata);

    api.store.lock().unwrap().protected_pods = vec!["web".to_owned()];
    for _ in 0..2 {
        let error = access.drain(&drain, &worker).await.unwrap_err();
        assert!(error.detail.contains("web-pdb"), "{error}");
    }
    let error = label().await.unwrap_err();
    assert_error(&error, ErrorClass::Busy, "default/web");
    assert!(error.detail.ends_with("drain the node first"), "{error}");

    api.store.lock().unwrap().protected_pods.clear();
    access.drain(&drain, &worker).await.unwrap_err();
    assert_eq!(access.drain(&drain, &worker).await, Ok(Reply::Done));
    label().await.unwrap();
    let runs = |name| {
        api.get(&format!("/api/v1/namespaces/default/pods/{name}"))
            .is_some()
    };
    assert_eq!(["web", "brief", "batch"].map(runs), [false, false, true]);
    let view = access.kubernetes(&drain.addresses, Scope::WithData).await;
    let node = &view.unwrap().nodes[0];
    assert!(node.schedulable);
    assert_eq!(
        node.evicting_taints[0].to_string(),
        "dedicated=batch:NoExecute"
    );
}
