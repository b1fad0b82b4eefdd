//! Tests of switchovers and of removing database replicas.

use super::databases::{CLUSTER, claim_path, pod_path, sender, volume_path};
use super::*;

impl Lab {
    /// Returns Quorate's write requests, formatted as `DELETE pods/db-2`.
    pub(super) fn writes(&self) -> Vec<String> {
        let asked = &self.store().requests;
        let writes = asked
            .iter()
            .filter(|it| it.starts_with("PATCH") || it.starts_with("DELETE"));
        let short = writes.map(|it| {
            let words: Vec<_> = it.split('?').next().unwrap().split([' ', '/']).collect();
            format!("{} {}", words[0], words[words.len() - 2..].join("/"))
        });
        short.collect()
    }

    fn bodies(&self) -> Vec<Value> {
        let mut bodies = self.store().bodies.clone();
        // Ignore the etcd status requests that are sent to find a control plane node.
        bodies.retain(|body| *body != json!({}));
        bodies
    }

    pub(super) async fn refused(&self, verb: Verb, number: u32) -> String {
        let error = self.change(verb, number).await.unwrap_err();
        assert_eq!(error.class, ErrorClass::Refused, "{error}");
        error.detail
    }

    /// Starts to retire `db-2`, and stops before the object with this name is deleted.
    async fn retire_until(&self, name: &str) {
        self.store().denied = vec![name.to_owned()];
        self.change(Verb::Retire, 2).await.unwrap_err();
        self.store().denied.clear();
    }

    pub(super) fn release(&self, worker: u32) {
        self.set(&volume_path(worker), "status.phase", "Released");
    }
}

#[tokio::test]
async fn retirement_marks_first_and_deletes_the_claim_before_the_pod() {
    for lab in [Lab::with_cnpg().await, Lab::with_stateful_set().await] {
        lab.done(Verb::Retire, 4).await;
        assert!(!lab.has_written(), "it has no replica");
        lab.busy(Verb::Retire, 2).await;
        let writes = [
            "PATCH nodes/shop-w-2",
            "PATCH persistentvolumes/pv-2",
            "DELETE persistentvolumeclaims/data-db-2",
            "DELETE pods/db-2",
        ];
        assert_eq!(lab.writes(), writes);
        let bodies = lab.bodies();
        assert_eq!(bodies[0]["spec"]["unschedulable"], true);
        assert_eq!(bodies[2]["preconditions"]["uid"], "claim-2");
        assert_eq!(bodies[3]["preconditions"]["uid"], "pod-2");

        // The provisioner deletes the volume, and the successor has the same names.
        lab.remove(&volume_path(2));
        lab.add_instance(2, 4);
        lab.done(Verb::Retire, 2).await;
        assert_eq!(lab.writes(), writes);
        let replicas = "db-1@1:Primary db-2@2:Retired db-2@4:Current db-3@3:Current";
        assert_eq!(lab.replicas().await, replicas);
    }
}

#[tokio::test]
async fn retirement_continues_wherever_it_was_interrupted() {
    for name in ["data-db-2", "db-2"] {
        let lab = Lab::with_cnpg().await;
        lab.retire_until(name).await;
        assert!(lab.replicas().await.contains("db-2@2:Retiring"), "{name}");
        lab.busy(Verb::Retire, 2).await;
        assert_eq!(lab.api.get(&claim_path(2)), None);
        assert_eq!(lab.api.get(&pod_path(2)), None);
        lab.done(Verb::Retire, 2).await;
    }
}

#[tokio::test]
async fn replica_stays_unless_the_others_are_current_and_a_successor_is_schedulable() {
    let cases: [(Change, u32); 4] = [
        (|_| (), 1),
        (
            |lab| lab.set_wal_senders(&[sender(2, 0, 0.0), sender(3, 1 << 30, 9.0)]),
            2,
        ),
        (|lab| lab.make_unreachable(4), 2),
        (|lab| lab.set(CLUSTER, "status.targetPrimary", "db-2"), 2),
    ];
    for (change, worker) in cases {
        let lab = Lab::with_cnpg().await;
        change(&lab);
        lab.refused(Verb::Retire, worker).await;
        assert!(!lab.has_written());
    }
}

#[tokio::test]
async fn marked_replica_stays_after_a_failover_to_it() {
    let lab = Lab::with_cnpg().await;
    lab.retire_until("data-db-2").await;
    let status = json!({"currentPrimary": "db-2", "targetPrimary": "db-2"});
    lab.set(CLUSTER, "status", status);
    lab.set_role(2, "primary");
    lab.set_wal_senders(&[sender(1, 0, 0.0), sender(3, 0, 0.0)]);
    assert!(lab.replicas().await.contains("db-2@2:Primary"));
    lab.refused(Verb::Retire, 2).await;
    assert!(lab.api.get(&claim_path(2)).is_some());
}

