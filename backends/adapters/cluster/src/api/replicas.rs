//! Reads the desired and the ready replicas of Deployments and StatefulSets.

use super::pages::Pages;
use kube::Client;
use kube::api::ListParams;
use quorate_model::call::ApiError;
use serde::{Deserialize, Serialize};

/// The pods of one Deployment or StatefulSet, as its controller counts them.
#[derive(Debug, Clone, PartialEq, Eq, Serialize)]
pub struct WorkloadReplicas {
    /// The workload's `namespace/name`.
    pub name: String,
    /// The desired number of pods.
    pub desired: u32,
    /// The number of ready pods.
    pub ready: u32,
}

#[derive(Deserialize)]
struct ListedWorkload {
    metadata: WorkloadName,
    spec: ReplicaCounts,
    #[serde(default)]
    status: ReplicaCounts,
}

#[derive(Deserialize)]
struct WorkloadName {
    namespace: String,
    name: String,
}

#[derive(Default, Deserialize)]
#[serde(default, rename_all = "camelCase")]
struct ReplicaCounts {
    replicas: u32,
    ready_replicas: u32,
}

pub(crate) async fn workload_replicas(client: &Client) -> Result<Vec<WorkloadReplicas>, ApiError> {
    let list = |path| Pages::new(client, path, ListParams::default()).all::<ListedWorkload>(|_| {});
    let (deployments, sets) = tokio::try_join!(
        list("/apis/apps/v1/deployments"),
        list("/apis/apps/v1/statefulsets")
    )?;
    let replicas = |it: ListedWorkload| WorkloadReplicas {
        name: format!("{}/{}", it.metadata.namespace, it.metadata.name),
        desired: it.spec.replicas,
        ready: it.status.ready_replicas,
    };
    Ok(deployments.into_iter().chain(sets).map(replicas).collect())
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::fake::serve_api;
    use quorate_fake_cluster::{control_plane, manifest};
    use serde_json::json;
    use std::net::Ipv4Addr;

    #[tokio::test]
    async fn workload_without_ready_replicas_in_its_status_has_none() {
        let (api, access) = serve_api((*manifest()).clone()).await;
        for (kind, name, status) in [
            (
                "deployments",
                "front",
                json!({"replicas": 4, "readyReplicas": 2}),
            ),
            ("statefulsets", "db", json!({"replicas": 1})),
        ] {
            let object = json!({"metadata": {"namespace": "shop", "name": name}, "spec": {"replicas": 3}, "status": status});
            api.put(&format!("/apis/apps/v1/{kind}"), json!({"items": [object]}));
        }
        let addresses = [(control_plane(1), Ipv4Addr::LOCALHOST)];
        let read = workload_replicas(&access.api(&addresses).await.unwrap())
            .await
            .unwrap();
        let read: Vec<_> = read
            .iter()
            .map(|it| (&*it.name, it.ready, it.desired))
            .collect();
        assert_eq!(read, [("shop/front", 2, 3), ("shop/db", 0, 3)]);
    }
}
