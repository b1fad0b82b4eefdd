//! Tests of how databases are observed. Replica N of `db` is on worker N, and worker 4 is empty.

use super::*;
use quorate_fake_cluster::{FakeMachines, FakeProgram, serve_machines};
use quorate_model::call::DatabaseView;

pub(super) const CLUSTER: &str = "/apis/postgresql.cnpg.io/v1/namespaces/default/clusters/db";
pub(super) const SET: &str = "/apis/apps/v1/namespaces/default/statefulsets/db";
/// Bytes and inodes. Each replica has 2 MB in 10 files.
const ENOUGH_SPACE: &str = "3000000 100";
const CLASS: &str = "/apis/storage.k8s.io/v1/storageclasses/local";
const OPERATOR: &str = "/api/v1/namespaces/cnpg/pods/operator-x";

pub(super) fn pod_path(number: u32) -> String {
    format!("/api/v1/namespaces/default/pods/db-{number}")
}

pub(super) fn claim_path(number: u32) -> String {
    format!("/api/v1/namespaces/default/persistentvolumeclaims/data-db-{number}")
}

pub(super) fn volume_path(worker: u32) -> String {
    format!("/api/v1/persistentvolumes/pv-{worker}")
}

pub(super) fn sender(number: u32, bytes: u64, seconds: f64) -> Value {
    json!({"name": format!("db-{number}"), "state": "streaming", "bytes": bytes, "seconds": seconds})
}

/// Formats the replicas as `db-1@1:Primary`.
fn replicas(database: &DatabaseView) -> String {
    let replicas = database.replicas.iter().map(|it| {
        let machine = it.machine.as_str().trim_start_matches("shop/w/");
        format!("{}@{machine}:{:?}", it.name, it.state)
    });
    replicas.collect::<Vec<_>>().join(" ")
}

impl Lab {
    pub(super) async fn with_cnpg() -> Self {
        let lab = Self::with_replicas(ENOUGH_SPACE).await;
        let cluster = json!({
            "metadata": {"name": "db", "namespace": "default", "uid": "owner", "resourceVersion": "7"},
            "spec": {
                "instances": 3, "storage": {"storageClass": "local", "size": "1Gi"},
                "postgresql": {"synchronous": {"method": "any", "number": 1}},
            },
            "status": {"currentPrimary": "db-1", "targetPrimary": "db-1", "phase": "Cluster in healthy state"},
        });
        lab.api.put(CLUSTER, cluster);
        lab.ready_pod("cnpg", "operator");
        let labels = json!({"app.kubernetes.io/name": "cloudnative-pg"});
        lab.set(OPERATOR, "metadata.labels", labels);
        lab.set_wal_senders(&[sender(2, 0, 0.0), sender(3, 4096, 0.1)]);
        lab
    }

    pub(super) async fn with_stateful_set() -> Self {
        Self::with_free_space(ENOUGH_SPACE).await
    }

    /// A StatefulSet on nodes that report this free space.
    pub(super) async fn with_free_space(free: &str) -> Self {
        let lab = Self::with_replicas(free).await;
        let container = json!({"name": "c", "readinessProbe": {}, "volumeMounts": [{"name": "data", "mountPath": "/d"}]});
        let claim = json!({"metadata": {"name": "data"}, "spec": {"storageClassName": "local"}});
        let annotations = json!({
            "quorate.dev/replicas-needed": "2", "quorate.dev/primary-label": "cnpg.io/instanceRole=primary",
        });
        let set = json!({
            "metadata": {"name": "db", "namespace": "default", "uid": "owner", "annotations": annotations},
            "spec": {
                "replicas": 3, "ordinals": {"start": 1}, "selector": {}, "template": {"spec": {"containers": [container]}},
                "volumeClaimTemplates": [claim],
            },
            "status": {"replicas": 3, "updatedReplicas": 3},
        });
        lab.api.put(SET, set);
        lab
    }

    async fn with_replicas(free: &str) -> Self {
        let output = [
            ("measure local volumes", "2000000 10".to_owned()),
            ("measure free disk space", free.to_owned()),
        ]
        .into();
        let (api, hosts) = serve_machines(FakeMachines {
            output,
            ..FakeMachines::default()
        })
        .await;
        let lab = Self::with_nodes(api, ClusterAccess::new(hosts, manifest()));
        lab.store().groups = vec!["postgresql.cnpg.io", "storage.k8s.io"];
        let class = json!({
            "metadata": {"name": "local"}, "provisioner": "rancher.io/local-path",
            "volumeBindingMode": "WaitForFirstConsumer",
        });
        lab.api.put(CLASS, class);
        for number in 1..=4 {
            let labels = json!({node_lookup::HOSTNAME: node(number)});
            let status = json!({"allocatable": {"pods": "110"}});
            let fields = json!({"metadata": {"labels": labels}, "status": status});
            lab.edit(&node_path(number), fields);
        }
        (1..=3).for_each(|number| lab.add_instance(number, number));
        lab.set_role(1, "primary");
        lab
    }

