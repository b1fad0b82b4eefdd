//! Undoes the faults that an earlier drill has left.

use super::health::check_machines;
use super::{PreparedDrill, SeriesError, entry_points};
use crate::cluster_api::ClusterApi;
use crate::http::AdminCredentials;
use crate::injector::{SharedUndoList, undo_all};
use crate::undo_list::UndoList;
use std::path::Path;
use std::sync::Arc;
use tokio::sync::Mutex;

/// Undoes the faults, and returns their number. With a kubeconfig, it also deletes the namespace of the drill.
pub async fn undo_leftovers(
    ready: &PreparedDrill,
    kubeconfig: Option<&Path>,
) -> Result<usize, SeriesError> {
    let undo_list = undo_list(&ready.dir)?;
    let count = undo_former_drill(ready, &undo_list).await?;
    if let Some(kubeconfig) = kubeconfig {
        let admin = AdminCredentials::read(kubeconfig)?;
        let api_addresses = entry_points::api(&ready.manifest, &ready.targets);
        ClusterApi::new(admin, api_addresses, String::new(), 0)
            .clean()
            .await?;
    }
    check_machines(ready).await?;
    Ok(count)
}

pub(super) fn undo_list(dir: &Path) -> Result<SharedUndoList, SeriesError> {
    let list = UndoList::open(dir)?;
    Ok(Arc::new(Mutex::new(list)))
}

/// Undoes the faults that a killed drill has left.
pub(super) async fn undo_former_drill(
    ready: &PreparedDrill,
    undo_list: &SharedUndoList,
) -> Result<usize, SeriesError> {
    let count = undo_list.lock().await.pending().len();
    if count > 0 {
        (ready.log)(&format!(
            "undoing {count} faults that an earlier drill left behind\n"
        ));
    }
    let left = undo_all(&ready.injector, undo_list).await;
    if left.is_empty() {
        Ok(count)
    } else {
        Err(SeriesError::NotUndone(left))
    }
}
