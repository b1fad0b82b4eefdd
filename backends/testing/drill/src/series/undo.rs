//! Undoes the faults that an earlier drill has left behind.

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
    prepared: &PreparedDrill,
    kubeconfig: Option<&Path>,
) -> Result<usize, SeriesError> {
    let undo_list = undo_list(&prepared.dir)?;
    let count = undo_earlier_drill(prepared, &undo_list).await?;
    if let Some(kubeconfig) = kubeconfig {
        let admin = AdminCredentials::read(kubeconfig)?;
        let api_addresses = entry_points::api_addresses(&prepared.manifest, &prepared.targets);
        ClusterApi::new(admin, api_addresses, String::new(), 0)
            .clean()
            .await?;
    }
    check_machines(prepared).await?;
    Ok(count)
}

pub(super) fn undo_list(dir: &Path) -> Result<SharedUndoList, SeriesError> {
    let list = UndoList::open(dir)?;
    Ok(Arc::new(Mutex::new(list)))
}

/// Undoes the faults that a killed drill has left behind, and returns their number.
pub(super) async fn undo_earlier_drill(
    prepared: &PreparedDrill,
    undo_list: &SharedUndoList,
) -> Result<usize, SeriesError> {
    let count = undo_list.lock().await.pending().len();
    if count > 0 {
        (prepared.log)(&format!(
            "undoing {count} faults that an earlier drill left behind\n"
        ));
    }
    let errors = undo_all(&prepared.injector, undo_list).await;
    if errors.is_empty() {
        Ok(count)
    } else {
        Err(SeriesError::NotUndone(errors))
    }
}
