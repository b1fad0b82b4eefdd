use super::*;
use crate::{ClaimRecovery, ClaimRestore, RestoreTarget, RestoredClaim, VolumeBackupClient};
use k8s_openapi::jiff::Timestamp;
use quorate_fake_cluster::{FakeMachines, serve_machines};
use quorate_model::call::BackupGap;
use std::net::Ipv4Addr;
use std::sync::{Arc, LazyLock};

const VOLUME: &str = "/api/v1/persistentvolumes/pv-db";
const CLAIM: &str = "/api/v1/namespaces/default/persistentvolumeclaims/db";
const POD: &str = "/api/v1/namespaces/default/pods/db";

/// Worker 2 has no machine.
static ADDRESSES: LazyLock<Vec<(ResourceId, Ipv4Addr)>> = LazyLock::new(|| {
    [control_plane(1), worker(1)]
        .map(|it| (it, Ipv4Addr::LOCALHOST))
        .into()
});

/// A cluster with the claim `default/db` on a worker. The claim's backup `aaa…` is older than the backups of another
/// cluster and of another claim. `files` is the content that nodes report for the volume's directory.
async fn cluster(volume_on: u32, files: &str) -> Lab {
    let snapshots = [("a", 1, "7.u1"), ("b", 2, "8.u1"), ("c", 3, "7.u0")].map(|(id, day, host)| {
        json!({"id": id.repeat(64), "time": format!("2026-01-0{day}T01:00:00.5+01:00"), "hostname": host, "tags": ["capacity=1Gi"]})
    });
    let output = [
        ("list the backups", json!(snapshots).to_string()),
        ("restore the volume", String::new()),
        ("look for the volume", files.to_owned()),
        ("back up the volumes", "{}".to_owned()),
    ];
    let (api, hosts) = serve_machines(FakeMachines {
        output: output.into(),
        ..FakeMachines::default()
    })
    .await;
    let mut manifest = Manifest::clone(&manifest());
    let backups = json!({"to": "s3://b", "credentials": {"env": "A"}, "password": {"env": "B"}});
    manifest.spec.volume_backups = serde_json::from_value(backups).unwrap();
    let lab = Lab {
        api: api.clone(),
        access: ClusterAccess::new(hosts, Arc::new(manifest)),
    };
    api.store.lock().unwrap().groups = vec!["storage.k8s.io", "postgresql.cnpg.io"];
    api.node(&node(1), "10.88.0.4", json!({}));
    lab.set(&node_path(1), "status.allocatable.pods", "110");
    api.put(
        "/api/v1/namespaces/default",
        json!({"metadata": {"name": "default"}}),
    );
    add_volume(&lab, volume_on);
    // Simulates the controller that binds volumes.
    tokio::spawn(async move {
        loop {
            if let Some(volume) = api.store.lock().unwrap().objects.get_mut(VOLUME) {
                volume["status"] = json!({"phase": "Bound"});
            }
            tokio::time::sleep(Duration::from_millis(20)).await;
        }
    });
    lab
}

fn add_volume(lab: &Lab, on: u32) {
    lab.volume("db", "Bound", super::local::local_on(&node(on)));
    lab.set(VOLUME, "spec.claimRef.uid", "u1");
    let metadata = json!({"namespace": "default", "name": "db", "uid": "u1"});
    lab.api.put(CLAIM, json!({"metadata": metadata, "spec": {"volumeName": "pv-db"}, "status": {"phase": "Bound"}}));
    let mut pod = super::local::user_of("db");
    pod["metadata"] = json!({"ownerReferences": [{"apiVersion": "apps/v1", "kind": "StatefulSet", "name": "db", "uid": "s"}]});
    pod["status"] = json!({"containerStatuses": [{"name": "c", "state": {"running": {}}}]});
    lab.api.pod("db", &node(on), pod);
}

fn client(lab: &Lab) -> VolumeBackupClient<'_, FakeRunner> {
    VolumeBackupClient {
        access: &lab.access,
        addresses: &ADDRESSES,
    }
}

async fn restore(lab: &Lab, target: RestoreTarget<'_>) -> Result<RestoredClaim, ApiError> {
    let request = ClaimRestore {
        claim: "default/db",
        backup: None,
        cluster_uid: Some(7),
        node: None,
    };
    client(lab).restore(&request, target).await
}

fn volume(lab: &Lab) -> PersistentVolume {
    serde_json::from_value(lab.api.get(VOLUME).unwrap()).unwrap()
}

async fn gap(lab: &Lab) -> Option<BackupGap> {
    lab.data().await.backups.unprotected.remove("default/db")
}

#[tokio::test]
async fn claim_is_unprotected_without_a_recent_backup() {
    let lab = Lab::start().await;
    add_volume(&lab, 1);
    assert_eq!(gap(&lab).await, Some(BackupGap::NotConfigured));
    let (lab, now) = (cluster(1, "").await, Timestamp::now().as_second());
    for (report, expected) in [
        (json!("garbage"), Some(BackupGap::Missing)),
        (json!({"u0": {"time": now}}), Some(BackupGap::Missing)),
        (
            json!({"u1": {"time": now - 8_000}}),
            Some(BackupGap::Outdated),
        ),
        (
            json!({"u1": {"time": now + 80_000}}),
            Some(BackupGap::Outdated),
        ),
        (json!({"u1": {"time": now - 7_000, "error": "full"}}), None),
    ] {
        let annotations = json!({"quorate.dev/volume-backups": report.to_string()});
        lab.set(&node_path(1), "metadata.annotations", annotations);
        assert_eq!(gap(&lab).await, expected, "{report}");
    }
    let backups = lab.data().await.backups;
    assert!(backups.lacks_etcd && backups.failures["default/db"] == "full");
}

