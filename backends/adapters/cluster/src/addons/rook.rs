//! Ceph with Rook: the operator's release, the Ceph cluster, its pools and storage classes.
//!
//! Objects: <https://rook.io/docs/rook/v1.20/CRDs/Cluster/ceph-cluster-crd/>.

use super::versions::version_numbers;
use quorate_manifest::manifest::{Domain, StorageEngine};
use quorate_model::resource::LocalVolumes;
use quorate_model::scheduling::storage_key;
use serde_json::{Value, json};

pub(crate) const NAMESPACE: &str = "rook-ceph";
/// The pool of the default storage class.
pub(crate) const POOL: &str = "replicated";
/// The label of a node that is being evacuated. It keeps new monitors off the node.
pub(crate) const EVACUATING: &str = "quorate.dev/evacuating";
const CLASS: &str = quorate_manifest::manifest::StorageEngine::RookCeph.class();

/// Whether a release such as `v1.20.6` is 1.18 or later, where Ceph's CSI drivers have their own operator.
fn is_at_least_1_18(version: &str) -> bool {
    version_numbers(version).is_none_or(|numbers| numbers[..] >= [1, 18][..])
}

pub(super) fn release_urls(version: &str) -> Vec<String> {
    let project = "https://raw.githubusercontent.com/rook/rook";
    let files = ["crds", "common", "csi-operator", "operator"].into_iter();
    let files = files.filter(|file| *file != "csi-operator" || is_at_least_1_18(version));
    files
        .map(|file| format!("{project}/{version}/deploy/examples/{file}.yaml"))
        .collect()
}

/// The Ceph image for a Rook release. Rook 1.19 refuses Ceph 18, and Rook 1.18 is the last release that can upgrade it.
/// Since Ceph 19.2.6, Linux before 7.0 cannot mount volumes with the new keys (Rook's documentation, "CephX key
/// rotation").
fn ceph_image(version: &str) -> &'static str {
    if is_at_least_1_18(version) {
        "quay.io/ceph/ceph:v19.2.3"
    } else {
        "quay.io/ceph/ceph:v18.2.4"
    }
}

/// CRUSH's name for a failure domain (<https://docs.ceph.com/en/reef/rados/operations/crush-map/>).
fn bucket(spread: Domain) -> &'static str {
    match spread {
        Domain::Node => "host",
        Domain::Zone => "zone",
        Domain::Region | Domain::Provider => "region",
    }
}

/// Returns the Ceph cluster with its pools and StorageClasses: one for all nodes, and one for each provider in `local`
/// that can hold two replicas. Ceph never lets the only OSD of a placement group stop, so a pool with one replica would
/// prevent Rook from updating that OSD. `version` is Rook's version.
pub(super) fn cluster(
    local: &[LocalVolumes],
    replicas: u32,
    spread: Domain,
    version: &str,
) -> Vec<Value> {
    let label = storage_key(StorageEngine::RookCeph, spread);
    let placement = |app: &str| {
        json!({"topologySpreadConstraints": [{
            "maxSkew": 1, "topologyKey": label, "whenUnsatisfiable": "ScheduleAnyway",
            "labelSelector": {"matchLabels": {"app": app}},
        }]})
    };
    let mut monitors = placement("rook-ceph-mon");
    monitors["nodeAffinity"] = json!({"requiredDuringSchedulingIgnoredDuringExecution": {
        "nodeSelectorTerms": [{"matchExpressions": [{"key": EVACUATING, "operator": "DoesNotExist"}]}],
    }});
    let ceph = json!({
        "apiVersion": "ceph.rook.io/v1", "kind": "CephCluster",
        "metadata": {"name": NAMESPACE, "namespace": NAMESPACE},
        "spec": {
            "cephVersion": {"image": ceph_image(version)},
            "dataDirHostPath": "/var/lib/rook",
            "mon": {"count": 3, "allowMultiplePerNode": false},
            "mgr": {"count": 2},
            "dashboard": {"enabled": false},
            "storage": {"useAllNodes": true, "useAllDevices": true},
            "placement": {"mon": monitors, "mgr": placement("rook-ceph-mgr")},
            "disruptionManagement": {"managePodBudgets": true},
        },
    });
    let mut objects = vec![ceph, pool(POOL, bucket(spread), replicas, None)];
    objects.push(class(CLASS, POOL, true));
    objects.extend(manager_pool(replicas, spread, version));
    for LocalVolumes {
        provider,
        replicas: size,
        ..
    } in local.iter().filter(|it| it.replicas > 1)
    {
        let name = format!("{POOL}-{provider}");
        objects.push(pool(&name, "host", *size, Some(provider)));
        objects.push(class(&class_of(provider), &name, false));
    }
    objects
}

