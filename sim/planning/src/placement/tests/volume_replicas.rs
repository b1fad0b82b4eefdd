//! Volume replicas, before and after a loss.

use super::*;

const POOLS: [PoolOf<'static>; 3] = [
    ("w1", "a", "fsn1", 2, 8, None),
    ("w2", "b", "nbg1", 2, 8, None),
    ("w3", "c", "hel1", 2, 8, None),
];

fn with_data(replicas: u32) -> Value {
    json!([{
        "name": "orders", "replicas": replicas, "requests": {"cpu": 1},
        "prefer": {"provider": "a"}, "data": {"size": "100"},
        "spread": {"across": "provider", "maxSkew": replicas},
    }])
}

fn replica_nodes(volume: &PlacedVolume) -> &[usize] {
    match &volume.replicas {
        Some(VolumeReplicas::Whole(nodes)) => nodes,
        other => panic!("whole copies: {other:?}"),
    }
}

#[test]
fn longhorn_places_the_first_replica_beside_the_pod() {
    let storage = json!({"engine": "longhorn", "replicas": 3, "spread": "provider"});
    let design = design(&POOLS, &with_data(2), &storage);
    let placed = intact(&design);
    let mut beside = Vec::new();
    for (volume, pod) in placed.volumes.iter().zip(&placed.pods[0]) {
        let nodes = replica_nodes(volume);
        assert_eq!(Some(nodes[0]), *pod);
        let providers: BTreeSet<&str> = nodes
            .iter()
            .map(|node| design.nodes()[*node].provider.as_str())
            .collect();
        assert_eq!(providers.len(), 3);
        beside.extend(nodes.iter().copied());
    }
    let distinct: BTreeSet<usize> = beside.into_iter().collect();
    assert_eq!(distinct.len(), 6, "the least filled node of each place");
    // A provider is lost: each volume has two replicas left, and there is no domain for a third.
    let after = placed.after_loss(&lost(&design, "a"));
    for volume in &after.volumes {
        let state = after.state(volume);
        assert_eq!((state.replicas, state.left), (3, 2));
        assert!(state.readable && state.writable);
    }
    for rebuild in after.rebuilds() {
        assert_eq!((rebuild.bytes, rebuild.unplaced), (0, 1));
        assert!(rebuild.onto.is_empty());
    }
    assert_eq!(after.pod_counts(0).running, 2);
    // A node is lost: another node of the provider gets the replica.
    let node = replica_nodes(&placed.volumes[0])[0];
    let after = placed.after_loss(&lost_nodes([node]));
    let rebuild = &after.rebuilds()[0];
    assert_eq!((rebuild.bytes, rebuild.unplaced), (100, 0));
    let onto = &design.nodes()[rebuild.onto[0]];
    assert_eq!(onto.provider, "a");
    assert_ne!(rebuild.onto[0], node);
}

#[test]
fn pod_without_a_volume_replica_does_not_run() {
    let storage = json!({"engine": "longhorn", "replicas": 1, "spread": "node"});
    let design = design(&POOLS, &with_data(2), &storage);
    let placed = intact(&design);
    let after = placed.after_loss(&lost(&design, "a"));
    let expected = PodCounts {
        desired: 2,
        running: 0,
        without_data: 2,
        pending: 0,
    };
    assert_eq!(after.pod_counts(0), expected);
    assert!(after.rebuilds().is_empty(), "there is nothing to copy from");
}

#[test]
fn local_volume_stays_on_the_first_node() {
    let design = design(&POOLS, &with_data(1), &Value::Null);
    let placed = intact(&design);
    let node = placed.pods[0][0].expect("there is room");
    assert_eq!(
        placed.volumes[0].replicas,
        Some(VolumeReplicas::Local(node))
    );
    assert_eq!(placed.pod_counts(0).running, 1);
    let after = placed.after_loss(&lost(&design, "a"));
    assert_eq!(after.pods[0], [None], "it runs on no other node");
    assert_eq!(after.state(&after.volumes[0]).left, 0);
}

#[test]
fn ceph_is_writable_down_to_min_size() {
    let four = [POOLS[0], POOLS[1], POOLS[2], ("w4", "d", "ash", 2, 8, None)];
    for (replicas, lost_of, writable, left, bytes, unplaced) in [
        // Replicas, lost domains, writable, replicas of the worst group, bytes of 100 to copy, replicas that cannot be
        // placed.
        (3, vec!["a"], true, 2, 75, 0),
        (3, vec!["a", "b"], false, 1, 50, 1),
        (2, vec!["a"], true, 1, 50, 0),
        // Two of the three monitors may have been there.
        (4, vec!["a", "b"], false, 2, 0, 2),
        (4, vec!["a"], true, 3, 0, 1),
        (4, vec!["a", "b", "c"], false, 1, 0, 3),
        (3, vec!["shop/w1/1"], true, 2, 38, 0),
    ] {
        let storage = json!({"engine": "rook-ceph", "replicas": replicas, "spread": "provider"});
        let design = design(&four, &with_data(1), &storage);
        let placed = intact(&design);
        assert_eq!(placed.volumes[0].replicas, Some(VolumeReplicas::Parts));
        let gone = lost_of.iter().flat_map(|name| lost(&design, name).nodes);
        let after = placed.after_loss(&lost_nodes(gone));
        let state = after.state(&after.volumes[0]);
        let case = format!("{replicas} {lost_of:?}");
        assert_eq!((state.left, state.writable), (left, writable), "{case}");
        let rebuild = &after.rebuilds()[0];
        let found = (rebuild.bytes, rebuild.unplaced);
        assert_eq!(found, (bytes, unplaced), "{case}");
    }
}
