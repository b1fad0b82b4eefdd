//! Counts the pods of the manifest's workloads, as a real API server reports them.

use crate::cluster_api::ClusterApi;
use crate::http::KubeApiRequest;
use quorate_manifest::manifest::Workload;
use serde_json::Value;

/// Returns how many of a workload's desired pods are not ready, or `None` if the API does not respond or the workload
/// is not deployed.
pub(crate) async fn missing_pods(api: &ClusterApi, workload: &Workload) -> Option<u32> {
    let request = KubeApiRequest {
        method: "GET",
        path: &list_path(workload),
        body: None,
    };
    match api.request(&request).await.ok()? {
        (200, list) => count_missing(&list),
        _ => None,
    }
}

/// Returns the path that lists, in all namespaces, the objects with the kind and name that `quorate objects` prints.
fn list_path(workload: &Workload) -> String {
    let object = workload.object.as_ref();
    let kind = if object.map_or(workload.is_stateful(), |it| it.kind == "StatefulSet") {
        "statefulsets"
    } else {
        "deployments"
    };
    let name = object.map_or(&workload.name, |it| &it.name);
    format!("/apis/apps/v1/{kind}?fieldSelector=metadata.name%3D{name}")
}

fn count_missing(list: &[u8]) -> Option<u32> {
    let list: Value = serde_json::from_slice(list).ok()?;
    let missing = |object: &Value| {
        // The API omits a count of zero.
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
        assert_eq!(count_missing(list), Some(3));
        assert_eq!(
            count_missing(br#"{"items": []}"#),
            None,
            "it is not deployed"
        );
    }
}
