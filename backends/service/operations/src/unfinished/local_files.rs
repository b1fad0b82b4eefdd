//! The unfinished operations that have a file in the local state directory.

use super::OperationKind::{self, Drill, MeshRotation, Recovery, Restore};
use super::{CommandLine, UNDO_DRILL, UnfinishedOperation};
use crate::messages::{Messages, joined};
use crate::recover::{RECOVER_COMMAND, RecoveryProgress};
use crate::{rotation_record, state};
use quorate_cluster::RestoreProgress;
use quorate_manifest::text::count_text;
use quorate_node::RestoreAction;
use quorate_reconcile::journal::JournalState;
use quorate_reconcile::seam::EngineExit;
use quorate_state::{RunRecord, StateStore};
use serde::de::IgnoredAny;
use std::path::Path;
use std::time::{Duration, UNIX_EPOCH};
use std::{fs, io};

/// The undo list of `quorate-drill`. It has JSON lines, and is empty if no fault is left.
const DRILL_FILE: &str = "drill-undo.jsonl";

pub(super) fn restore(
    store: &StateStore,
    dir: &Path,
    command: CommandLine<'_>,
) -> Option<UnfinishedOperation> {
    let file = RestoreProgress::file(dir);
    let progress = match read_restore(dir) {
        Ok(progress) => progress?,
        Err(why) => {
            return Some(UnfinishedOperation {
                blocks_changes: !has_converged_since(store, &file),
                ..unreadable(Restore, "an etcd restore", &file, &why)
            });
        }
    };
    let (done, total) = (progress.done, progress.steps().len());
    let what = format!(
        "the etcd restore onto {} ({done} of {total} steps are done)",
        progress.onto
    );
    let mut operation = UnfinishedOperation::new(Restore, what, command("etcd restore"));
    if done < total && has_converged_since(store, &file) {
        operation.command = None;
        operation.fix = format!(
            "delete {}, because the cluster has worked since, and finishing the restore would lose newer data",
            file.display()
        );
        return Some(operation);
    }
    // The cluster is unchanged until etcd is stopped. After the last step, changes are allowed again, because the other
    // nodes need a plan to join.
    let mut started_steps = progress.steps().into_iter().take(done + 1);
    operation.blocks_changes =
        done < total && started_steps.any(|it| it.action == RestoreAction::Stop);
    Some(match done {
        0 => operation.with_advice(&format!("to cancel it, delete {}", file.display())),
        _ => operation,
    })
}

fn read_restore(dir: &Path) -> io::Result<Option<RestoreProgress>> {
    match RestoreProgress::in_progress(dir)? {
        Some(it) if !it.control_planes.contains_key(&it.onto) || it.done > it.steps().len() => {
            Err(io::Error::other("its fields contradict each other"))
        }
        progress => Ok(progress),
    }
}

pub(super) fn recovery(
    store: &StateStore,
    dir: &Path,
    command: CommandLine<'_>,
) -> Option<UnfinishedOperation> {
    let file = RecoveryProgress::file(dir);
    let progress = RecoveryProgress::load(dir).transpose()?;
    // The file also stays if the user declines the plan, or builds another cluster instead. Advice to continue
    // would then overwrite that cluster's data.
    let ends_with_recover =
        |runs: Vec<RunRecord>| runs.last().is_some_and(|it| it.command == RECOVER_COMMAND);
    let is_current = store.runs().map_or(true, ends_with_recover);
    let has_pending_claims = progress.iter().any(|it| !it.pending_claims().is_empty());
    let mut recover_command = command("recover");
    if !progress.iter().any(|it| it.from_volume_backups) {
        recover_command.push_str(" --identity FILE");
    }
    let (state, blocks_changes) = match progress.map(|it| it.restored) {
        Ok(false) if is_current => ("etcd does not have the data of the backup yet", true),
        Ok(true) if !has_converged_since(store, &file) => ("the other nodes have to join", false),
        Ok(true) if has_pending_claims => ("volumes have to be restored", false),
        Ok(_) => return None,
        Err(why) => {
            return Some(UnfinishedOperation {
                blocks_changes: is_current,
                ..unreadable(Recovery, "a recovery", &file, &why)
            });
        }
    };
    let what = format!("the recovery from a backup; {state}");
    Some(UnfinishedOperation {
        blocks_changes,
        ..UnfinishedOperation::new(Recovery, what, recover_command)
    })
}

