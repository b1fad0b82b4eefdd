use super::ceph_objects::{
    CLUSTER, FAR, OPERATOR, clean, complete, deployment_path, empty_far, pool_path, unknown_far,
};
use super::*;
use crate::addons::EVACUATING;
use quorate_fake_cluster::FakeProgram;

const ALL: [u32; 4] = [1, 2, 3, 4];

/// Starts a lab whose manifest has `count` workers at the provider `far`.
async fn with_far_workers(count: u32) -> Lab {
    let mut manifest = Manifest::clone(&manifest());
    manifest.spec.storage = serde_json::from_value(json!({"engine": "rook-ceph"})).unwrap();
    let pool = &mut manifest.spec.node_pools[1];
    (pool.provider, pool.count) = ("far".to_owned(), Some(count));
    pool.hosts.clear();
    let lab = Lab::with(manifest).await;
    lab.install_ceph();
    lab
}

async fn in_use(lab: &Lab) -> Option<String> {
    let data = lab.data().await;
    let node = data.node(&worker(3)).unwrap();
    assert!(node.evacuating);
    node.in_use.clone()
}

/// Evacuates worker 3, and updates Ceph's responses to show the result.
async fn evacuate(lab: &Lab) -> Vec<String> {
    lab.done(Verb::Evacuate, 3).await;
    lab.osds(&ALL, &[], &[3]);
    lab.monitors("ab", "ab");
    lab.ceph_changes()
}

#[tokio::test]
async fn evacuate_moves_data_and_monitor_once_and_update_undoes_it() {
    let lab = Lab::with_ceph().await;
    let before = lab.api.get(&node_path(3));
    let expected = [
        "ceph osd crush reweight osd.3 0",
        "ceph osd out osd.3",
        "ceph mon remove c",
    ];
    assert_eq!(evacuate(&lab).await, expected);
    let node = lab.api.get(&node_path(3)).unwrap();
    assert_eq!(node["metadata"]["labels"][EVACUATING], "true");
    assert_eq!(node["spec"], json!({}), "no cordon");
    assert_eq!(evacuate(&lab).await.len(), 0);

    for _ in 0..2 {
        lab.change(Verb::Update, 3).await.unwrap();
    }
    let expected = ["ceph osd in osd.3", "ceph osd crush reweight osd.3 0.1953"];
    assert_eq!(lab.ceph_changes(), expected);
    assert_eq!(lab.api.get(&node_path(3)), before);
    assert!(lab.data().await.nodes.iter().all(|node| !node.evacuating));
}

#[tokio::test]
async fn evacuated_node_is_in_use_until_data_and_monitor_have_moved() {
    let lab = Lab::with_ceph().await;
    evacuate(&lab).await;
    let refusal = "OSD(s) 3 have 1 pgs currently mapped to them.";
    lab.set_ceph_program("osd safe-to-destroy 3", FakeProgram::Fails(refusal));
    lab.groups(&[complete("active+clean+remapped", &[1, 2], &[1, 2, 3])]);
    let why = in_use(&lab).await.unwrap();
    assert_contains(&why, refusal);
    assert_contains(&why, "too few failure domains");

    let mut moving = complete("active+remapped+backfilling", &[1, 2, 4], &[1, 2, 3]);
    moving["stat_sum"]["num_objects_misplaced"] = json!(4);
    lab.groups(&[moving]);
    assert_eq!(lab.data().await.bytes_to_copy, 400);
    assert!(!in_use(&lab).await.unwrap().contains("failure domains"));

    lab.groups(&[clean("1.0", &[1, 2, 4])]);
    lab.set_ceph_program("osd safe-to-destroy 3", FakeProgram::Prints(String::new()));
    let why = in_use(&lab).await.unwrap();
    assert!(why.starts_with("Rook has not replaced its monitor"));
    lab.daemon("mon", "d", 4, json!({}));
    lab.monitors("abd", "abd");
    assert_eq!(in_use(&lab).await, None);
    assert_eq!(lab.replicas_of("monitors").await, ["1:Good 2:Good 4:Good"]);
}

#[tokio::test]
async fn evacuate_changes_nothing_while_the_monitor_cannot_move() {
    let obstacles: [(Change, &str); 5] = [
        (|lab| lab.monitors("abc", "ac"), "1 other monitors"),
        (|lab| lab.make_unreachable(4), "add a worker"),
        (
            |lab| lab.set(&node_path(4), "spec.unschedulable", true),
            "add a worker",
        ),
        (
            |lab| lab.set(CLUSTER, "spec.placement", Value::Null),
            "nodeAffinity",
        ),
        (|lab| lab.remove(OPERATOR), "operator is not running"),
    ];
    for (obstacle, why) in obstacles {
        let lab = Lab::with_ceph().await;
        obstacle(&lab);
        let message = lab.busy(Verb::Evacuate, 3).await;
        assert!(message.contains(why), "{message}");
        assert_eq!(lab.ceph_changes().len(), 0);
        assert!(!lab.has_written());
        if why == "add a worker" {
            lab.api.node(&node(5), "10.88.0.5", json!({}));
            lab.done(Verb::Evacuate, 3).await;
        }
    }
}

