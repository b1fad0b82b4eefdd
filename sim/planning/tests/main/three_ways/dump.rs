//! The objects that kubectl would list in a cluster that runs a design.

use crate::kubernetes_fixtures::webhook_configuration;
use quorate_kubernetes::Objects;
use quorate_model::scheduling::topology_node;
use quorate_placement::{ResourceList, label};
use quorate_planning::design::Design;
use serde_json::{Value, json};

/// Returns `objects` together with the design's nodes, and with pods on the nodes to which the design pins them.
pub(super) fn dump(design: &Design, objects: &[Value]) -> Objects {
    let ready = json!([{"type": "Ready", "status": "True"}]);
    let nodes = design.nodes().iter().map(|node| {
        let node = topology_node(&design.manifest, node);
        let cpu = format!("{}m", node.allocatable.get(ResourceList::CPU));
        json!({"apiVersion": "v1", "kind": "Node", "spec": {"taints": node.taints},
            "metadata": {"name": node.labels[label::HOSTNAME], "labels": node.labels},
            "status": {"allocatable": {"cpu": cpu, "memory": "14Gi", "pods": 110}, "conditions": ready}})
    });
    let mut all: Vec<Value> = nodes.collect();
    for (at, workload) in design.manifest.spec.workloads.iter().enumerate() {
        let name = &workload.name;
        let is_own = |it: &&Value| it["apiVersion"] == "apps/v1" && it["metadata"]["name"] == *name;
        let mut owner = objects.iter().find(is_own).expect("its object").clone();
        if owner["kind"] == "Deployment" {
            owner["metadata"]["ownerReferences"] = references_to(&owner);
            owner["kind"] = "ReplicaSet".into();
            all.push(owner.clone());
        }
        for ((_, number), node) in design.kept_volumes.pods.range((at, 0)..(at + 1, 0)) {
            let mut spec = owner["spec"]["template"]["spec"].clone();
            spec["nodeName"] = all[*node]["metadata"]["name"].clone();
            if owner["spec"]["volumeClaimTemplates"].is_array() {
                let claim = json!({"claimName": format!("data-{name}-{number}")});
                spec["volumes"] = json!([{"name": "data", "persistentVolumeClaim": claim}]);
            }
            all.extend(local_volume(name, &spec).into_iter().flatten());
            all.push(json!({"apiVersion": "v1", "kind": "Pod", "spec": spec,
                "metadata": {"name": format!("{name}-{number}"), "namespace": name,
                    "labels": {"app": name}, "ownerReferences": references_to(&owner)},
                "status": {"phase": "Running", "conditions": ready}}));
        }
    }
    all.push(webhook_configuration("Mutating", &[]));
    let others = objects
        .iter()
        .filter(|it| it["kind"] != "PersistentVolumeClaim");
    all.extend(others.cloned());
    let mut dump = Objects::default();
    dump.read(&mut json!(all).to_string().as_bytes())
        .expect("a dump");
    dump
}

/// The claim of a pod, bound to a volume on the pod's node.
fn local_volume(namespace: &str, pod: &Value) -> Option<[Value; 2]> {
    let name = pod["volumes"][0]["persistentVolumeClaim"]["claimName"].as_str()?;
    let on_node = json!({"key": label::HOSTNAME, "operator": "In", "values": [pod["nodeName"]]});
    Some([
        json!({"apiVersion": "v1", "kind": "PersistentVolumeClaim",
            "metadata": {"name": name, "namespace": namespace},
            "spec": {"accessModes": ["ReadWriteOnce"], "volumeName": name}, "status": {"phase": "Bound"}}),
        json!({"apiVersion": "v1", "kind": "PersistentVolume", "metadata": {"name": name},
            "spec": {"accessModes": ["ReadWriteOnce"], "local": {"path": "/data"},
                "nodeAffinity": {"required": {"nodeSelectorTerms": [{"matchExpressions": [on_node]}]}}}}),
    ])
}

fn references_to(owner: &Value) -> Value {
    json!([{"apiVersion": "apps/v1", "kind": owner["kind"], "name": owner["metadata"]["name"], "controller": true}])
}
