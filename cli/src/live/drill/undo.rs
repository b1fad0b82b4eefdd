//! Undoes the faults that an earlier drill has left.

use super::error::DrillError;
use super::health::check_machines;
use super::prepare::{PreparedDrill, ready};
use super::{entry_points, scenario};
use crate::args::DrillArgs as Args;
use crate::exit::Exit;
use crate::live::runtime;
use crate::live::world;
use crate::read_manifest::read_manifest;
use crate::terminal;
use quorate_drill::cluster_api::ClusterApi;
use quorate_drill::http::AdminCredentials;
use quorate_drill::injector::{SharedUndoList, undo_all};
use quorate_drill::undo_list::UndoList;
use quorate_state::StateStore;
use std::path::Path;
use std::sync::Arc;
use tokio::sync::Mutex;

/// Undoes the faults that an earlier drill has left, and does nothing else.
pub(super) fn undo_only(args: &Args) -> Result<Exit, DrillError> {
    let dir = args.live.state.as_deref();
    let manifest = match (&args.file, &args.manifest, dir) {
        (_, Some(file), _) => read_manifest(file, None, args.live.data.as_deref())
            .map_err(|_| DrillError::Reported)?,
        (Some(file), ..) => {
            let input = scenario(args, file)?;
            Arc::new(input.manifests[&input.document.value.manifest].clone())
        }
        (None, None, Some(dir)) => {
            let store = StateStore::open_read_only(dir)?;
            let last = world::last_manifest(&store)?;
            Arc::new(last.ok_or_else(|| DrillError::NoRuns(dir.to_owned()))?)
        }
        (None, None, None) => return Err(DrillError::NoScenario),
    };
    let ready = ready(&manifest, args)?;
    runtime::runtime().block_on(async {
        let undo_list = undo_list(&ready.dir)?;
        let count = undo_former_drill(&ready, &undo_list).await?;
        if let Some(kubeconfig) = &args.kubeconfig {
            let admin = AdminCredentials::read(kubeconfig)?;
            let api_addresses = entry_points::api(&ready.manifest, &ready.targets);
            ClusterApi::new(admin, api_addresses, String::new(), 0)
                .clean()
                .await?;
        }
        check_machines(&ready).await?;
        terminal::print(&format!(
            "{count} faults undone; no faults remain on any machine\n"
        ));
        Ok(Exit::Fine)
    })
}

pub(super) fn undo_list(dir: &Path) -> Result<SharedUndoList, DrillError> {
    let list = UndoList::open(dir)?;
    Ok(Arc::new(Mutex::new(list)))
}

/// Undoes the faults that a killed drill has left.
pub(super) async fn undo_former_drill(
    ready: &PreparedDrill,
    undo_list: &SharedUndoList,
) -> Result<usize, DrillError> {
    let count = undo_list.lock().await.pending().len();
    if count > 0 {
        terminal::eprint(&format!(
            "undoing {count} faults that an earlier drill left behind\n"
        ));
    }
    let left = undo_all(&ready.injector, undo_list).await;
    match left.is_empty() {
        true => Ok(count),
        false => Err(DrillError::NotUndone(left)),
    }
}
