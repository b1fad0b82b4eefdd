//! Reads the objects of any cluster that kubectl would find, and pushes the metrics of its analysis.

use crate::args::ExistingArgs;
use crate::exit::Exit;
use crate::live::until_stopped;
use crate::terminal;
use quorate_cluster::{ClusterListing, KubeconfigSearch, ListingError};
use quorate_kubernetes::{Kind, Objects, Unknown, UnknownReason};
use quorate_manifest::text::plain;
use std::collections::BTreeSet;

/// It has the maximum size of each node group. Most clusters do not have it.
const AUTOSCALER_STATUS: &str =
    "/api/v1/namespaces/kube-system/configmaps/cluster-autoscaler-status";

/// Why the objects of a cluster were not read.
#[derive(Debug, thiserror::Error)]
enum ObjectsError {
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

/// The name of the context, and what it shows. Prints why that cannot be had, and then ends with `bad`.
pub(crate) fn objects(
    args: &ExistingArgs,
    into: Objects,
    bad: Exit,
) -> Result<(String, Objects), Exit> {
    // A namespace becomes a part of a URL.
    let is_name = |name: &str| {
        !name.is_empty()
            && name
                .bytes()
                .all(|it| matches!(it, b'a'..=b'z' | b'0'..=b'9' | b'-'))
    };
    if let Some(name) = args.namespaces.iter().find(|it| !is_name(it)) {
        terminal::error(&format!("`{name}` is not a valid namespace name"));
        return Err(Exit::Usage);
    }
    let search = KubeconfigSearch::new(args.kubeconfig.as_deref());
    until_stopped(read(&search, args, into))?.map_err(|why| {
        terminal::error(&format!("{search}: {why}"));
        bad
    })
}

/// Sends metrics to a Pushgateway, or prints why that failed.
pub(crate) fn push_metrics(url: &str, text: &str) -> Result<(), Exit> {
    until_stopped(quorate_cluster::push_metrics(url, text))?.map_err(|why| {
        terminal::error(&format!("the metrics cannot be pushed: {why}"));
        Exit::Failed
    })
}

async fn read(
    search: &KubeconfigSearch,
    args: &ExistingArgs,
    mut objects: Objects,
) -> Result<(String, Objects), ObjectsError> {
    let mut cluster = ClusterListing::open(search, args.context.as_deref()).await?;
    let namespaces: BTreeSet<&String> = args.namespaces.iter().collect();
    for kind in Kind::ALL.iter().chain(Kind::CUSTOM).copied() {
        if Kind::ALL.contains(&kind) || objects.serves(kind) {
            for path in paths(kind, &namespaces) {
                list(&mut cluster, kind, &path, &mut objects).await?;
            }
        }
    }
    let mut take = |mut object: &[u8]| objects.read(&mut object);
    match cluster.list(AUTOSCALER_STATUS, &mut take).await {
        Ok(()) | Err(ListingError::NotFound(_)) => {}
        // A dump does not have it either.
        Err(ListingError::Denied(_)) => objects.note(Unknown {
            changes_verdict: false,
            ..Unknown::new(
                UnknownReason::DeniedList,
                "the ConfigMap cluster-autoscaler-status",
                "",
            )
        }),
        Err(why) => return Err(ObjectsError::AutoscalerStatus(why)),
    }
    let is_empty = |name: &&String| objects.pods.keys().all(|pod| pod.namespace != **name);
    for name in args.namespaces.iter().filter(is_empty) {
        warn(&format!("there are no pods in the namespace `{name}`"));
    }
    objects.limit_to_namespaces(&args.namespaces);
    Ok((cluster.context().to_owned(), objects))
}

async fn list(
    cluster: &mut ClusterListing,
    kind: Kind,
    path: &str,
    objects: &mut Objects,
) -> Result<(), ObjectsError> {
    let mut take = |mut page: &[u8]| objects.read(&mut page);
    let Err(source) = cluster.list(path, &mut take).await else {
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
            warn(&ObjectsError::List { kind, source }.to_string());
            objects.deny(kind);
            Ok(())
        }
    }
}

fn paths(kind: Kind, namespaces: &BTreeSet<&String>) -> Vec<String> {
    let path = kind.path();
    match path.rsplit_once('/') {
        Some((root, resource)) if kind.is_namespaced() && !namespaces.is_empty() => namespaces
            .iter()
            .map(|name| format!("{root}/namespaces/{name}/{resource}"))
            .collect(),
        _ => vec![path],
    }
}

fn warn(text: &str) {
    terminal::eprint(&format!("warning: {}\n", plain(text)));
}
