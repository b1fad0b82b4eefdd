//! Reads the objects of any cluster through its kubeconfig.

use super::runtime;
use crate::exit::Exit;
use crate::terminal;
use quorate_cluster::{ClusterListing, ListingError};
use quorate_kubernetes::{Kind, Objects};
use quorate_report::plain;
use std::path::Path;

/// Why the objects of a cluster were not read.
#[derive(Debug, thiserror::Error)]
enum ObjectsError {
    #[error(transparent)]
    Open(#[from] ListingError),
    #[error("{} cannot be listed: {source}", .kind.resource())]
    List { kind: Kind, source: ListingError },
}

/// The name of the context, and what it shows. Prints why that cannot be had, and then ends with `bad`.
pub(crate) fn objects(
    kubeconfig: &Path,
    context: Option<&str>,
    bad: Exit,
) -> Result<(String, Objects), Exit> {
    runtime::until_stopped(list(kubeconfig, context))?.map_err(|why| {
        terminal::error(&format!("{}: {why}", kubeconfig.display()));
        bad
    })
}

async fn list(kubeconfig: &Path, context: Option<&str>) -> Result<(String, Objects), ObjectsError> {
    let cluster = ClusterListing::open(kubeconfig, context).await?;
    let mut objects = Objects::default();
    for kind in Kind::ALL.iter().copied() {
        let mut take = |mut page: &[u8]| objects.read(&mut page);
        let listed = cluster.list(&kind.path(), &mut take).await;
        let failed = |source| ObjectsError::List { kind, source };
        match listed {
            Ok(()) => drop(objects.kinds.insert(kind)),
            // What depends on them is not judged.
            Err(why @ ListingError::Denied(_)) if !matches!(kind, Kind::Node | Kind::Pod) => {
                terminal::eprint(&format!("warning: {}\n", plain(&failed(why).to_string())));
            }
            Err(why) => return Err(failed(why)),
        }
    }
    Ok((cluster.context().to_owned(), objects))
}
