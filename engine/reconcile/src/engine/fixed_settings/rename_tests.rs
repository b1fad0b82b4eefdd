//! A manifest that renames a cluster, a node pool or a DNS provider is refused.

use crate::engine::Preview;
use crate::tests::{assert_contains, at, built};
use quorate_fixtures::manifest;
use quorate_manifest::manifest::{Manifest, NodePool};
use std::sync::Arc;

fn preview(running: &Manifest, change: impl FnOnce(&mut Manifest)) -> Preview {
    let mut desired = running.clone();
    change(&mut desired);
    Preview::of(&Arc::new(desired), &built(running)).unwrap()
}

fn cluster() -> Manifest {
    Manifest::clone(&manifest(&[
        ("cp", "a", 1, &["control-plane"]),
        ("w", "a", 2, &["worker"]),
        ("x", "b", 1, &["worker"]),
    ]))
}

#[test]
fn renamed_cluster_and_pools_are_refused_with_their_previous_name() {
    let mut own = cluster();
    own.spec.node_pools[1].count = None;
    let hosts = serde_json::json!([{"address": "192.0.2.17"}]);
    own.spec.node_pools[1].hosts = serde_json::from_value(hosts).unwrap();
    let rename = |it: &mut Manifest| it.spec.node_pools[1].name = "web".to_owned();
    for (refused, previous) in [
        (preview(&cluster(), rename), "w"),
        (preview(&own, rename), "w"),
        (
            preview(&cluster(), |it| it.metadata.name = "store".to_owned()),
            "shop",
        ),
    ] {
        assert_eq!(refused.plan.steps, []);
        let fix = refused.refused[0].fix();
        assert_contains(&fix, &format!("`previousName: {previous}`"));
    }
}

#[test]
fn pool_is_replaced_if_the_manifest_says_so() {
    let changes: [fn(&mut Vec<NodePool>); 3] = [
        |pools| {
            pools.push(NodePool {
                name: "web".to_owned(),
                ..pools[1].clone()
            });
            pools[1].count = Some(0);
        },
        |pools| (pools[1].name, pools[1].image) = ("web".to_owned(), Some("newer".to_owned())),
        |pools| pools[1].provider = "b".to_owned(),
    ];
    for change in changes {
        let plan = preview(&cluster(), |it| change(&mut it.spec.node_pools)).plan;
        at(&plan, "delete shop/w/2");
    }
}
