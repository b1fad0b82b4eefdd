//! One check of a large cluster.
//!
//! `QUORATE_NODES=1000` sets the number of its nodes; with `--nocapture` the test prints how long each part takes.

use super::{observe, serve};
use quorate_fake_cluster::large::{PODS_PER_NODE, PODS_PER_WORKLOAD, fill};
use quorate_manifest::manifest::Manifest;
use quorate_model::call::{MissingIdentity, PodsView};
use quorate_model::graph::Desired;
use quorate_model::observation::Observation;
use quorate_model::resource::ResourceId;
use quorate_model::topology::{Topology, TopologyInputs};
use quorate_reconcile::engine::Preview;
use serde_json::{Value, json};
use std::sync::Arc;
use std::time::Instant;

/// A manifest whose workers have this size.
fn with_workers(size: &Value) -> Arc<Manifest> {
    let pool = |name: &str, role: &str| json!({"name": name, "provider": "htz", "region": "fsn1", "machineType": "cx33", "image": "u", "roles": [role]});
    let mut pools = [pool("cp", "control-plane"), pool("w", "worker")];
    pools[0]["count"] = json!(1);
    quorate_fake_cluster::merge(&mut pools[1], size);
    let manifest = json!({
        "apiVersion": "quorate.dev/v1", "kind": "Cluster", "metadata": {"name": "shop"},
        "spec": {"kubernetes": {"version": "1.35.2"}, "providers": [{"name": "htz", "type": "hetzner"}], "nodePools": pools},
    });
    Arc::new(serde_json::from_value(manifest).unwrap())
}

#[tokio::test]
async fn check_of_a_large_cluster_sees_all_pods() {
    let nodes = std::env::var("QUORATE_NODES").map_or(30, |it| it.parse().unwrap());
    let (api, adapter) = serve().await;
    fill(&api, nodes);
    let started = Instant::now();
    let view = observe(&adapter, ResourceId::new("shop").child(PodsView::TARGET)).await;
    println!("observation: {:.1?}", started.elapsed());
    assert_eq!(view.nodes.len(), nodes);
    assert!(
        view.nodes
            .iter()
            .all(|node| node.pods as usize == PODS_PER_NODE)
    );
    let blocked = view.nodes.iter().filter(|node| !node.budgets.is_empty());
    assert_eq!(blocked.count(), PODS_PER_WORKLOAD);

    let fixed = with_workers(&json!({"count": nodes}));
    let topology = Topology::resolve(&fixed, &TopologyInputs::default()).unwrap();
    let mut observed = Observation::as_desired(&Desired::of(Arc::new(topology)));
    let cluster = observed.cluster.as_mut().unwrap().as_mut().unwrap();
    cluster.nodes.retain(|node| node.control_plane);
    cluster.nodes.extend(view.nodes);
    // The fake Nodes have no provider IDs, which a plan would add.
    for node in &mut cluster.nodes {
        node.missing = MissingIdentity::default();
    }
    cluster.pods = view.pods;
    let scaled = with_workers(&json!({"autoscale": {"min": 1, "max": nodes}}));
    let started = Instant::now();
    let preview = Preview::of(&scaled, &observed).unwrap();
    println!("autoscaler, plan and check: {:.1?}", started.elapsed());
    assert!(preview.plan.is_empty());
    let kept = &preview.scaling.kept;
    assert!(
        !kept.is_empty() && kept.iter().all(|it| it.why.contains("default/app0")),
        "{kept:?}"
    );
}
