//! Rook's objects and Ceph's responses. OSD number N is on worker N.

use super::*;
use quorate_fake_cluster::FakeProgram;

pub(super) const CLUSTER: &str =
    "/apis/ceph.rook.io/v1/namespaces/rook-ceph/cephclusters/rook-ceph";
pub(super) const OPERATOR: &str = "/api/v1/namespaces/rook-ceph/pods/rook-ceph-operator-x";
/// The pool that keeps its single replica at the provider `far`, where worker 3 is.
pub(super) const FAR: &str = "replicated-far";

pub(super) fn deployment_path(name: &str) -> String {
    format!("/apis/apps/v1/namespaces/rook-ceph/deployments/{name}")
}

pub(super) fn pool_path(name: &str) -> String {
    format!("/apis/ceph.rook.io/v1/namespaces/rook-ceph/cephblockpools/{name}")
}

/// A placement group with 10 objects of 100 bytes.
pub(super) fn group(id: &str, state: &str, up: &[u32], acting: &[u32], complete: &[u32]) -> Value {
    let complete: Vec<_> = complete.iter().map(u32::to_string).collect();
    json!({
        "pgid": id, "state": state, "up": up, "acting": acting, "avail_no_missing": complete,
        "stat_sum": {"num_bytes": 1000, "num_objects": 10, "num_objects_degraded": 0,
            "num_objects_misplaced": 0},
    })
}

/// The placement group 1.0, all of whose acting OSDs have every object.
pub(super) fn complete(state: &str, up: &[u32], acting: &[u32]) -> Value {
    group("1.0", state, up, acting, acting)
}

pub(super) fn clean(id: &str, osds: &[u32]) -> Value {
    group(id, "active+clean", osds, osds, &[])
}

/// The placement group of [`FAR`] on OSD 3, with only the object that `rbd pool init` writes.
pub(super) fn empty_far(state: &str) -> Value {
    let mut group = group("2.0", state, &[3], &[3], &[]);
    group["stat_sum"]["num_bytes"] = json!(19);
    group["stat_sum"]["num_objects"] = json!(1);
    group
}

/// The placement group of [`FAR`] as shown by a manager that has never received a report about it.
pub(super) fn unknown_far() -> Value {
    let mut group = group("2.0", "unknown", &[], &[], &[]);
    group["stat_sum"]["num_bytes"] = json!(0);
    group["stat_sum"]["num_objects"] = json!(0);
    group
}

impl Lab {
    pub(super) async fn with_ceph() -> Self {
        let lab = Self::start().await;
        lab.install_ceph();
        lab
    }

    /// Installs Ceph with an OSD on each worker and monitors on workers 1 to 3. The claim `ceph` is in the default
    /// pool.
    pub(super) fn install_ceph(&self) {
        self.store().groups.push("ceph.rook.io");
        let mut manifest = Manifest::clone(&manifest());
        manifest.spec.storage = serde_json::from_value(json!({"engine": "rook-ceph"})).unwrap();
        self.api
            .put(CLUSTER, crate::addons::storage(&manifest).remove(0));
        self.ready_pod("rook-ceph", "rook-ceph-operator");
        for name in ["replicated", FAR] {
            let managers = json!([{"manager": "quorate", "operation": "Apply"}]);
            let pool = json!({"metadata": {"name": name, "managedFields": managers}, "spec": {}});
            self.api.put(&pool_path(name), pool);
        }
        for (name, number) in [("a", 1), ("b", 2), ("c", 3)] {
            self.daemon("mon", name, number, json!({}));
        }
        for number in 1..=4 {
            let id = number.to_string();
            self.daemon("osd", &id, number, json!({"ceph-osd-id": id}));
        }
        self.ceph_volume("ceph", "replicated");
        self.osds(&[1, 2, 3, 4], &[], &[]);
        self.monitors("abc", "abc");
        self.groups(&[
            clean("1.0", &[1, 2, 3]),
            clean("1.1", &[3, 1, 2]),
            empty_far("active+clean"),
        ]);
    }