#[tokio::test]
async fn retained_volume_counts_until_the_node_is_gone_and_again_for_another_claim() {
    let lab = Lab::with_cnpg().await;
    lab.busy(Verb::Retire, 2).await;
    lab.release(2);
    let data = lab.data().await;
    assert_eq!(data.databases[0].replicas[1].volumes, ["pv-2"]);
    assert_eq!(volume_replicas_of(&data, "pv-2"), ["2:Good"]);
    lab.remove(&node_path(2));
    assert_eq!(lab.replicas().await, "db-1@1:Primary db-3@3:Current");
    assert!(lab.replicas_of("pv-2").await.is_empty());
    lab.set(&volume_path(2), "spec.claimRef.uid", "another");
    assert_eq!(lab.replicas_of("pv-2").await, ["2:Unknown"]);
}

#[tokio::test]
async fn switchover_chooses_a_current_replica_and_starts_no_second_one() {
    let lab = Lab::with_cnpg().await;
    lab.done(Verb::SwitchOver, 2).await;
    lab.set_wal_senders(&[]);
    assert!(lab.busy(Verb::SwitchOver, 1).await.contains("no replica"));
    lab.set_wal_senders(&[sender(2, 0, 0.0), sender(3, 1 << 30, 9.0)]);
    // The fake API has no controller manager to populate this EndpointSlice.
    lab.store().groups.push("discovery.k8s.io");
    let metadata = json!({"name": "db-rw-1", "labels": {"kubernetes.io/service-name": "db-rw"}});
    let path = "/apis/discovery.k8s.io/v1/namespaces/default/endpointslices/db-rw-1";
    lab.api
        .put(path, json!({"metadata": metadata, "addressType": "IPv4"}));
    lab.set(CLUSTER, "status.writeService", "db-rw");
    lab.set(&pod_path(2), "status.podIP", "10.244.2.5");
    let instance = async {
        let deadline = quorate_testing::Deadline::start("the switchover begins");
        while !lab.has_written() {
            deadline.check();
            tokio::time::sleep(std::time::Duration::from_millis(10)).await;
        }
        lab.set(CLUSTER, "status.targetPrimary", "db-2");
        tokio::time::sleep(std::time::Duration::from_millis(600)).await;
        assert_eq!(lab.writes(), ["PATCH db/status"], "it is not promoted yet");
        lab.set(CLUSTER, "status.currentPrimary", "db-2");
    };
    tokio::join!(lab.busy(Verb::SwitchOver, 1), instance);
    let [patch, label, slice] = lab.bodies().try_into().unwrap();
    assert_eq!(slice["endpoints"][0]["addresses"][0], "10.244.2.5");
    assert_eq!(
        label["metadata"]["labels"]["cnpg.io/instanceRole"],
        "primary"
    );
    lab.set_role(2, "replica");
    lab.set(CLUSTER, "status.currentPrimary", "db-1");
    assert_eq!(patch["status"]["targetPrimary"], "db-2");
    assert_eq!(patch["metadata"]["resourceVersion"], "7");

    lab.edit(CLUSTER, patch);
    lab.busy(Verb::SwitchOver, 1).await;
    let status = json!({"currentPrimary": "db-2", "phase": "Cluster in healthy state"});
    lab.set(CLUSTER, "status", status);
    lab.busy(Verb::SwitchOver, 1).await;
    lab.set_role(2, "primary");
    lab.done(Verb::SwitchOver, 1).await;
    assert_eq!(lab.writes().len(), 3);
}

#[tokio::test]
async fn primary_of_a_stateful_set_is_deleted_only_once() {
    let lab = Lab::with_stateful_set().await;
    let mut pod = lab.api.get(&pod_path(1)).unwrap();
    lab.busy(Verb::SwitchOver, 1).await;
    assert_eq!(lab.api.get(&pod_path(1)), None);
    let why = lab.busy(Verb::SwitchOver, 1).await;
    assert_contains(&why, "exactly one primary");
    pod["metadata"]["uid"] = json!("next");
    lab.api.put(&pod_path(1), pod);
    let why = lab.refused(Verb::SwitchOver, 1).await;
    assert_contains(&why, "move the primary yourself");
    lab.set_role(1, "replica");
    lab.set_role(3, "primary");
    lab.done(Verb::SwitchOver, 1).await;
}
