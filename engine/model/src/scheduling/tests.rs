//! Nodes and pods of a manifest, as the scheduler gets them.

use super::*;
use quorate_manifest::manifest::Manifest;
use quorate_placement::{Cluster, Node, ResourceList, label};
use serde_json::{Value, json};

fn manifest(kubelet: &Value, workload: &Value) -> Manifest {
    let manifest = json!({
        "apiVersion": "quorate.dev/v1", "kind": "Cluster", "metadata": {"name": "shop"},
        "spec": {
            "kubernetes": {"version": "1.35.2", "kubelet": kubelet},
            "providers": [{"name": "aws", "type": "aws"}],
            "nodePools": [{
                "name": "gpu", "provider": "aws", "roles": ["worker"], "machineType": "m7g.large",
                "taints": [{"key": "gpu", "value": "yes", "effect": "NoSchedule"}],
                "extendedResources": {"nvidia.com/gpu": 2},
            }],
            "storage": {"engine": "longhorn"},
            "workloads": [workload],
        },
    });
    serde_json::from_value(manifest).expect("a manifest")
}

fn node(manifest: &Manifest) -> Node {
    let site = NodeSite {
        machine: "shop/gpu/1",
        region: "r",
        zone: "z",
        machine_type: None,
    };
    pool_node(manifest, &manifest.spec.node_pools[0], &site)
}

#[test]
fn builtin_addons_take_their_part_of_a_node() {
    use quorate_manifest::manifest::{BuiltinSettings, Role};
    let mut manifest = manifest(&json!({}), &json!({"name": "web"}));
    let kubernetes = manifest.spec.kubernetes.as_mut().unwrap();
    kubernetes.network_policy = Some(BuiltinSettings::default());
    kubernetes.metrics_server = Some(BuiltinSettings::default());
    for (role, expected) in [
        (Role::Worker, [1_800, 106]),
        (Role::ControlPlane, [1_700, 105]),
    ] {
        manifest.spec.node_pools[0].roles = vec![role];
        let left = node(&manifest).allocatable;
        let names = [ResourceList::CPU, ResourceList::PODS];
        assert_eq!(names.map(|name| left.get(name)), expected);
    }
}

#[test]
fn kubelet_settings_limit_what_is_allocatable() {
    let reserving = json!({
        "maxPods": 30, "kubeReserved": {"cpu": "300m", "memory": "1Gi"},
        "systemReserved": {"cpu": 1}, "evictionHard": {"memory.available": "25%"},
    });
    for (kubelet, expected) in [
        (json!({}), [1_800, (8 << 30) * 9 / 10, 107]),
        (reserving, [700, 5 << 30, 27]),
    ] {
        let left = node(&manifest(&kubelet, &json!({"name": "web"}))).allocatable;
        let names = [ResourceList::CPU, ResourceList::MEMORY, ResourceList::PODS];
        assert_eq!(names.map(|name| left.get(name)), expected);
    }
}

#[test]
fn workload_reaches_a_tainted_pool_by_the_labels_of_real_nodes() {
    let train = json!({
        "name": "train", "extendedResources": {"nvidia.com/gpu": 1}, "spread": {"across": "zone"},
        "nodeSelector": {"quorate.dev/pool": "gpu", "kubernetes.io/arch": "arm64"},
        "tolerations": [{"key": "gpu", "value": "yes"}],
    });
    let manifest = manifest(&json!({}), &train);
    let node = node(&manifest);
    let zones = [label::ZONE, EVICTION_ZONE].map(|key| node.labels[key].as_str());
    assert_eq!(zones, ["aws", "z"]);
    let mut cluster = Cluster::default();
    let node = cluster.add_node(node);
    let train = cluster.add_template(pod_template(&manifest, &manifest.spec.workloads[0]));
    assert_eq!(cluster.fits(train, node), Ok(()));
    assert_eq!(cluster.capacity_for(train, node), 2);
}

#[test]
fn node_has_the_type_of_its_machine_as_a_label() {
    let mut manifest = manifest(&json!({}), &json!({"name": "web"}));
    manifest.spec.node_pools[0].machine_type = Some("cx33".to_owned());
    assert_eq!(
        node(&manifest).labels[crate::kubelet::INSTANCE_TYPE],
        "cx33"
    );
}
