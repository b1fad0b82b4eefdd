//! Tests of the preconditions for removing a database replica, and of what happens to its volume.

use super::databases::{CLUSTER, SET, claim_path, pod_path, volume_path};
use super::*;

impl Lab {
    /// Removes `db-2`. Its successor on worker 4 crashes.
    async fn fail_successor(self) -> Self {
        self.busy(Verb::Retire, 2).await;
        self.release(2);
        self.add_instance(2, 4);
        let container = json!({"name": "c", "image": "", "imageID": "", "ready": false, "restartCount": 3,
            "state": {"waiting": {"reason": "CrashLoopBackOff"}}});
        let status = json!({"startTime": "2026-01-01T00:00:00Z", "containerStatuses": [container]});
        self.set(&pod_path(2), "status", status);
        self.set_ready(2, "False", 0);
        self.store().requests.clear();
        self
    }

    fn set_ready(&self, number: u32, status: &str, minute: u32) {
        let since = format!("2026-01-01T00:0{minute}:00Z");
        let ready = json!({"type": "Ready", "status": status, "lastTransitionTime": since});
        self.set(&pod_path(number), "status.conditions", json!([ready]));
    }

    fn policy(&self, worker: u32) -> Value {
        self.api.get(&volume_path(worker)).unwrap()["spec"]["persistentVolumeReclaimPolicy"].take()
    }

    async fn roll_back(&self, number: u32) -> Result<Reply, ErrorClass> {
        let result = self
            .change_part(Verb::Update, worker(number).replicas())
            .await;
        result.map_err(|it| it.class)
    }

    /// Releases the volume of a worker, and deletes it as the provisioner would.
    async fn release_retained(&self, number: u32) -> CallResult {
        let provisioner = async {
            let path = volume_path(number);
            while self.policy(number) != "Delete"
                || self.api.get(&path).unwrap()["status"]["phase"] != "Released"
            {
                tokio::time::sleep(Duration::from_millis(10)).await;
            }
            self.remove(&path);
            std::future::pending().await
        };
        tokio::select! {
            result = self.change_part(Verb::Update, worker(number).retained_volumes()) => result,
            result = provisioner => result,
        }
    }
}

#[tokio::test]
async fn old_volume_stays_until_the_successor_is_ready() {
    for lab in [Lab::with_cnpg().await, Lab::with_stateful_set().await] {
        let lab = lab.fail_successor().await;
        lab.set(&node_path(2), "spec.unschedulable", false);
        let reason = lab.release_retained(2).await.unwrap_err().detail;
        assert!(
            reason.ends_with("the pod db-2 is in CrashLoopBackOff (container c)"),
            "{reason}"
        );
        assert_eq!(lab.policy(2), "Retain");
        lab.set_ready(2, "True", 1);
        assert_eq!(lab.release_retained(2).await, Ok(Reply::Done));
        assert_eq!(lab.api.get(&volume_path(2)), None);
    }
}

#[tokio::test]
async fn release_keeps_a_volume_whose_own_policy_is_retain() {
    let lab = Lab::with_stateful_set().await;
    lab.set(
        &volume_path(2),
        "spec.persistentVolumeReclaimPolicy",
        "Retain",
    );
    let lab = lab.fail_successor().await;
    lab.set_ready(2, "True", 1);
    assert_eq!(lab.release_retained(2).await, Ok(Reply::Done));
    assert_eq!(lab.policy(2), "Retain");
}

#[tokio::test]
async fn retained_volume_blocks_its_machine_after_the_annotation_is_removed() {
    let lab = Lab::with_stateful_set().await.fail_successor().await;
    lab.set(SET, "metadata.annotations", Value::Null);
    assert_eq!(lab.replicas_of("pv-2").await, ["2:Good"]);
}

#[tokio::test]
async fn rollback_reserves_the_old_volume_first_and_continues_after_an_interruption() {
    for denied in ["", "data-db-2", "db-2"] {
        let lab = Lab::with_stateful_set().await.fail_successor().await;
        lab.store().denied = vec![denied.to_owned()];
        lab.roll_back(2).await.unwrap_err();
        lab.store().denied.clear();
        lab.set(&volume_path(2), "status.phase", "Available");
        assert_eq!(lab.roll_back(2).await, Err(ErrorClass::Busy));
        let mut writes = lab.writes();
        writes.dedup();
        let expected = [
            "PATCH persistentvolumes/pv-4",
            "PATCH persistentvolumes/pv-2",
            "DELETE persistentvolumeclaims/data-db-2",
            "DELETE pods/db-2",
            "PATCH nodes/shop-w-2",
        ];
        assert_eq!(writes, expected, "{denied}");
        let reserved = lab.api.get(&volume_path(2)).unwrap();
        assert_eq!(
            reserved["spec"]["claimRef"],
            json!({"namespace": "default", "name": "data-db-2"})
        );

        // Kubernetes creates the claim again and binds it.
        lab.release(4);
        lab.add_instance(2, 2);
        lab.set_ready(2, "False", 0);
        lab.api.put(&volume_path(2), reserved);
        lab.set(&claim_path(2), "metadata.uid", "third");
        lab.edit(
            &volume_path(2),
            json!({"spec": {"claimRef": {"uid": "third"}}, "status": {"phase": "Bound"}}),
        );
        for worker in [2, 4] {
            assert_eq!(lab.roll_back(worker).await, Ok(Reply::Done));
            lab.release_retained(worker).await.unwrap_err();
            assert_eq!(lab.policy(worker), "Retain");
        }
        lab.set_ready(2, "True", 1);
        for worker in [2, 4] {
            assert_eq!(lab.release_retained(worker).await, Ok(Reply::Done));
        }
        assert_eq!(lab.policy(2), "Delete");
        assert_eq!(
            lab.replicas().await,
            "db-1@1:Primary db-2@2:Current db-3@3:Current"
        );
    }
}

