use super::longhorn_objects::{EARLIER, path, replica_path};
use super::*;

fn spec_of(lab: &Lab, number: u32) -> Value {
    lab.api.get(&path("nodes", &node(number))).unwrap()["spec"].clone()
}

#[tokio::test]
async fn evacuation_shows_its_obstacle_and_its_progress() {
    let lab = Lab::with_longhorn().await;
    lab.done(Verb::Evacuate, 3).await;
    let evicting = json!({"allowScheduling": false, "evictionRequested": true});
    assert_eq!(spec_of(&lab, 3), evicting);
    assert_eq!(
        lab.api.get(&node_path(3)).unwrap()["spec"],
        json!({}),
        "no cordon"
    );

    let scheduled = |status: &str| {
        let condition = json!({"type": "Scheduled", "status": status,
            "reason": "ReplicaSchedulingFailure", "message": "insufficient storage"});
        lab.set(
            &path("volumes", "vol"),
            "status.conditions",
            json!([condition]),
        );
    };
    scheduled("False");
    let data = lab.data().await;
    let leaving = data.node(&worker(3)).unwrap();
    assert!(leaving.evacuating);
    let why = leaving.in_use.as_ref().unwrap();
    assert!(why.ends_with("insufficient storage"));
    assert_eq!(data.node(&worker(2)).unwrap().in_use, None);
    assert_eq!(data.bytes_to_copy, 1000);

    scheduled("True");
    lab.replica(4, "", "WO");
    let rebuild = json!({"tcp://10.244.4.2:10000": {"isRebuilding": true, "progress": 40}});
    lab.set_engine_status(json!({"rebuildStatus": rebuild}));
    assert_eq!(lab.data().await.bytes_to_copy, 600);
    lab.replica(4, EARLIER, "RW");
    let data = lab.data().await;
    assert_eq!((data.bytes_to_copy, &data.nodes[2].in_use), (0, &None));
}

#[tokio::test]
async fn update_restores_the_original_spec_after_a_repeated_evacuation() {
    let lab = Lab::with_longhorn().await;
    let closed = json!({"spec": {"allowScheduling": false}});
    lab.edit(&path("nodes", &node(2)), closed);
    for number in [2, 3] {
        let before = spec_of(&lab, number);
        for verb in [Verb::Evacuate, Verb::Evacuate, Verb::Update, Verb::Update] {
            lab.change(verb, number).await.unwrap();
        }
        assert_eq!(spec_of(&lab, number), before);
    }
    let by_hand = json!({"allowScheduling": false, "evictionRequested": true});
    lab.set(&path("nodes", &node(1)), "spec", by_hand.clone());
    lab.change(Verb::Update, 1).await.unwrap();
    assert_eq!(spec_of(&lab, 1), by_hand);
    assert!(lab.data().await.nodes.iter().all(|node| !node.evacuating));
}

#[tokio::test]
async fn delete_changes_nothing_while_the_machine_is_a_node() {
    let lab = Lab::with_longhorn().await;
    let why = lab.busy(Verb::Delete, 3).await;
    assert_contains(&why, "still a Kubernetes node");
    assert!(!lab.has_written());
}

#[tokio::test]
async fn delete_removes_replicas_and_node_when_longhorn_allows_it() {
    let lab = Lab::with_longhorn().await;
    lab.remove(&node_path(1));
    lab.store().denied = vec!["vol-r-1".to_owned()];
    let why = lab.busy(Verb::Delete, 1).await;
    assert_contains(&why, "admission webhook");
    assert_eq!(spec_of(&lab, 1)["allowScheduling"], false);
    assert_ne!(
        lab.api.get(&replica_path(1)).unwrap()["spec"]["failedAt"],
        ""
    );

    lab.store().denied.clear();
    assert!(lab.busy(Verb::Delete, 1).await.contains("still attached"));
    lab.detach();
    for _ in 0..2 {
        lab.done(Verb::Delete, 1).await;
    }
    let data = lab.data().await;
    assert_eq!(volume_replicas_of(&data, "pv-db"), ["2:Good 3:Good"]);
    assert_eq!(storage_nodes(&data), [2, 3, 4].map(worker));
}

#[tokio::test]
async fn delete_waits_for_the_finalizer_of_a_replica() {
    let lab = Lab::with_longhorn().await;
    lab.remove(&node_path(3));
    lab.set(&replica_path(3), "metadata.deletionTimestamp", EARLIER);
    assert!(lab.busy(Verb::Delete, 3).await.contains("has not removed"));
}