    /// Adds a ready replica whose pod anti-affinity keeps the other replicas off its node.
    pub(super) fn add_instance(&self, number: u32, worker: u32) {
        let (name, claim) = (format!("db-{number}"), format!("data-db-{number}"));
        let owners = json!([{"apiVersion": "v1", "kind": "Any", "name": "db", "uid": "owner", "controller": true}]);
        self.volume(&worker.to_string(), "Bound", local_on(&node(worker)));
        let reference = json!({"name": claim, "uid": format!("claim-{worker}")});
        self.set(
            &volume_path(worker),
            "spec",
            json!({"claimRef": reference, "persistentVolumeReclaimPolicy": "Delete"}),
        );
        let metadata = json!({
            "name": claim, "namespace": "default", "uid": format!("claim-{worker}"),
            "labels": {"cnpg.io/instanceName": name}, "ownerReferences": owners,
        });
        let spec = json!({"volumeName": format!("pv-{worker}")});
        let object = json!({"metadata": metadata, "spec": spec});
        self.api.put(&claim_path(number), object);
        let mut pod = user_of(&claim);
        let apart = json!({"topologyKey": node_lookup::HOSTNAME, "labelSelector": {"matchLabels": {"app": "db"}}});
        pod["spec"]["affinity"] =
            json!({"podAntiAffinity": {"requiredDuringSchedulingIgnoredDuringExecution": [apart]}});
        pod["metadata"] = json!({"uid": format!("pod-{worker}"), "labels": {"app": "db"}, "ownerReferences": owners});
        pod["status"] = json!({"conditions": [{"type": "Ready", "status": "True"}]});
        self.api.pod(&name, &node(worker), pod);
    }

    pub(super) fn set_role(&self, number: u32, role: &str) {
        let labels = json!({"cnpg.io/instanceRole": role});
        self.set(&pod_path(number), "metadata.labels", labels);
    }

    pub(super) fn set_wal_senders(&self, senders: &[Value]) {
        let response = json!({"replicas": senders, "backups": null});
        self.psql(FakeProgram::Prints(response.to_string()));
    }

    fn psql(&self, program: FakeProgram) {
        let programs = &mut self.store().programs;
        programs.insert("psql".to_owned(), program);
    }

    pub(super) async fn database(&self) -> DatabaseView {
        let [database] = self.data().await.databases.try_into().unwrap();
        database
    }

    pub(super) async fn replicas(&self) -> String {
        replicas(&self.database().await)
    }
}

#[tokio::test]
async fn healthy_databases_of_both_kinds_have_a_primary_and_current_replicas() {
    for lab in [Lab::with_cnpg().await, Lab::with_stateful_set().await] {
        let database = lab.database().await;
        assert_eq!(
            replicas(&database),
            "db-1@1:Primary db-2@2:Current db-3@3:Current"
        );
        assert_eq!((database.desired, database.needed), (3, 2));
        assert_eq!(database.name, "default/db");
        assert_eq!(database.unsettled, None);
        assert_eq!(database.replicas[1].volumes, ["pv-2"]);
        assert_eq!(database.replicas[1].no_successor, None);
        assert_eq!(
            lab.data().await.volumes.len(),
            3,
            "they remain local volumes"
        );
    }
}

#[tokio::test]
async fn replica_is_current_only_if_it_is_ready_and_the_primary_confirms_it() {
    fn unready(lab: &Lab, reason: &str) {
        let container = json!({"name": "c", "image": "", "imageID": "", "ready": false, "restartCount": 0,
            "state": {"waiting": {"reason": reason}}});
        let status = json!({"conditions": [], "containerStatuses": [container]});
        lab.set(&pod_path(3), "status", status);
    }
    let cases: [(Change, &str); 8] = [
        (|lab| lab.set_wal_senders(&[sender(2, 0, 0.0)]), "Unknown"),
        (
            |lab| lab.set_wal_senders(&[sender(3, 1 << 30, 0.1)]),
            "CatchingUp",
        ),
        (
            |lab| lab.set_wal_senders(&[sender(3, 100, 3600.0)]),
            "CatchingUp",
        ),
        (
            |lab| lab.psql(FakeProgram::Fails("recovery is in progress")),
            "Unknown",
        ),
        (|lab| lab.make_unreachable(3), "Unknown"),
        (|lab| unready(lab, "PodInitializing"), "CatchingUp"),
        (|lab| unready(lab, "CrashLoopBackOff"), "Unknown"),
        (
            |lab| {
                lab.remove(&pod_path(3));
                lab.api.pod("db-3-join", &node(3), user_of("data-db-3"));
            },
            "CatchingUp",
        ),
    ];
    for (number, (change, state)) in cases.into_iter().enumerate() {
        let lab = Lab::with_cnpg().await;
        change(&lab);
        let found = lab.replicas().await;
        assert!(
            found.ends_with(&format!("db-3@3:{state}")),
            "{number}: {found}"
        );
    }
}

