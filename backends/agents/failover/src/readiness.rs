//! Marks a pod as not ready once its node is gone (lost for a long time), almost a minute before Kubernetes would. The
//! kubelet reverts this when it reaches the API server again.

use crate::writes::ObjectPatch;
use k8s_openapi::api::core::v1::Pod;
use k8s_openapi::apimachinery::pkg::apis::meta::v1::Time;
use serde_json::json;

pub(crate) fn is_ready(pod: &Pod) -> bool {
    let mut conditions = pod.status.iter().flat_map(|it| &it.conditions).flatten();
    conditions.any(|it| it.type_ == "Ready" && it.status == "True")
}

/// Returns the patch. It includes the UID, so the API server refuses it for another pod with the same name.
pub(crate) fn not_ready_patch(namespace: &str, name: &str, uid: &str) -> ObjectPatch {
    let condition = json!({
        "type": "Ready",
        "status": "False",
        "reason": "QuorateNodeLost",
        "message": "A majority of the control plane nodes does not reach its node.",
        "lastTransitionTime": Time(jiff::Timestamp::now()),
    });
    ObjectPatch {
        path: format!("/api/v1/namespaces/{namespace}/pods/{name}/status"),
        content_type: "application/strategic-merge-patch+json",
        body: json!({"metadata": {"uid": uid}, "status": {"conditions": [condition]}}),
    }
}
