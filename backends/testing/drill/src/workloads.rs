//! The pods of the manifest's workloads, as a real API server counts them.

use crate::cluster_api::ClusterApi;
use crate::http::KubeApiRequest;
use quorate_manifest::manifest::Workload;
use serde_json::Value;

/// How many of the pods that a workload should have are not ready. None if the API does not answer,
/// or if the workload is not deployed.
pub(crate) async fn missing_pods(api: &ClusterApi, workload: &Workload) -> Option<u32> {
    let ask = KubeApiRequest {
        method: "GET",
        path: &path(workload),
        body: None,
    };
    match api.request(&ask).await.ok()? {
        (200, list) => missing_in(&list),
        _ => None,
    }
}

/// The objects of all namespaces that have the kind and the name which `quorate objects` prints.
fn path(workload: &Workload) -> String {
    let object = workload.object.as_ref();
    let kind = if object.map_or(workload.is_stateful(), |it| it.kind == "StatefulSet") {
        "statefulsets"
    } else {
        "deployments"
    };
    let name = object.map_or(&workload.name, |it| &it.name);
    format!("/apis/apps/v1/{kind}?fieldSelector=metadata.name%3D{name}")
}

fn missing_in(list: &[u8]) -> Option<u32> {
    let list: Value = serde_json::from_slice(list).ok()?;
    let missing = |object: &Value| {
        // The API leaves out a count of zero.
        let ready = object["status"]["readyReplicas"].as_u64().unwrap_or(0);
        let desired = object["spec"]["replicas"].as_u64().unwrap_or(0);
        desired.saturating_sub(ready)
    };
    let objects = list["items"].as_array()?.iter();
    objects
        .map(missing)
        .reduce(u64::saturating_add)?
        .try_into()
        .ok()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn missing_pods_of_all_namespaces_are_added() {
        let list = br#"{"items": [
            {"spec": {"replicas": 3}, "status": {"readyReplicas": 2}},
            {"spec": {"replicas": 2}, "status": {}},
            {"spec": {"replicas": 1}, "status": {"readyReplicas": 2}}
        ]}"#;
        assert_eq!(missing_in(list), Some(3));
        assert_eq!(missing_in(br#"{"items": []}"#), None, "it is not deployed");
    }
}
