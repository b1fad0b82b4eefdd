//! Longhorn's objects as its manager writes them.

use super::*;

pub(super) const EARLIER: &str = "2026-01-01T00:00:00Z";

pub(super) fn path(plural: &str, name: &str) -> String {
    format!("/apis/longhorn.io/v1beta2/namespaces/longhorn-system/{plural}/{name}")
}

pub(super) fn replica_path(number: u32) -> String {
    path("replicas", &format!("vol-r-{number}"))
}

impl Lab {
    /// A lab with Longhorn on all workers. The claim `db` is attached to worker 1 and has replicas on workers 1 to 3.
    pub(super) async fn with_longhorn() -> Self {
        let lab = Self::start().await;
        lab.store().groups.push("longhorn.io");
        for app in ["longhorn-manager", "csi-provisioner"] {
            lab.ready_pod("longhorn-system", app);
        }
        let condition = |name| json!({"type": name, "status": "True", "reason": "", "message": ""});
        let conditions = json!([condition("Ready"), condition("Schedulable")]);
        for number in 1..=4 {
            let disk = json!({"conditions": conditions, "diskUUID": format!("disk-{number}")});
            let spec = json!({"allowScheduling": true, "evictionRequested": false});
            let status = json!({"conditions": conditions, "diskStatus": {"default-disk": disk}});
            lab.longhorn_object("nodes", &node(number), spec, status);
        }
        let source = json!({"csi": {"driver": "driver.longhorn.io", "volumeHandle": "vol"}});
        lab.volume("db", "Bound", source);
        let spec = json!({"numberOfReplicas": 3, "size": "1073741824"});
        let status = json!({"state": "attached", "actualSize": 1000, "conditions": null});
        lab.longhorn_object("volumes", "vol", spec, status);
        let spec = json!({"volumeName": "vol", "nodeID": node(1), "active": true});
        let status =
            json!({"currentState": "running", "replicaModeMap": {}, "rebuildStatus": null});
        lab.longhorn_object("engines", "vol-e-0", spec, status);
        for number in 1..=3 {
            lab.replica(number, EARLIER, "RW");
        }
        lab
    }

    /// Adds a replica on a worker, and sets its mode in the engine's status.
    pub(super) fn replica(&self, number: u32, healthy_at: &str, mode: &str) {
        let name = format!("vol-r-{number}");
        let spec = json!({
            "volumeName": "vol", "nodeID": node(number), "diskID": format!("disk-{number}"),
            "active": true, "healthyAt": healthy_at, "lastHealthyAt": healthy_at, "failedAt": "",
        });
        self.longhorn_object("replicas", &name, spec, json!({"currentState": "running"}));
        self.set_engine_status(json!({"replicaModeMap": {name: mode}}));
    }

    pub(super) fn set_engine_status(&self, status: Value) {
        self.set(&path("engines", "vol-e-0"), "status", status);
    }

    pub(super) fn detach(&self) {
        self.set(&path("volumes", "vol"), "status.state", "detached");
        self.set(&path("engines", "vol-e-0"), "spec.nodeID", "");
        self.set_engine_status(json!({"currentState": "stopped", "replicaModeMap": null}));
    }

    fn longhorn_object(&self, plural: &str, name: &str, spec: Value, status: Value) {
        let metadata = json!({"name": name, "namespace": "longhorn-system", "annotations": {}});
        let object = json!({"metadata": metadata, "spec": spec, "status": status});
        self.api.put(&path(plural, name), object);
    }
}
