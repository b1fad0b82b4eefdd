//! Tests that move the volume of the pod `db` off worker 1. They simulate Kubernetes' controllers.

use super::*;
use quorate_fake_cluster::{FakeMachines, serve_machines};
use quorate_model::mesh::{MeshKey, MeshPeer};
use std::sync::Arc;

const VOLUME: &str = "/api/v1/persistentvolumes/pv-db";
const CLAIM: &str = "/api/v1/namespaces/default/persistentvolumeclaims/db";
const POD: &str = "/api/v1/namespaces/default/pods/db";
const SET: &str = "/apis/apps/v1/namespaces/default/statefulsets/db";
const HOSTNAME: &str = node_lookup::HOSTNAME;
const ENOUGH_SPACE: &str = "9000000 100";

async fn lab(free: &str, may_interrupt: &str) -> Lab {
    let output = [
        ("measure local volumes", "2000000 10"),
        ("measure free disk space", free),
        ("install a package", ""),
        ("receive local volumes", "7460 secret"),
        ("send local volumes", "done"),
        ("flush local volumes", ""),
    ];
    let output = output.map(|(title, text)| (title, text.to_owned())).into();
    let (api, hosts) = serve_machines(FakeMachines {
        output,
        ..FakeMachines::default()
    })
    .await;
    let mut manifest = Manifest::clone(&manifest());
    manifest.spec.volumes.may_interrupt = vec![may_interrupt.to_owned()];
    let lab = Lab::with_nodes(api, ClusterAccess::new(hosts, Arc::new(manifest)));
    for number in 1..=4 {
        let fields = json!({"metadata": {"labels": {HOSTNAME: node(number)}}, "status": {"allocatable": {"pods": "9"}}});
        lab.edit(&node_path(number), fields);
    }
    add_volume(&lab, "db", "/volumes/db");
    lab.api.put(
        CLAIM,
        json!({"metadata": {"name": "db"}, "status": {"phase": "Bound"}}),
    );
    lab.api.put(SET, json!({"metadata": {"name": "db"}, "spec": {"replicas": 1, "selector": {}, "template": {}}}));
    add_pod(&lab, "db", 1, "True");
    lab
}

fn add_volume(lab: &Lab, name: &str, path: &str) {
    let term =
        json!({"matchExpressions": [{"key": HOSTNAME, "operator": "In", "values": [node(1)]}]});
    lab.volume(name, "Bound", json!({"local": {"path": path}, "nodeAffinity": {"required": {"nodeSelectorTerms": [term]}}}));
}

fn add_pod(lab: &Lab, name: &str, number: u32, ready: &str) {
    let owner = json!({"apiVersion": "apps/v1", "kind": "StatefulSet", "name": "db", "uid": "set", "controller": true});
    let fields = json!({
        "metadata": {"ownerReferences": [owner]},
        "spec": {"volumes": [{"name": "data", "persistentVolumeClaim": {"claimName": name}}]},
        "status": {"conditions": [{"type": "Ready", "status": ready}]},
    });
    lab.api.pod(name, &node(number), fields);
}

/// Makes one call that may move the volume to this worker. Returns the error message, or an empty string on success.
async fn move_to(lab: &Lab, target: u32) -> String {
    let mut call = call(Verb::Evacuate, &worker(1), &[control_plane(1)]);
    (call.target, call.kind) = (worker(1).volume("pv-db"), Kind::StorageNode);
    let peer = MeshPeer {
        machine: worker(target),
        key: MeshKey([0; 32]),
        address: std::net::Ipv4Addr::LOCALHOST,
        port: 1,
        underlay: String::new(),
        dial_out: false,
        public: None,
        private: None,
        pods: None,
    };
    call.peers = [peer].into_iter().collect();
    let bind = async {
        loop {
            if lab.api.get(VOLUME).is_some() {
                lab.set(VOLUME, "status.phase", "Bound");
            }
            tokio::time::sleep(Duration::from_millis(10)).await;
        }
    };
    tokio::select! {
        result = lab.access.change_storage_node(&call) => result.err().map_or_else(String::new, |it| it.detail),
        never = bind => never,
    }
}

#[tokio::test]
async fn both_copies_are_protected_until_the_pod_is_ready_and_the_claim_is_never_deleted() {
    let lab = lab(ENOUGH_SPACE, "default/db").await;
    let why = move_to(&lab, 2).await;
    assert_contains(&why, "has not created its pod yet; the previous copy stays");
    // The orchestrator can be killed between the deletion and the creation of a PersistentVolume.
    lab.remove(VOLUME);
    assert_eq!(lab.replicas_of("pv-db").await, ["1:Good", "2:Good"]);
    add_pod(&lab, "db", 2, "True");
    assert_eq!(move_to(&lab, 2).await, "");
    assert_eq!(lab.replicas_of("pv-db").await, ["2:Good"]);
    assert!(lab.api.get(CLAIM).is_some());
}

