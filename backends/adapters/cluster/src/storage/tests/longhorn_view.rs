use super::longhorn_objects::{EARLIER, path, replica_path};
use super::*;

async fn db(lab: &Lab) -> String {
    replicas_text(&lab.data().await.volumes[0])
}

#[tokio::test]
async fn volume_needs_a_replica_only_while_it_is_attached() {
    let lab = Lab::with_longhorn().await;
    let data = lab.data().await;
    assert_eq!(data.engine, Some(StorageEngine::Longhorn));
    assert_eq!((&data.unread, &data.unusable), (&None, &None));
    assert_eq!(storage_nodes(&data), [1, 2, 3, 4].map(worker));
    let [volume] = &data.volumes[..] else {
        panic!("{data:?}")
    };
    assert_eq!((volume.desired, volume.needed, volume.bytes), (3, 1, 1000));
    assert_eq!(volume.claims, ["default/db"]);
    lab.detach();
    assert_eq!(lab.data().await.volumes[0].needed, 0);
    assert_eq!(db(&lab).await, "1:Good 2:Good 3:Good");
}

#[tokio::test]
async fn running_engine_determines_the_state_of_a_replica() {
    let lab = Lab::with_longhorn().await;
    lab.replica(2, EARLIER, "ERR");
    lab.set_engine_status(json!({"replicaModeMap": {"vol-r-3": null}}));
    lab.replica(4, "", "WO");
    assert_eq!(db(&lab).await, "1:Good 2:Unknown 3:Unknown 4:Rebuilding");
}

#[tokio::test]
async fn replica_of_a_detached_volume_is_good_only_on_its_own_working_disk() {
    let lab = Lab::with_longhorn().await;
    lab.replica(4, "", "WO");
    lab.detach();
    let successor = json!({"diskStatus": {"default-disk": {"diskUUID": "another"}}});
    lab.set(&path("nodes", &node(1)), "status", successor);
    lab.set(&replica_path(2), "spec.failedAt", EARLIER);
    lab.remove(&node_path(3));
    assert_eq!(db(&lab).await, "1:Unknown 2:Unknown 3:Unknown 4:Rebuilding");
    assert_eq!(lab.data().await.bytes_to_copy, 0, "there is no source");
}

#[tokio::test]
async fn replicas_of_a_volume_that_was_never_attached_are_good() {
    let lab = Lab::with_longhorn().await;
    (1..=3).for_each(|number| lab.replica(number, "", "WO"));
    lab.detach();
    assert_eq!(db(&lab).await, "1:Good 2:Good 3:Good");
}

#[tokio::test]
async fn replica_on_an_unmanaged_node_counts_but_adds_no_storage_node() {
    let lab = Lab::with_longhorn().await;
    lab.api.node("rack", "10.88.0.9", json!({}));
    let mut object = lab.api.get(&path("nodes", &node(3))).unwrap();
    object["metadata"]["name"] = json!("rack");
    lab.api.put(&path("nodes", "rack"), object);
    lab.set(&replica_path(3), "spec.nodeID", "rack");
    assert_eq!(db(&lab).await, "shop/node-rack/0:Good 1:Good 2:Good");
    assert_eq!(storage_nodes(&lab.data().await), [1, 2, 3, 4].map(worker));
}

#[tokio::test]
async fn unusable_names_the_missing_part_of_longhorn() {
    let lab = Lab::with_longhorn().await;
    let why = async || lab.data().await.unusable.unwrap();
    lab.remove(&lab.ready_pod("longhorn-system", "csi-provisioner"));
    assert!(why().await.contains("csi-provisioner"));
    for number in 1..=4 {
        let closed = json!({"spec": {"allowScheduling": false}});
        lab.edit(&path("nodes", &node(number)), closed);
    }
    assert!(why().await.contains("no schedulable node"));
    lab.remove(&lab.ready_pod("longhorn-system", "longhorn-manager"));
    assert!(why().await.contains("longhorn-manager"));
}

#[tokio::test]
async fn claim_with_read_write_many_is_reported_as_shared() {
    let lab = Lab::with_longhorn().await;
    for (mode, expected) in [
        ("ReadWriteOnce", &[][..]),
        ("ReadWriteMany", &["default/db"]),
    ] {
        let modes = json!({"spec": {"accessModes": [mode]}});
        lab.edit("/api/v1/persistentvolumes/pv-db", modes);
        assert_eq!(
            Vec::from_iter(lab.data().await.details.shared_claims),
            expected
        );
    }
}