#[tokio::test]
async fn cluster_is_unsettled_while_its_state_cannot_be_relied_on() {
    let cases: [(Change, &str); 6] = [
        (
            |lab| lab.set(CLUSTER, "status.targetPrimary", "pending"),
            "switchover",
        ),
        (|lab| lab.set_role(1, "replica"), "switchover"),
        (
            |lab| lab.set(CLUSTER, "status.phase", "Something new"),
            "Something new",
        ),
        (
            |lab| lab.annotate(CLUSTER, "cnpg.io/fencedInstances", "[\"*\"]"),
            "fencedInstances",
        ),
        (|lab| lab.remove(OPERATOR), "operator"),
        (
            |lab| lab.psql(FakeProgram::Prints("nonsense".to_owned())),
            "cannot be queried",
        ),
    ];
    for (change, reason) in cases {
        let lab = Lab::with_cnpg().await;
        change(&lab);
        let found = lab.database().await.unsettled.unwrap_or_default();
        assert!(found.contains(reason), "{reason}: {found}");
    }
}

#[tokio::test]
async fn stateful_set_is_unsettled_by_a_wrong_annotation_two_primaries_or_a_rollout() {
    let cases: [(Change, &str); 3] = [
        (
            |lab| lab.annotate(SET, "quorate.dev/replicas-needed", "0"),
            "from 1 to 3",
        ),
        (|lab| lab.set_role(2, "primary"), "exactly one primary"),
        (
            |lab| {
                let status = json!({"updateRevision": "b", "updatedReplicas": 1});
                lab.set(SET, "status", status);
            },
            "rollout",
        ),
    ];
    for (change, reason) in cases {
        let lab = Lab::with_stateful_set().await;
        change(&lab);
        let found = lab.database().await.unsettled.unwrap_or_default();
        assert!(found.contains(reason), "{reason}: {found}");
    }
}

#[tokio::test]
async fn claims_that_the_database_does_not_own_are_not_replicas() {
    let lab = Lab::with_cnpg().await;
    lab.set(&claim_path(3), "metadata.ownerReferences", Value::Null);
    assert_eq!(lab.replicas().await, "db-1@1:Primary db-2@2:Current");

    let lab = Lab::with_stateful_set().await;
    lab.set(SET, "spec.replicas", 2);
    assert_eq!(lab.replicas().await, "db-1@1:Primary db-2@2:Current");
    lab.set(SET, "metadata.annotations", Value::Null);
    assert_eq!(lab.data().await.databases, []);
}

#[tokio::test]
async fn successor_needs_another_node_with_capacity_and_a_volume() {
    fn prepared(lab: &Lab, worker: u32) {
        lab.set(CLASS, "provisioner", "kubernetes.io/no-provisioner");
        lab.volume("free", "Available", local_on(&node(worker)));
        let spec = json!({"claimRef": null, "storageClassName": "local"});
        lab.set("/api/v1/persistentvolumes/pv-free", "spec", spec);
    }
    let cases: [(Change, Option<&str>); 8] = [
        (|lab| lab.make_unreachable(4), Some("no other node")),
        (
            |lab| lab.set(&node_path(4), "spec.unschedulable", true),
            Some("no other node"),
        ),
        (
            |lab| lab.set(&node_path(4), "status.allocatable.cpu", "100m"),
            Some("no other node"),
        ),
        (
            |lab| lab.set(CLASS, "volumeBindingMode", "Immediate"),
            Some("WaitForFirstConsumer"),
        ),
        (|lab| lab.remove(CLASS), Some("does not exist")),
        (|lab| prepared(lab, 3), Some("available PersistentVolumes")),
        (|lab| prepared(lab, 4), None),
        // The replica's own pod does not keep its successor out of that topology domain.
        (
            |lab| {
                let labels = json!({node_lookup::HOSTNAME: node(2)});
                lab.set(&node_path(4), "metadata.labels", labels);
            },
            None,
        ),
    ];
    for (number, (change, reason)) in cases.into_iter().enumerate() {
        let lab = Lab::with_cnpg().await;
        change(&lab);
        let found = lab.database().await.replicas.remove(1).no_successor;
        assert_eq!(found.is_some(), reason.is_some(), "{number}: {found:?}");
        assert_contains(&found.unwrap_or_default(), reason.unwrap_or_default());
    }
}

#[tokio::test]
async fn primary_whose_pod_is_not_ready_is_not_retired() {
    for lab in [Lab::with_cnpg().await, Lab::with_stateful_set().await] {
        let conditions = json!([{"type": "Ready", "status": "False"}]);
        lab.set(&pod_path(1), "status.conditions", conditions);
        let database = lab.database().await;
        let refusal = database.reason_not_to_retire(&database.replicas[0].machine);
        assert!(refusal.is_some_and(|it| it.contains("its primary db-1 is not ready")));
    }
}
