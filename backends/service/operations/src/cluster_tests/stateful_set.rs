//! The data guard and a StatefulSet on local volumes. Replica N of `db` is on worker N, and worker 4 is empty.

use super::{observe, serve};
use quorate_fake_cluster::{FakeApi, merge};
use quorate_manifest::manifest::VolumeConsent;
use quorate_model::call::ClusterView;
use quorate_model::resource::ResourceId;
use quorate_reconcile::data_guard::{DataGuard, Disruption};
use serde_json::{Value, json};

const SET: &str = "/apis/apps/v1/namespaces/default/statefulsets/db";
const HOSTNAME: &str = "kubernetes.io/hostname";

fn edit(api: &FakeApi, path: &str, fields: Value) {
    let mut object = api.get(path).expect(path);
    merge(&mut object, &fields);
    api.put(path, object);
}

fn add_stateful_set(api: &FakeApi) {
    api.store.lock().unwrap().groups = vec!["storage.k8s.io"];
    let class = json!({
        "metadata": {"name": "local"}, "provisioner": "rancher.io/local-path",
        "volumeBindingMode": "WaitForFirstConsumer",
    });
    api.put("/apis/storage.k8s.io/v1/storageclasses/local", class);
    for node in (1..=4).map(|number| format!("shop-w-{number}")) {
        api.node(&node, "10.88.0.4", json!({HOSTNAME: node}));
        let capacity = json!({"status": {"allocatable": {"pods": "110"}}});
        edit(api, &format!("/api/v1/nodes/{node}"), capacity);
    }
    let claim = json!({"metadata": {"name": "data"}, "spec": {"storageClassName": "local"}});
    let container = json!({"name": "c", "readinessProbe": {}, "volumeMounts": [{"name": "data", "mountPath": "/d"}]});
    let template = json!({"spec": {"containers": [container]}});
    let set = json!({
        "metadata": {"name": "db", "namespace": "default", "uid": "owner"},
        "spec": {"replicas": 3, "ordinals": {"start": 1}, "selector": {}, "template": template, "volumeClaimTemplates": [claim]},
        "status": {"replicas": 3, "updatedReplicas": 3},
    });
    api.put(SET, set);
    (1..=3).for_each(|number| add_replica(api, number));
}

/// Adds a ready replica whose pod has an anti-affinity to the other replicas.
fn add_replica(api: &FakeApi, number: u32) {
    let [pod, claim, volume, node] =
        ["db", "data-db", "pv", "shop-w"].map(|it| format!("{it}-{number}"));
    let reference = json!({"name": claim, "namespace": "default", "uid": claim});
    let here = json!({"matchExpressions": [{"key": HOSTNAME, "operator": "In", "values": [node]}]});
    let spec = json!({
        "capacity": {"storage": "1Gi"}, "claimRef": reference, "local": {"path": "/d"},
        "nodeAffinity": {"required": {"nodeSelectorTerms": [here]}},
    });
    api.put(
        &format!("/api/v1/persistentvolumes/{volume}"),
        json!({"metadata": {"name": volume}, "spec": spec, "status": {"phase": "Bound"}}),
    );
    api.put(
        &format!("/api/v1/namespaces/default/persistentvolumeclaims/{claim}"),
        json!({"metadata": reference, "spec": {"volumeName": volume}}),
    );
    let owner = json!({"apiVersion": "apps/v1", "kind": "StatefulSet", "name": "db", "uid": "owner", "controller": true});
    let apart = json!({"topologyKey": HOSTNAME, "labelSelector": {"matchLabels": {"app": "db"}}});
    let fields = json!({
        "metadata": {"uid": pod, "labels": {"app": "db"}, "ownerReferences": [owner]},
        "spec": {
            "volumes": [{"name": "v", "persistentVolumeClaim": {"claimName": claim}}],
            "affinity": {"podAntiAffinity": {"requiredDuringSchedulingIgnoredDuringExecution": [apart]}},
        },
        "status": {"conditions": [{"type": "Ready", "status": "True"}]},
    });
    api.pod(&pod, &node, fields);
}

#[tokio::test]
async fn only_an_annotated_stateful_set_has_its_replica_replaced() {
    const NEEDED: &str = "quorate.dev/replicas-needed";
    let (api, adapter) = serve().await;
    add_stateful_set(&api);
    // The data guard's verdict on the removal of worker 2.
    let removal = async |steps: &[Disruption]| {
        let view = ClusterView {
            data: observe(&adapter, ResourceId::new("shop")).await.data,
            ..ClusterView::default()
        };
        let (mut guard, machine) = (DataGuard::of(&view), ResourceId::new("shop/w/2"));
        for &step in steps {
            let allowed = guard.allow(&machine, step, &VolumeConsent::default());
            allowed.map_err(|refusal| refusal.with_remedy(&machine))?;
            guard.disrupt(&machine, step);
        }
        Ok::<(), String>(())
    };
    let annotate = |all: Value| edit(&api, SET, json!({"metadata": {"annotations": all}}));
    let steps = [
        Disruption::Interrupt,
        Disruption::Retire,
        Disruption::Destroy,
    ];
    annotate(Value::Null);
    let advice = removal(&[Disruption::Destroy]).await.unwrap_err();
    assert!(
        advice.contains("has to move first") && !advice.contains(NEEDED),
        "{advice}"
    );
    annotate(json!({NEEDED: "true"}));
    // An invalid number counts as all replicas, so the drain is blocked.
    let refusal = removal(&steps).await.unwrap_err();
    assert!(refusal.contains("would not be writable"), "{refusal}");
    assert!(refusal.contains("a number from 1 to 3"), "{refusal}");
    annotate(json!({NEEDED: "2"}));
    assert_eq!(removal(&steps).await, Ok(()));
}