#[tokio::test]
async fn evacuate_deletes_the_pool_of_a_former_provider_only_if_it_is_unused() {
    let uses: [(Change, bool); 5] = [
        (|_| {}, false),
        (|lab| lab.groups(&[unknown_far()]), true),
        (|lab| lab.ceph_volume("near", FAR), true),
        (|lab| lab.groups(&[clean("2.0", &[3])]), true),
        (
            |lab| lab.set(&pool_path(FAR), "metadata.managedFields", Value::Null),
            true,
        ),
    ];
    for (change, stays) in uses {
        let lab = Lab::with_ceph().await;
        let class = "/apis/storage.k8s.io/v1/storageclasses/rook-ceph-block-far";
        lab.api.put(class, json!({}));
        change(&lab);
        evacuate(&lab).await;
        assert_eq!(lab.api.get(&pool_path(FAR)).is_some(), stays);
        assert_eq!(lab.api.get(class).is_some(), stays);
        assert!(lab.api.get(&pool_path("replicated")).is_some());
    }
}

#[tokio::test]
async fn delete_purges_a_lost_machine_when_its_osd_is_down() {
    let lab = with_far_workers(2).await;
    lab.remove(&node_path(3));
    assert!(lab.busy(Verb::Delete, 3).await.contains("osd.3"));
    assert_eq!(lab.ceph_changes().len(), 0);

    lab.osds(&ALL, &[3], &[]);
    lab.monitors("abc", "ab");
    let degraded = complete("active+undersized+degraded", &[1, 2], &[1, 2]);
    lab.groups(&[degraded.clone(), empty_far("stale+active+clean")]);
    lab.done(Verb::Delete, 3).await;
    let expected = [
        "ceph mon remove c",
        "ceph osd pool rm replicated-far replicated-far",
        "ceph osd purge osd.3",
        "ceph osd crush rm shop-w-3",
    ];
    assert_eq!(lab.ceph_changes(), expected);
    assert_eq!(lab.api.get(&deployment_path("rook-ceph-osd-3")), None);
    assert!(lab.api.get(OPERATOR).is_some(), "no successor has joined");
    assert!(lab.api.get(&pool_path(FAR)).is_some(), "Rook makes it anew");

    lab.osds(&[1, 2, 4], &[], &[]);
    lab.monitors("ab", "ab");
    lab.groups(&[degraded]);
    lab.done(Verb::Delete, 3).await;
    assert_eq!(lab.ceph_changes().len(), 0);
    let data = lab.data().await;
    assert_eq!(storage_nodes(&data), [1, 2, 4].map(worker));
    for volume in &data.volumes {
        assert_eq!(replicas_text(volume), "1:Good 2:Good", "{data:?}");
    }
}

#[tokio::test]
async fn delete_removes_an_unknown_pool_only_with_the_machine_that_had_it_and_without_a_volume() {
    for (lost, has_volume, is_removed) in [(3, false, true), (4, false, false), (3, true, false)] {
        let lab = Lab::with_ceph().await;
        lab.remove(&node_path(lost));
        lab.osds(&ALL, &[3, 4], &[]);
        lab.groups(&[unknown_far()]);
        if has_volume {
            lab.ceph_volume("near", FAR);
        }
        lab.change(Verb::Delete, lost).await.unwrap();
        let changes = lab.ceph_changes();
        let removed = changes.iter().any(|it| it.contains("pool rm"));
        assert_eq!(removed, is_removed, "{changes:?}");
    }
}

#[tokio::test]
async fn delete_ends_the_evacuation_for_a_successor() {
    let lab = Lab::with_ceph().await;
    evacuate(&lab).await;
    lab.remove(&node_path(3));
    lab.osds(&ALL, &[3], &[3]);
    assert!(lab.data().await.node(&worker(3)).unwrap().evacuating);
    lab.change(Verb::Delete, 3).await.unwrap();
    assert!(lab.data().await.nodes.iter().all(|node| !node.evacuating));
}

#[tokio::test]
async fn pool_with_one_replica_stays_until_it_is_lost_and_is_not_recreated() {
    for has_volume in [false, true] {
        let lab = with_far_workers(1).await;
        if has_volume {
            lab.ceph_volume("near", FAR);
        }
        lab.change(Verb::Evacuate, 4).await.unwrap();
        assert_eq!(
            lab.data().await.details.single_replica_pools,
            [FAR.to_owned()].into()
        );
        assert!(lab.api.get(&pool_path(FAR)).is_some());
        lab.remove(&node_path(3));
        lab.osds(&ALL, &[3], &[]);
        lab.groups(&[empty_far("stale+active+clean")]);
        lab.change(Verb::Delete, 3).await.unwrap();
        assert_eq!(lab.api.get(&pool_path(FAR)).is_some(), has_volume);
    }
}
