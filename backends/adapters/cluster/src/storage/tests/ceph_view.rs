use super::ceph_objects::{
    CLUSTER, FAR, OPERATOR, clean, deployment_path, empty_far, group, unknown_far,
};
use super::*;
use quorate_fake_cluster::FakeProgram;
use quorate_model::call::VolumeSystem;

const NO_QUORUM: FakeProgram = FakeProgram::Fails(
    "Traceback (most recent call last):\nrados.TimedOut: [errno 110] RADOS timed out",
);

#[tokio::test]
async fn groups_on_the_same_machines_are_one_volume_and_so_are_the_monitors() {
    let lab = Lab::with_ceph().await;
    lab.groups(&[
        clean("1.0", &[1, 2, 3]),
        clean("1.1", &[3, 1, 2]),
        clean("1.2", &[1, 2, 4]),
    ]);
    let data = lab.data().await;
    assert_eq!(data.engine, Some(StorageEngine::RookCeph));
    assert_eq!((&data.unread, &data.unusable), (&None, &None));
    assert_eq!(storage_nodes(&data), [1, 2, 3, 4].map(worker));
    let expected = [
        (VolumeSystem::Ceph, 2000, "1:Good 2:Good 3:Good"),
        (VolumeSystem::Ceph, 1000, "1:Good 2:Good 4:Good"),
        (VolumeSystem::CephMonitors, 0, "1:Good 2:Good 3:Good"),
    ];
    assert_eq!(data.volumes.len(), expected.len());
    for (volume, (system, bytes, replicas)) in data.volumes.iter().zip(expected) {
        assert_eq!((volume.system, volume.bytes), (system, bytes));
        assert_eq!((volume.desired, volume.needed), (3, 2));
        assert_eq!(replicas_text(volume), replicas);
    }
    assert!(data.volumes.iter().all(|it| it.claims == ["default/ceph"]));
    let asked = lab.store().requests.join("\n");
    assert_contains(&asked, "%2Fvar%2Flib%2Frook%2Frook-ceph%2Frook-ceph.config");
}

#[tokio::test]
async fn only_an_osd_with_every_object_has_a_good_replica() {
    let lab = Lab::with_ceph().await;
    type Osds = &'static [u32];
    #[rustfmt::skip]
    let cases: [(&str, Osds, Osds, Osds, Osds, &str); 8] = [
        // state, up, acting, without missing objects, down
        ("active+remapped+backfilling", &[1, 2, 4], &[1, 2, 3], &[1, 2, 3, 4], &[],
            "1:Good 2:Good 3:Good 4:Rebuilding"),
        ("active+recovering+degraded", &[1, 2, 3], &[1, 2, 3], &[1, 2], &[], "1:Good 2:Good 3:Rebuilding"),
        ("active+undersized+degraded", &[1, 2], &[1, 2], &[1, 2], &[3], "1:Good 2:Good 3:Unknown"),
        ("undersized+degraded+peered", &[1], &[1], &[1], &[2, 3], "1:Good 2:Unknown 3:Unknown"),
        // The statistics are a few seconds older than the OSD map.
        ("active+clean", &[1, 2, 3], &[1, 2, 3], &[], &[3], "1:Good 2:Good 3:Unknown"),
        ("stale+undersized+degraded+peered", &[1], &[1], &[1], &[1, 2], "1:Unknown 2:Unknown"),
        ("remapped+peering", &[1, 2, 4], &[1, 2, 4], &[], &[], "1:Unknown 2:Unknown 3:Unknown 4:Unknown"),
        ("unknown", &[], &[], &[], &[3], "1:Unknown 2:Unknown 3:Unknown 4:Unknown"),
    ];
    for (state, up, acting, whole, down, expected) in cases {
        lab.osds(&[1, 2, 3, 4], down, &[]);
        lab.groups(&[group("1.0", state, up, acting, whole)]);
        assert_eq!(lab.replicas_of("replicated").await, [expected], "{state}");
    }
}

#[tokio::test]
async fn replicas_stay_with_a_machine_that_has_neither_node_nor_deployment() {
    let lab = Lab::with_ceph().await;
    lab.remove(&node_path(3));
    lab.remove(&deployment_path("rook-ceph-osd-3"));
    lab.monitors("abc", "ab");
    lab.daemon("mon", "d", 4, json!({}));
    lab.daemon("mon", "e", 1, json!({"mon_canary": "true"}));
    let data = lab.data().await;
    assert_eq!(
        volume_replicas_of(&data, "replicated"),
        ["1:Good 2:Good 3:Unknown"]
    );
    assert_eq!(
        volume_replicas_of(&data, "monitors"),
        ["1:Good 2:Good 3:Unknown 4:Rebuilding"]
    );
}