#[tokio::test]
async fn a_move_continues_from_a_record_in_the_released_format() {
    let lab = lab(ENOUGH_SPACE, "default/db").await;
    let end =
        |number| json!({"machine": worker(number), "nodeUid": null, "meshAddress": "10.88.0.4"});
    let record = json!({
        "id": 17, "state": {"phase": "binding", "round": 1, "isReturn": false}, "source": end(1), "target": end(2),
        "volumes": [lab.api.get(VOLUME)], "claims": ["default/db"], "capacity": 9, "usage": {"bytes": 2, "files": 1},
        "controllers": [], "undoes": null,
    });
    let path = "/api/v1/namespaces/kube-system/configmaps/quorate-volume-move-17";
    let metadata =
        json!({"name": "quorate-volume-move-17", "labels": {"quorate.dev/volume-move": "binding"}});
    lab.api.put(
        path,
        json!({"metadata": metadata, "data": {"move.json": record.to_string()}}),
    );
    lab.remove(VOLUME);
    lab.remove(POD);
    assert_eq!(move_to(&lab, 2).await, "");
    assert_eq!(
        lab.api.get(VOLUME).unwrap()["spec"]["local"]["path"],
        "/volumes/db.moved-17"
    );
    assert_eq!(lab.api.get(path), None);
}

#[tokio::test]
async fn a_pod_is_not_stopped_without_space_permission_budget_or_ready_siblings() {
    let protect: Change = |lab| lab.store().protected_pods.push("db".to_owned());
    let add_sibling: Change = |lab| add_pod(lab, "second", 3, "False");
    let pin: Change = |lab| {
        let pod = json!({"nodeName": "a", "containers": []});
        lab.set(SET, "spec.template.spec", pod);
    };
    let cases: [(&str, &str, Change, &str); 6] = [
        ("1000000 100", "default/db", |_| {}, "can spare 1 MiB"),
        ("9000000 5", "default/db", |_| {}, "can spare 5 inodes"),
        (
            ENOUGH_SPACE,
            "default/other",
            |_| {},
            "spec.volumes.mayInterrupt",
        ),
        (ENOUGH_SPACE, "default/db", protect, "db-pdb"),
        (ENOUGH_SPACE, "", add_sibling, "second of the same workload"),
        (ENOUGH_SPACE, "default/db", pin, "nodeName"),
    ];
    for (free, may_interrupt, change, expected) in cases {
        let lab = lab(free, may_interrupt).await;
        change(&lab);
        let before = [POD, VOLUME].map(|path| lab.api.get(path));
        let why = move_to(&lab, 2).await;
        assert!(why.contains(expected), "{why}");
        assert_eq!([POD, VOLUME].map(|path| lab.api.get(path)), before);
    }
}

#[tokio::test]
async fn a_volume_that_cannot_move_says_why() {
    let cases: [(Change, &str); 4] = [
        (
            |lab| lab.set(POD, "metadata.ownerReferences", Value::Null),
            "has no controller",
        ),
        (
            |lab| lab.set(VOLUME, "spec.volumeMode", "Block"),
            "is not a `local` or",
        ),
        (
            |lab| add_volume(lab, "logs", "/volumes/db/logs"),
            "shares its directory with pv-logs",
        ),
        (
            |lab| lab.annotate(VOLUME, "meta.helm.sh/release-name", "db"),
            "managed by Helm",
        ),
    ];
    for (change, expected) in cases {
        let lab = lab(ENOUGH_SPACE, "").await;
        change(&lab);
        let group = lab.data().await.volume_groups.remove(0);
        let why = group.placement.unwrap_err();
        assert!(why.contains(expected), "{why}");
    }
}

#[tokio::test]
async fn the_volumes_of_a_pod_move_together_and_so_do_unused_ones() {
    let lab = lab(ENOUGH_SPACE, "").await;
    for name in ["idle-a", "idle-b", "wal"] {
        add_volume(&lab, name, &format!("/volumes/{name}"));
    }
    let volumes =
        ["db", "wal"].map(|it| json!({"name": it, "persistentVolumeClaim": {"claimName": it}}));
    lab.set(POD, "spec.volumes", volumes);
    let groups = lab.data().await.volume_groups;
    let groups = Vec::from_iter(
        groups
            .iter()
            .map(|it| format!("{} {}", it.volumes.join("+"), it.interrupts)),
    );
    assert_eq!(groups, ["pv-db+pv-wal true", "pv-idle-a+pv-idle-b false"]);
}

#[test]
#[ignore = "needs root and rsync"]
fn rsync_copies_changes_that_keep_size_and_time_and_detects_a_writer() {
    let run = |arguments: &[&str]| {
        let mut command = std::process::Command::new("unshare");
        command.args(["--mount", "--net", "--pid", "--fork", "--mount-proc"]);
        command
            .args(arguments)
            .current_dir(env!("CARGO_MANIFEST_DIR"))
            .output()
    };
    if !run(&["rsync", "--version"]).is_ok_and(|it| it.status.success()) {
        return quorate_testing::skip("needs root and rsync");
    }
    let directory = tempfile::tempdir().unwrap();
    let script = "src/storage/tests/volume_transfer.sh";
    let output = run(&["bash", script, directory.path().to_str().unwrap()]).unwrap();
    assert!(output.status.success(), "{output:?}");
}
