//! Undoes the faults that an earlier drill left behind.

use super::error::DrillError;
use super::read_scenario;
use crate::args::DrillArgs as Args;
use crate::exit::Exit;
use crate::live::context_of;
use crate::read_manifest::read_manifest;
use crate::terminal;
use quorate_drill::series::{self, PreparedDrill};
use quorate_operations::{last_manifest, runtime};
use quorate_state::StateStore;
use std::sync::Arc;

pub(super) fn undo_only(args: &Args) -> Result<Exit, DrillError> {
    let dir = args.live.state.as_deref();
    let manifest = match (&args.file, &args.manifest, dir) {
        (_, Some(file), _) => read_manifest(file, None, args.live.data.as_deref())
            .map_err(|_| DrillError::Reported)?,
        (Some(file), ..) => {
            let input = read_scenario(args, file)?;
            Arc::new(input.manifests[&input.document.value.manifest].clone())
        }
        (None, None, Some(dir)) => {
            let store = StateStore::open_read_only(dir)?;
            let last = last_manifest(&store)?;
            Arc::new(last.ok_or_else(|| DrillError::NoRuns(dir.to_owned()))?)
        }
        (None, None, None) => return Err(DrillError::NoScenario),
    };
    let context = context_of(&manifest, &args.live);
    let drill = PreparedDrill::open_for_undo(&context).map_err(DrillError::report)?;
    runtime::runtime().block_on(async {
        let count = series::undo_leftovers(&drill, args.kubeconfig.as_deref()).await?;
        terminal::print(&format!(
            "{count} faults undone; no faults remain on any machine\n"
        ));
        Ok(Exit::Fine)
    })
}
