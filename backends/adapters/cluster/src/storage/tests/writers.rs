use super::*;
use quorate_manifest::manifest::Failover;

#[tokio::test]
async fn only_evicted_pods_whose_volumes_can_move_are_deleted_by_force() {
    let mut manifest = Manifest::clone(&manifest());
    manifest.spec.failover = Some(Failover {
        volumes: true,
        ..Failover::default()
    });
    let lab = Lab::with(manifest).await;
    let pod = |name: &str, owner: &str, number| {
        let path = lab.ready_pod("default", name);
        let owner = json!({"apiVersion": "apps/v1", "kind": owner, "name": name, "uid": "1", "controller": true});
        let volume = json!({"name": "data", "persistentVolumeClaim": {"claimName": name}});
        let spec = json!({"nodeName": node(number), "containers": [], "volumes": [volume], "terminationGracePeriodSeconds": 0});
        lab.edit(
            &path,
            json!({"metadata": {"ownerReferences": [owner]}, "spec": spec}),
        );
        path
    };
    let [live, evicted, bare] = ["live", "evicted", "bare"].map(|it| pod(it, "StatefulSet", 1));
    lab.set(
        &evicted,
        "metadata.deletionTimestamp",
        "2026-01-01T00:00:00Z",
    );
    lab.set(&bare, "metadata.ownerReferences", json!([]));
    lab.volume("local", "Bound", json!({"hostPath": {"path": "/data"}}));
    let staying = [
        bare,
        pod("local", "StatefulSet", 1),
        pod("daemon", "DaemonSet", 1),
        pod("other", "ReplicaSet", 2),
    ];
    assert_eq!(
        json!(lab.data().await.writers),
        json!({"shop/w/1": ["default/evicted", "default/live"], "shop/w/2": ["default/other"]})
    );
    let last_grace = || lab.store().bodies.last().unwrap()["gracePeriodSeconds"].clone();
    lab.change(Verb::Detach, 1).await.unwrap();
    assert!(!lab.has_written(), "its kubelet is back");
    lab.make_unreachable(1);
    lab.change(Verb::Detach, 1).await.unwrap();
    assert!(lab.api.get(&evicted).is_none() && lab.api.get(&live).is_some());
    assert_eq!(last_grace(), 0);
    lab.change(Verb::Evict, 1).await.unwrap();
    assert_eq!(last_grace(), 1);
    assert!(staying.iter().all(|path| lab.api.get(path).is_some()));
}