pub(super) fn drill(dir: &Path, command: CommandLine<'_>) -> Option<UnfinishedOperation> {
    let file = dir.join(DRILL_FILE);
    let text = match fs::read_to_string(&file) {
        Ok(text) if text.is_empty() => return None,
        Ok(text) => text,
        Err(why) if why.kind() == io::ErrorKind::NotFound => return None,
        Err(why) => return Some(unreadable(Drill, "a drill", &file, &why)),
    };
    let mut errors = text
        .lines()
        .filter_map(|line| serde_json::from_str::<IgnoredAny>(line).err());
    // A crash can leave an incomplete line.
    if let Some(why) = errors.find(|it| !it.is_eof()) {
        return Some(unreadable(Drill, "a drill", &file, &why.into()));
    }
    let what = "a drill, whose faults may still be active".to_owned();
    let advice = format!("if its machines no longer exist, delete {}", file.display());
    Some(UnfinishedOperation::new(Drill, what, command(UNDO_DRILL)).with_advice(&advice))
}

pub(super) fn mesh_rotation(
    store: &StateStore,
    dir: &Path,
    command: CommandLine<'_>,
) -> Option<UnfinishedOperation> {
    let journal = store.journal().map_err(io::Error::other);
    let pending = journal.and_then(|it| rotation_record::pending(dir, &JournalState::replay(&it)));
    let rotate_command = command("mesh rotate");
    Some(match pending {
        Ok(machines) if machines.is_empty() => return None,
        Ok(machines) => {
            let keys_left = count_text(machines.len(), "key");
            let what = format!("the rotation of the mesh keys, with {keys_left} left to replace");
            UnfinishedOperation::new(
                MeshRotation,
                what,
                format!("{rotate_command} {}", joined(machines, " ")),
            )
        }
        Err(why) => {
            let fix = format!("rotate all keys with `{rotate_command}`");
            UnfinishedOperation::unknown(MeshRotation, "a rotation of the mesh keys", why, fix)
        }
    })
}

/// Deletes the records of a destroyed cluster's restore and recovery, so that the next cluster does not continue them.
pub(crate) fn discard_restores(store: &StateStore, messages: Messages) {
    let dir = state::local_dir_of(store);
    for file in [RestoreProgress::file(&dir), RecoveryProgress::file(&dir)] {
        if let Err(why) = fs::remove_file(&file)
            && why.kind() != io::ErrorKind::NotFound
        {
            messages.line(&format!(
                "warning: {} cannot be deleted: {why}",
                file.display()
            ));
        }
    }
}

fn unreadable(
    kind: OperationKind,
    description: &str,
    file: &Path,
    why: &io::Error,
) -> UnfinishedOperation {
    let fix = format!(
        "repair {}, or delete it if you know that the operation has ended",
        file.display()
    );
    UnfinishedOperation::unknown(kind, description, why, fix)
}

/// Whether a run that started after the file's last change is known to have converged.
fn has_converged_since(store: &StateStore, file: &Path) -> bool {
    let (Ok(modified_at), Ok(runs)) = (
        fs::metadata(file).and_then(|it| it.modified()),
        store.runs(),
    ) else {
        return false;
    };
    runs.iter()
        .filter(|run| UNIX_EPOCH + Duration::from_millis(run.began_ms) > modified_at)
        .filter_map(|run| serde_json::from_str::<EngineExit>(run.ending.as_ref()?).ok())
        .any(|ending| ending == EngineExit::Converged)
}