#[tokio::test]
async fn cloudnative_pg_needs_its_own_backup() {
    let lab = cluster(1, "").await;
    for path in [POD, CLAIM] {
        lab.set(path, "metadata.labels", json!({"cnpg.io/cluster": "db"}));
    }
    for (phase, expected) in [("failed", Some(BackupGap::Database)), ("completed", None)] {
        let backup = json!({"metadata": {"namespace": "default"}, "spec": {"cluster": {"name": "db"}},
            "status": {"phase": phase, "stoppedAt": Timestamp::now().to_string()}});
        lab.api.put(
            "/apis/postgresql.cnpg.io/v1/namespaces/default/backups/b",
            backup,
        );
        assert_eq!(gap(&lab).await, expected);
    }
    lab.store().unlistable = vec!["backups"];
    assert_eq!(gap(&lab).await, Some(BackupGap::Unknown));
    let claims = client(&lab).prepare_recovery().await.unwrap();
    assert_eq!((claims.pending.len(), claims.databases.len()), (0, 1));
}

#[tokio::test]
async fn backup_that_no_node_reports_has_failed() {
    let results = client(&cluster(2, "").await).back_up().await.unwrap();
    let failed = results.iter().filter(|it| it.error.is_some());
    assert_eq!(
        Vec::from_iter(failed.map(|it| &it.subject)),
        ["default/db", "etcd"]
    );
}

#[tokio::test]
async fn restore_takes_the_claims_own_backup_and_leaves_its_volume_alone() {
    let lab = cluster(1, "").await;
    let error = restore(&lab, RestoreTarget::NewClaim("db"))
        .await
        .unwrap_err();
    assert!(error.detail.contains("already exists") && !lab.has_written());
    let restored = restore(&lab, RestoreTarget::NewClaim("db2")).await.unwrap();
    assert_eq!(restored.backup.short_id(), "aaaaaaaa");
    let claim = lab.api.get(&format!("{CLAIM}2")).unwrap();
    assert!(
        restored
            .path
            .ends_with(claim["spec"]["volumeName"].as_str().unwrap())
    );
    assert_eq!(volumes::directory(&volume(&lab)), Some("/d"));
}

#[tokio::test]
async fn restore_in_place_is_refused_until_the_pod_has_stopped() {
    let lab = cluster(1, "").await;
    let error = restore(&lab, RestoreTarget::InPlace).await.unwrap_err();
    assert!(error.detail.contains("scale its workload to zero") && !lab.has_written());
    lab.remove(POD);
    let restored = restore(&lab, RestoreTarget::InPlace).await.unwrap();
    assert_eq!(volumes::directory(&volume(&lab)), Some(&*restored.path));
    assert_eq!(restored.previous, Some((node(1), "/d".to_owned())));
}

#[tokio::test]
async fn recovery_fences_a_static_volume_until_another_node_has_its_data() {
    let lab = cluster(2, "").await;
    assert_eq!(
        client(&lab).prepare_recovery().await.unwrap().pending,
        ["default/db"]
    );
    assert!(binding::is_fenced(&volume(&lab)));
    client(&lab)
        .recover("default/db", Some(9))
        .await
        .unwrap_err();
    assert!(binding::is_fenced(&volume(&lab)));
    let recovered = client(&lab).recover("default/db", Some(7)).await.unwrap();
    assert!(matches!(recovered, ClaimRecovery::Restored(it) if it.node == node(1)));
    assert!(!binding::is_fenced(&volume(&lab)) && lab.api.get(POD).is_none());
}

#[tokio::test]
async fn recovery_keeps_data_that_has_survived() {
    let lab = cluster(1, "file").await;
    client(&lab).prepare_recovery().await.unwrap();
    client(&lab).recover("default/db", Some(7)).await.unwrap();
    assert_eq!(volumes::directory(&volume(&lab)), Some("/d"));
    assert!(!binding::is_fenced(&volume(&lab)));
}

#[tokio::test]
async fn interrupted_restore_is_finished_only_if_it_has_deleted_the_volume() {
    for (is_deleted, expected) in [(true, "/new"), (false, "/d")] {
        let lab = cluster(1, "file").await;
        let new = binding::relocated(&binding::definition(&volume(&lab)), &node(1), "/new");
        let path = "/api/v1/namespaces/kube-system/configmaps/record";
        let metadata =
            json!({"name": "record", "labels": {"quorate.dev/volume-restore": "binding"}});
        lab.api.put(
            path,
            json!({"metadata": metadata, "data": {"volume": json!(new).to_string()}}),
        );
        if is_deleted {
            lab.remove(VOLUME);
        }
        assert_eq!(
            Vec::from_iter(lab.data().await.backups.restoring),
            ["default/db"]
        );
        client(&lab).recover("default/db", Some(7)).await.unwrap();
        assert_eq!(volumes::directory(&volume(&lab)), Some(expected));
        assert!(lab.api.get(path).is_none());
    }
}
