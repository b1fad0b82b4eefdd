//! Tests of the engine's decisions on data that the cluster adapter reads from an API server.

mod large_cluster;
mod stateful_set;

use quorate_cluster::{ClusterAdapter, ClusterSettings, KnownCluster};
use quorate_fake_cluster::{
    FakeApi, FakeRunner, call, control_plane, manifest, serve_control_plane,
};
use quorate_model::call::{ClusterView, Reply, Verb};
use quorate_model::resource::ResourceId;
use serde_json::json;

/// An empty cluster with one etcd member, and its adapter.
async fn serve() -> (FakeApi, ClusterAdapter<FakeRunner>) {
    let (api, hosts) = serve_control_plane().await;
    let member = json!({"ID": "7", "name": "shop-cp-1"});
    api.put("/v3/cluster/member/list", json!({"members": [member]}));
    api.put("/metrics", json!(""));
    let settings = ClusterSettings {
        manifest: manifest(),
        snapshots: None,
        known: KnownCluster::default(),
    };
    (api, ClusterAdapter::new(hosts, settings))
}

async fn observe(adapter: &ClusterAdapter<FakeRunner>, target: ResourceId) -> ClusterView {
    let mut read = call(Verb::Read, &control_plane(1), &[control_plane(1)]);
    read.target = target;
    match Box::pin(adapter.call(&read)).await {
        Ok(Reply::Cluster(view)) => view,
        other => panic!("{other:?}"),
    }
}
