//! Adapts local-path-provisioner, which creates a directory on a node for each volume.

use crate::addons::manifest_text::parse_objects;
use crate::addons::release_edits::{adapt_probes, container, find_object, unexpected_manifest};
use crate::api::CONTROL_PLANE;
use quorate_model::call::ApiError;
use quorate_model::graph::builtin::PROVISIONER_TOLERATION;
use serde_json::{Value, json};

/// The name of the provisioner's StorageClass.
pub(super) const CLASS: &str = "local-path";
/// The annotation of a default StorageClass.
pub(super) const IS_DEFAULT: &str = "storageclass.kubernetes.io/is-default-class";

const NAME: &str = "local-path-provisioner";
/// The image of the pods that create and delete directories. Upstream specifies no tag.
const HELPER_IMAGE: &str = "docker.io/library/busybox";
const HELPER_TAG: &str = "1.37.0";

pub(super) fn adapt(objects: &mut Vec<Value>, is_default: bool) -> Result<(), ApiError> {
    move_to_kube_system(objects);
    let class = find_object(objects, "StorageClass", CLASS)?;
    class["metadata"]["annotations"][IS_DEFAULT] = json!(is_default.to_string());
    // On the replacement of a lost machine, a `hostPath` volume would be an empty directory. A `local` volume fails to
    // mount instead, so no database starts without its data.
    class["metadata"]["annotations"]["defaultVolumeType"] = json!("local");
    adapt_helper(find_object(objects, "ConfigMap", "local-path-config")?)?;

    let deployment = find_object(objects, "Deployment", NAME)?;
    adapt_probes(container(deployment, NAME)?);
    // `Recreate` would wait for a pod on a lost node.
    deployment["spec"]["strategy"] = json!({"rollingUpdate": {"maxSurge": 0, "maxUnavailable": 1}});
    let pod = &mut deployment["spec"]["template"]["spec"];
    let tolerate = |condition: &str| {
        json!({
            "key": format!("node.kubernetes.io/{condition}"), "operator": "Exists",
            "effect": "NoExecute", "tolerationSeconds": PROVISIONER_TOLERATION.as_secs(),
        })
    };
    let control_plane = json!({"key": CONTROL_PLANE, "operator": "Exists"});
    pod["tolerations"] = json!([
        control_plane,
        tolerate("not-ready"),
        tolerate("unreachable")
    ]);
    pod["affinity"]["nodeAffinity"]["preferredDuringSchedulingIgnoredDuringExecution"] =
        json!([{"weight": 100, "preference": {"matchExpressions": [control_plane]}}]);
    Ok(())
}

/// The provisioner's helper pods mount host paths. `kube-system` is already exempt from Pod Security admission, whereas
/// adding another exemption would restart the API servers.
fn move_to_kube_system(objects: &mut Vec<Value>) {
    let relocate = |named: &mut Value| {
        if let Some(namespace) = named.get_mut("namespace") {
            *namespace = json!("kube-system");
        }
    };
    objects.retain(|it| it["kind"] != "Namespace");
    for object in objects {
        relocate(&mut object["metadata"]);
        let subjects = object.get_mut("subjects").and_then(Value::as_array_mut);
        subjects.into_iter().flatten().for_each(relocate);
    }
}

fn adapt_helper(config: &mut Value) -> Result<(), ApiError> {
    const KEY: &str = "helperPod.yaml";
    let text = config["data"][KEY].as_str().unwrap_or_default();
    let mut pod = parse_objects(text)?.pop().unwrap_or_default();
    let image = pod.pointer_mut("/spec/containers/0/image");
    let image = image.ok_or_else(|| unexpected_manifest(KEY))?;
    if *image == HELPER_IMAGE {
        *image = json!(format!("{HELPER_IMAGE}:{HELPER_TAG}"));
    }
    // Otherwise the nodes of a pool with a NoExecute taint would get no volumes.
    pod["spec"]["tolerations"] = json!([{"operator": "Exists"}]);
    config["data"][KEY] = json!(pod.to_string());
    Ok(())
}