/// Ceph's own pool `.mgr`, which by default may have all replicas in one failure domain. Ceph usually creates it before
/// Rook does, so Rook has to be allowed to change its CRUSH rule.
fn manager_pool(replicas: u32, spread: Domain, version: &str) -> Option<Value> {
    let changes_rules = version_numbers(version).is_none_or(|it| it[..] >= [1, 15][..]);
    let mut pool = pool("builtin-mgr", bucket(spread), replicas, None);
    pool["spec"]["name"] = json!(".mgr");
    pool["spec"]["enableCrushUpdates"] = json!(true);
    (replicas > 1 && changes_rules).then_some(pool)
}

/// The StorageClass that keeps all replicas at `provider`.
pub(crate) fn class_of(provider: &str) -> String {
    format!("{CLASS}-{provider}")
}

/// The provider at which the pool with this name keeps all replicas.
pub(crate) fn provider_of(pool: &str) -> Option<&str> {
    pool.strip_prefix(POOL)?.strip_prefix('-')
}

fn pool(name: &str, domain: &str, size: u32, root: Option<&str>) -> Value {
    let mut pool = json!({
        "apiVersion": "ceph.rook.io/v1", "kind": "CephBlockPool",
        "metadata": {"name": name, "namespace": NAMESPACE},
        "spec": {
            "failureDomain": domain,
            "replicated": replicated(u64::from(size)),
        },
    });
    if let Some(root) = root {
        pool["spec"]["crushRoot"] = json!(root);
    }
    pool
}

/// Returns the `spec.replicated` field of a CephBlockPool.
pub(crate) fn replicated(size: u64) -> Value {
    json!({"size": size, "requireSafeReplicaSize": size > 1})
}

/// Keeps the live pool size and Ceph release if the new object has lower ones. When a pool shrinks, Ceph deletes
/// replicas immediately, and the remaining ones may be on the node that is being removed. Ceph cannot be downgraded.
pub(super) fn prevent_downgrade(object: &mut Value, live: &Value) {
    let size = |pool: &Value| pool["spec"]["replicated"]["size"].as_u64();
    if let (Some(new), Some(old)) = (size(object), size(live))
        && new < old
    {
        object["spec"]["replicated"] = replicated(old);
    }
    let image = |cluster: &Value| cluster["spec"]["cephVersion"]["image"].clone();
    let release = |image: Value| version_numbers(image.as_str()?.rsplit_once(':')?.1);
    if release(image(live)) > release(image(object)) {
        object["spec"]["cephVersion"]["image"] = image(live);
    }
}

fn class(name: &str, pool: &str, is_default: bool) -> Value {
    let mut parameters = json!({
        "clusterID": NAMESPACE, "pool": pool, "imageFormat": "2", "imageFeatures": "layering",
        "csi.storage.k8s.io/fstype": "ext4",
    });
    for (message, secret) in [
        ("provisioner", "provisioner"),
        ("controller-expand", "provisioner"),
        ("controller-publish", "provisioner"),
        ("node-stage", "node"),
    ] {
        let key = format!("csi.storage.k8s.io/{message}-secret");
        parameters[format!("{key}-name")] = json!(format!("rook-csi-rbd-{secret}"));
        parameters[format!("{key}-namespace")] = json!(NAMESPACE);
    }
    let mut class = json!({
        "apiVersion": "storage.k8s.io/v1", "kind": "StorageClass",
        "metadata": {"name": name},
        "provisioner": format!("{NAMESPACE}.rbd.csi.ceph.com"),
        "allowVolumeExpansion": true,
        "reclaimPolicy": "Delete",
        "parameters": parameters,
    });
    if is_default {
        let annotation = "storageclass.kubernetes.io/is-default-class";
        class["metadata"]["annotations"] = json!({annotation: "true"});
    }
    class
}
