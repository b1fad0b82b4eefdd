//! Reads the objects of any cluster that the user's kubeconfig names, as kubectl would.

mod ties;

use crate::messages::Messages;
use quorate_cluster::{ClusterListing, KubeconfigSearch, ListingError};
use quorate_kubernetes::{Kind, Objects, Unknown, UnknownReason};
use std::collections::BTreeSet;

/// The ConfigMap with the maximum size of each node group. Most clusters do not have it.
const AUTOSCALER_STATUS: &str =
    "/api/v1/namespaces/kube-system/configmaps/cluster-autoscaler-status";

/// Why the objects of a cluster were not read.
#[derive(Debug, thiserror::Error)]
pub enum ObjectsError {
    #[error(transparent)]
    Open(#[from] ListingError),
    #[error("{} cannot be listed: {source}", .kind.resource())]
    List { kind: Kind, source: ListingError },
    #[error(
        "pods cannot be listed: {0}; use `--namespace` to name the namespaces that you can read"
    )]
    PodsDenied(ListingError),
    #[error("the status of the Cluster Autoscaler cannot be read: {0}")]
    AutoscalerStatus(ListingError),
}

/// Adds the objects of a cluster to `objects`, and also returns the name of the kubeconfig context. If `namespaces` is
/// empty, reads all namespaces. The caller must validate their names.
pub async fn read_objects(
    search: &KubeconfigSearch,
    context: Option<&str>,
    namespaces: &[String],
    mut objects: Objects,
    messages: Messages,
) -> Result<(String, Objects), ObjectsError> {
    let mut cluster = ClusterListing::open(search, context).await?;
    let namespace_set: BTreeSet<&String> = namespaces.iter().collect();
    for kind in Kind::ALL.iter().chain(Kind::CUSTOM).copied() {
        if Kind::ALL.contains(&kind) || objects.serves(kind) {
            for path in list_paths(kind.path(), kind.is_namespaced(), &namespace_set) {
                list_kind(&mut cluster, kind, &path, &mut objects, messages).await?;
            }
        }
    }
    let mut read_page = |mut object: &[u8]| objects.read(&mut object);
    match cluster.list(AUTOSCALER_STATUS, &mut read_page).await {
        Ok(()) | Err(ListingError::NotFound(_)) => {}
        // A kubectl dump does not include this ConfigMap either, so its absence does not affect the verdict.
        Err(ListingError::Denied(_)) => objects.add_unknown(Unknown {
            changes_verdict: false,
            ..Unknown::new(
                UnknownReason::DeniedList,
                "the ConfigMap cluster-autoscaler-status",
                "",
            )
        }),
        Err(why) => return Err(ObjectsError::AutoscalerStatus(why)),
    }
    if let Some(collector) = objects.tie_collector() {
        ties::list_all(&mut cluster, &namespace_set, collector).await;
    }
    let has_no_pods = |name: &&String| objects.pods.keys().all(|pod| pod.namespace != **name);
    for name in namespaces.iter().filter(has_no_pods) {
        messages.line(&format!(
            "warning: there are no pods in the namespace `{name}`"
        ));
    }
    objects.limit_to_namespaces(namespaces);
    Ok((cluster.context().to_owned(), objects))
}

async fn list_kind(
    cluster: &mut ClusterListing,
    kind: Kind,
    path: &str,
    objects: &mut Objects,
    messages: Messages,
) -> Result<(), ObjectsError> {
    let mut read_page = |mut page: &[u8]| objects.read(&mut page);
    let Err(source) = cluster.list(path, &mut read_page).await else {
        objects.kinds.insert(kind);
        return Ok(());
    };
    match (&source, kind) {
        (ListingError::Denied(_), Kind::Pod) => Err(ObjectsError::PodsDenied(source)),
        (ListingError::Failed(_), _) | (_, Kind::Node | Kind::Pod) => {
            Err(ObjectsError::List { kind, source })
        }
        // Projects share API groups: a cluster with Argo CD need not have Argo Rollouts.
        (ListingError::NotFound(_), _) if Kind::CUSTOM.contains(&kind) => Ok(()),
        _ => {
            let why = ObjectsError::List { kind, source };
            let hint = if kind.is_optional() {
                "; to evaluate them, update the ClusterRole"
            } else {
                ""
            };
            messages.line(&format!("warning: {why}{hint}"));
            objects.record_denied(kind);
            Ok(())
        }
    }
}

fn list_paths(path: String, is_namespaced: bool, namespaces: &BTreeSet<&String>) -> Vec<String> {
    match path.rsplit_once('/') {
        Some((root, resource)) if is_namespaced && !namespaces.is_empty() => namespaces
            .iter()
            .map(|name| format!("{root}/namespaces/{name}/{resource}"))
            .collect(),
        _ => vec![path],
    }
}