    pub(super) fn daemon(&self, kind: &str, id: &str, number: u32, mut labels: Value) {
        let name = format!("rook-ceph-{kind}-{id}");
        labels["app"] = json!(format!("rook-ceph-{kind}"));
        labels["ceph_daemon_id"] = json!(id);
        let pod = json!({"nodeSelector": {node_lookup::HOSTNAME: node(number)}, "containers": []});
        let spec = json!({"selector": {}, "template": {"spec": pod}});
        let deployment = json!({"spec": spec,
            "metadata": {"name": name, "labels": labels, "creationTimestamp": "2020-01-01T00:00:00Z"}});
        self.api.put(&deployment_path(&name), deployment);
    }

    pub(super) fn ceph_volume(&self, claim: &str, pool: &str) {
        let source = json!({"driver": "rook-ceph.rbd.csi.ceph.com", "volumeHandle": "h",
            "volumeAttributes": {"clusterID": "rook-ceph", "pool": pool}});
        self.volume(claim, "Bound", json!({"csi": source}));
    }

    /// Sets the OSDs. Those in `down` are down, and those in `out` are out with weight 0.
    pub(super) fn osds(&self, all: &[u32], down: &[u32], out: &[u32]) {
        let pool = |id: u32, name: &str, size: u32| {
            json!({"pool": id, "pool_name": name, "type": 1, "size": size, "min_size": size - size / 2,
                "application_metadata": {"rbd": {}}, "read_balance": {"score_acting": "INFINITE"}})
        };
        let flag = |but: &[u32], id| u8::from(!but.contains(id));
        let osd = |id| json!({"osd": id, "up": flag(down, id), "in": flag(out, id), "up_from": 8});
        let osds: Vec<_> = all.iter().map(osd).collect();
        let map = json!({"pools": [pool(1, "replicated", 3), pool(2, FAR, 1)], "osds": osds});
        let map = map.to_string().replace("\"INFINITE\"", "inf");
        self.set_ceph_program("osd dump", FakeProgram::Prints(map));
        let items = all.iter().flat_map(|id| {
            let weight = if out.contains(id) { 0.0 } else { 0.1953 };
            [
                json!({"id": -1 - i64::from(*id), "name": node(*id), "type": "host", "children": [id]}),
                json!({"id": id, "name": format!("osd.{id}"), "type": "osd", "crush_weight": weight}),
            ]
        });
        let far = json!({"id": -9, "name": "far", "type": "region", "children": [-4]});
        self.set_ceph_response(
            "osd tree",
            json!({"nodes": items.chain([far]).collect::<Vec<_>>(), "stray": []}),
        );
    }

    /// Sets the monitors in the monitor map and in the quorum. Each letter is one monitor.
    pub(super) fn monitors(&self, map: &str, quorum: &str) {
        let map: Vec<_> = map.chars().map(|name| json!({"name": name})).collect();
        let quorum: Vec<_> = quorum.chars().collect();
        self.set_ceph_response(
            "quorum_status",
            json!({"quorum_names": quorum, "monmap": {"mons": map}}),
        );
    }

    pub(super) fn groups(&self, groups: &[Value]) {
        self.set_ceph_response("pg ls", json!({"pg_ready": true, "pg_stats": groups}));
    }

    pub(super) fn set_ceph_response(&self, command: &str, response: Value) {
        self.set_ceph_program(command, FakeProgram::Prints(response.to_string()));
    }

    pub(super) fn set_ceph_program(&self, command: &str, program: FakeProgram) {
        let programs = &mut self.store().programs;
        programs.insert(format!("ceph {command}"), program);
    }

    /// Sets the behavior of the program that queries Ceph, for all queries.
    pub(super) fn set_query_program(&self, program: FakeProgram) {
        let programs = &mut self.store().programs;
        programs.insert("python3".to_owned(), program);
    }

    /// Returns the commands that have changed Ceph since the previous call.
    pub(super) fn ceph_changes(&self) -> Vec<String> {
        std::mem::take(&mut self.store().commands)
    }
}
