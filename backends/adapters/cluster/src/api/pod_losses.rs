//! Finds the pods that lose work or data when they are evicted.

use super::pod_state::{is_evictable, is_sidecar, is_terminating};
use crate::names::machine_of_node;
use k8s_openapi::api::core::v1::{Pod, PodSpec, Volume};
use kube::ResourceExt as _;
use quorate_model::call::PodLoss;
use quorate_model::resource::ResourceId;
use quorate_model::scheduling::{STORAGE_NAMESPACES, is_disposable_volume, is_safe_to_evict};
use std::collections::{BTreeMap, BTreeSet};
use std::path::Path;

/// Directories for temporary files, sockets and devices.
const TRANSIENT_PATHS: [&str; 8] = [
    "/tmp",
    "/var/tmp",
    "/var/cache",
    "/run",
    "/var/run",
    "/dev",
    "/proc",
    "/sys",
];

/// Returns the losses that evictions would cause on each machine, each with its pod as `namespace/name`.
pub(super) fn by_machine(
    cluster: &str,
    pods: &[Pod],
) -> BTreeMap<ResourceId, BTreeSet<(PodLoss, String)>> {
    let mut result = BTreeMap::<_, BTreeSet<_>>::new();
    for pod in pods {
        let Some(spec) = &pod.spec else { continue };
        let Some(machine) = spec
            .node_name
            .as_ref()
            .and_then(|it| machine_of_node(cluster, it))
        else {
            continue;
        };
        for loss in losses(pod, spec) {
            let name = format!("{}/{}", pod.namespace().unwrap_or_default(), pod.name_any());
            let of_machine = result.entry(machine.clone()).or_default();
            of_machine.insert((loss, name));
        }
    }
    result
}

fn losses(pod: &Pod, spec: &PodSpec) -> Vec<PodLoss> {
    let namespace = pod.metadata.namespace.as_deref().unwrap_or_default();
    if !is_evictable(pod)
        || is_terminating(pod)
        || is_safe_to_evict(pod.annotations())
        || STORAGE_NAMESPACES.contains(&namespace)
    {
        return Vec::new();
    }
    let mut owners = pod.owner_references().iter();
    let work_loss = match owners.find(|owner| owner.controller == Some(true)) {
        Some(owner) => (owner.kind == "Job").then_some(PodLoss::Job),
        None => Some(PodLoss::Pod),
    };
    let volumes = spec.volumes.iter().flatten();
    let data = volumes.filter_map(|volume| volume_loss(pod, spec, volume));
    data.chain(work_loss).collect()
}

fn volume_loss(pod: &Pod, spec: &PodSpec, volume: &Volume) -> Option<PodLoss> {
    if is_disposable_volume(pod.annotations(), &volume.name) {
        return None;
    }
    // Regular init containers run again in the replacement pod, so what they write is not lost.
    let init_containers = spec.init_containers.iter().flatten();
    let sidecars = init_containers.filter(|it| is_sidecar(it));
    let containers = sidecars.chain(&spec.containers);
    let mounts = containers.flat_map(|it| it.volume_mounts.iter().flatten());
    let mut writable = mounts.filter(|it| it.name == volume.name && it.read_only != Some(true));
    if let Some(host) = &volume.host_path {
        return (writable.next().is_some() && !is_transient(&host.path))
            .then_some(PodLoss::HostPath);
    }
    let is_on_disk = volume.empty_dir.as_ref()?.medium.as_deref() != Some("Memory");
    // A pod with a claim keeps its data there, and uses an `emptyDir` as scratch space.
    let mut volumes = spec.volumes.iter().flatten();
    let has_claim = volumes.any(|it| it.persistent_volume_claim.is_some());
    let has_data = !has_claim && writable.any(|it| !is_transient(&it.mount_path));
    (is_on_disk && has_data).then_some(PodLoss::EmptyDir)
}

fn is_transient(path: &str) -> bool {
    let mut transient = TRANSIENT_PATHS.iter();
    transient.any(|directory| Path::new(path).starts_with(directory))
}

#[cfg(test)]
mod tests {
    use super::*;
    use serde_json::{Value, json};