#[tokio::test]
async fn rollback_leaves_a_successor_that_may_have_accepted_writes() {
    let cases: [(Change, _); 4] = [
        (|lab| lab.set_ready(2, "True", 1), Ok(Reply::Done)),
        (|lab| lab.set_ready(2, "False", 2), Ok(Reply::Done)),
        (|lab| lab.set_ready(3, "False", 2), Err(ErrorClass::Refused)),
        (
            |lab| {
                lab.set_role(1, "replica");
                lab.set_role(2, "primary");
            },
            Err(ErrorClass::Refused),
        ),
    ];
    for (number, (change, expected)) in cases.into_iter().enumerate() {
        let lab = Lab::with_stateful_set().await.fail_successor().await;
        change(&lab);
        assert_eq!(lab.roll_back(2).await, expected, "{number}");
        assert!(
            lab.writes().iter().all(|it| it.contains("nodes/")),
            "{number}"
        );
    }
}

#[tokio::test]
async fn unschedulable_successor_is_named_and_keeps_its_pending_claim_in_a_rollback() {
    let lab = Lab::with_stateful_set().await.fail_successor().await;
    lab.remove(&volume_path(4));
    lab.set(&claim_path(2), "spec.volumeName", Value::Null);
    let condition = json!({"type": "PodScheduled", "status": "False", "message": "Insufficient cpu. preemption: no"});
    let status = json!({"conditions": [condition], "containerStatuses": null});
    lab.edit(
        &pod_path(2),
        json!({"spec": {"nodeName": null}, "status": status}),
    );
    assert_eq!(
        lab.database().await.why_incomplete(&|_| true).unwrap(),
        "the database default/db lacks a replica: the pod db-2 is unschedulable: Insufficient cpu"
    );
    assert_eq!(lab.roll_back(2).await, Err(ErrorClass::Busy));
    assert_eq!(
        lab.writes(),
        ["PATCH persistentvolumes/pv-2", "PATCH nodes/shop-w-2"]
    );
}

#[tokio::test]
async fn replica_stays_without_a_readiness_probe_on_its_container() {
    let lab = Lab::with_stateful_set().await;
    let mut main = json!({"name": "c", "volumeMounts": [{"name": "data", "mountPath": "/d"}]});
    let set_container = |main: &Value| {
        let containers = json!([main, {"name": "exporter", "readinessProbe": {}}]);
        lab.set(SET, "spec.template.spec.containers", containers);
    };
    set_container(&main);
    let why = lab.refused(Verb::Retire, 2).await;
    assert_contains(&why, "no readiness probe");
    assert!(!lab.has_written());
    main["readinessProbe"] = json!({});
    set_container(&main);
    lab.busy(Verb::Retire, 2).await;
}

#[tokio::test]
async fn replica_stays_unless_its_data_is_known_to_fit() {
    for (free, expected) in [
        ("1000000 100", "shop/w/4 can spare"),
        ("", "shop/w/4 is unknown"),
    ] {
        let lab = Lab::with_free_space(free).await;
        let reason = lab.refused(Verb::Retire, 2).await;
        assert!(reason.contains(expected), "{reason}");
        assert!(!lab.has_written());
    }
}

#[tokio::test]
async fn replica_stays_if_its_claim_is_larger_than_the_disk_of_a_node() {
    let lab = Lab::with_cnpg().await;
    lab.set(CLUSTER, "spec.storage.size", "200Gi");
    lab.set(
        &node_path(4),
        "status.allocatable",
        json!({"ephemeral-storage": "35Gi"}),
    );
    let reason = lab.refused(Verb::Retire, 2).await;
    assert!(reason.contains("shop-w-4, which has 35 GiB"), "{reason}");
    assert_contains(&reason, "quorate.dev/ignore-claim-size=true");
    lab.annotate(CLUSTER, "quorate.dev/ignore-claim-size", "true");
    lab.busy(Verb::Retire, 2).await;
}