#[tokio::test]
async fn pool_of_a_provider_counts_with_a_volume_or_with_data() {
    let lab = Lab::with_ceph().await;
    assert_eq!(lab.replicas_of(FAR).await.len(), 0);
    lab.groups(&[clean("2.0", &[3])]);
    assert_eq!(lab.replicas_of(FAR).await, ["3:Good"]);
    lab.groups(&[empty_far("active+clean")]);
    lab.ceph_volume("near", FAR);
    let data = lab.data().await;
    assert_eq!(volume_replicas_of(&data, FAR), ["3:Good"]);
    assert_eq!(data.volumes[0].claims, ["default/near"]);
}

#[tokio::test]
async fn pool_of_a_provider_that_has_not_reported_its_size_counts_at_that_provider() {
    let lab = Lab::with_ceph().await;
    lab.osds(&[1, 2, 3, 4], &[3], &[]);
    lab.groups(&[unknown_far()]);
    let data = lab.data().await;
    assert_eq!(volume_replicas_of(&data, FAR), ["3:Unknown"]);
    assert!(data.volumes[0].unused);
    lab.ceph_volume("near", FAR);
    assert!(!lab.data().await.volumes[0].unused);
}

#[tokio::test]
async fn ceph_without_a_complete_response_is_unread_on_every_worker() {
    fn prints(text: &str) -> FakeProgram {
        FakeProgram::Prints(text.to_owned())
    }
    let obstacles: [(Change, &str); 7] = [
        (
            |lab| lab.set_query_program(NO_QUORUM),
            "respond: rados.TimedOut",
        ),
        (|lab| lab.set_query_program(prints("")), "incomplete"),
        (
            |lab| lab.set_query_program(FakeProgram::BreaksAfter("{".to_owned())),
            "was lost",
        ),
        (
            |lab| lab.set_ceph_program("pg ls", FakeProgram::Fails("no mgr")),
            "`ceph pg ls`: no mgr",
        ),
        (
            |lab| lab.set_ceph_program("pg ls", prints("{}")),
            "missing field",
        ),
        (
            |lab| lab.set_ceph_response("pg ls", json!({"pg_ready": false})),
            "does not know all",
        ),
        (|lab| lab.remove(OPERATOR), "operator is not running"),
    ];
    for (obstacle, why) in obstacles {
        let lab = Lab::with_ceph().await;
        lab.remove(&node_path(3));
        lab.remove(&deployment_path("rook-ceph-osd-4"));
        obstacle(&lab);
        let data = lab.data().await;
        assert!(data.unread.as_ref().unwrap().contains(why), "{data:?}");
        assert_eq!(storage_nodes(&data), [1, 2, 3, 4].map(worker));
    }
}

#[tokio::test]
async fn ceph_that_never_had_an_osd_is_unusable_and_not_unread() {
    let lab = Lab::with_ceph().await;
    (1..=4).for_each(|id| lab.remove(&deployment_path(&format!("rook-ceph-osd-{id}"))));
    lab.remove("/api/v1/persistentvolumes/pv-ceph");
    lab.osds(&[], &[], &[]);
    lab.set_ceph_program("pg ls", FakeProgram::Fails("no mgr"));
    let data = lab.data().await;
    assert_eq!(data.unread, None);
    assert!(data.unusable.unwrap().contains("no running OSD"));

    lab.set_query_program(NO_QUORUM);
    let data = lab.data().await;
    assert_eq!((&data.unread, data.nodes.len()), (&None, 0));
    assert!(data.unusable.unwrap().contains("has not started yet"));

    lab.set(CLUSTER, "status.ceph.capacity.bytesTotal", 1);
    assert!(lab.data().await.unread.is_some(), "it had one");
}

#[tokio::test]
async fn unusable_names_an_idle_provisioner_and_inactive_groups() {
    let lab = Lab::with_ceph().await;
    let name = "rook-ceph.rbd.csi.ceph.com-ctrlplugin";
    lab.api
        .put(&deployment_path(name), json!({"metadata": {"name": name}}));
    assert!(lab.data().await.unusable.unwrap().contains(name));
    lab.set(&deployment_path(name), "status.readyReplicas", 1);
    assert_eq!(lab.data().await.unusable, None);
    lab.groups(&[group("1.0", "undersized+peered", &[1], &[1], &[1])]);
    let why = lab.data().await.unusable.unwrap();
    assert!(why.starts_with("1 of 1 placement groups"), "{why}");
}