    /// A pod of a Deployment that mounts this volume at `/data`.
    fn pod(mut volume: Value) -> Value {
        volume["name"] = json!("data");
        let owner = json!({"apiVersion": "v1", "kind": "ReplicaSet", "name": "a", "uid": "1", "controller": true});
        let mount = json!({"name": "data", "mountPath": "/data", "readOnly": false});
        json!({
            "metadata": {"name": "a", "namespace": "web", "annotations": {}, "ownerReferences": [owner]},
            "spec": {
                "nodeName": "shop-w-1", "volumes": [volume, {"name": "other"}],
                "containers": [{"name": "a", "volumeMounts": [mount]}],
            },
        })
    }

    fn with(pod: &Value, pointer: &str, value: Value) -> Value {
        let mut pod = pod.clone();
        *pod.pointer_mut(pointer).unwrap() = value;
        pod
    }

    fn found(pod: &Value) -> Vec<(PodLoss, String)> {
        let mut pods = [serde_json::from_value(pod.clone()).unwrap()];
        crate::api::pages::trim_pod(&mut pods[0]);
        let mut all = by_machine("shop", &pods);
        Vec::from_iter(all.remove(&ResourceId::new("shop/w/1")).unwrap_or_default())
    }

    #[test]
    fn each_loss_is_found_until_the_pod_is_declared_safe_to_evict() {
        let (plain, owners) = (pod(json!({})), "/metadata/ownerReferences");
        let job = with(&plain, &format!("{owners}/0/kind"), json!("Job"));
        for (loss, pod) in [
            (
                PodLoss::HostPath,
                pod(json!({"hostPath": {"path": "/runs"}})),
            ),
            (PodLoss::EmptyDir, pod(json!({"emptyDir": {}}))),
            (PodLoss::Pod, with(&plain, owners, json!([]))),
            (PodLoss::Job, job),
        ] {
            assert_eq!(found(&pod), [(loss, "web/a".to_owned())]);
            let safe = json!({"cluster-autoscaler.kubernetes.io/safe-to-evict": "true"});
            assert_eq!(found(&with(&pod, "/metadata/annotations", safe)), []);
        }
    }

    #[test]
    fn volume_that_only_a_sidecar_container_writes_is_a_loss() {
        for (loss, volume) in [
            (PodLoss::HostPath, json!({"hostPath": {"path": "/srv"}})),
            (PodLoss::EmptyDir, json!({"emptyDir": {}})),
        ] {
            let mut pod = pod(volume);
            let mounts = pod["spec"]["containers"][0]["volumeMounts"].take();
            pod["spec"]["initContainers"] = json!([{"name": "b", "volumeMounts": mounts}]);
            assert_eq!(found(&pod), []);
            pod["spec"]["initContainers"][0]["restartPolicy"] = json!("Always");
            assert_eq!(found(&pod), [(loss, "web/a".to_owned())]);
        }
    }

    #[test]
    fn scratch_space_and_pods_that_are_not_evicted_are_no_loss() {
        let host = pod(json!({"hostPath": {"path": "/srv"}}));
        let empty = pod(json!({"emptyDir": {}}));
        let mount = |field| format!("/spec/containers/0/volumeMounts/0/{field}");
        let claim = json!({"name": "db", "persistentVolumeClaim": {"claimName": "db"}});
        let listed =
            json!({"cluster-autoscaler.kubernetes.io/safe-to-evict-local-volumes": "a, data"});
        for pod in [
            pod(json!({"hostPath": {"path": "/run/containerd"}})),
            pod(json!({"emptyDir": {"medium": "Memory"}})),
            with(&host, &mount("readOnly"), json!(true)),
            with(&host, "/metadata/namespace", json!("rook-ceph")),
            with(
                &host,
                "/metadata/ownerReferences/0/kind",
                json!("DaemonSet"),
            ),
            with(&host, "/metadata/annotations", listed),
            with(&empty, &mount("mountPath"), json!("/tmp")),
            with(&empty, "/spec/volumes/1", claim),
        ] {
            assert_eq!(found(&pod), [], "{pod}");
        }
    }
}
