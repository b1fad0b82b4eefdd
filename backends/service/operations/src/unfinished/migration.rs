//! Unfinished switchovers of data sets and shifts of traffic, and the data that a migration has moved into the cluster.

use super::OperationKind::{Shift, Switchover};
use super::{CommandLine, UnfinishedOperation};
use crate::error::OperationError;
use crate::messages::{Messages, joined};
use crate::migration_record::{self, ShareFile};
use quorate_adapter_contract::PreflightProblem;
use quorate_manifest::manifest::Manifest;
use quorate_model::traffic::ClusterSide;
use quorate_reconcile::engine::Removals;
use quorate_reconcile::migration::{MigrationRecord, SwitchoverEntry, SwitchoverPhase, unfinished};
use quorate_state::StateStore;
use std::collections::BTreeMap;

pub(super) fn operations(
    store: &StateStore,
    manifest: &Manifest,
    command: CommandLine<'_>,
) -> Vec<UnfinishedOperation> {
    let record = match migration_record::read(store) {
        Ok(record) => record,
        Err(why) => {
            let fix = "check that each data set is writable in one cluster, and see `quorate state --help`".to_owned();
            return vec![UnfinishedOperation::unknown(
                Switchover,
                "a switchover",
                why,
                fix,
            )];
        }
    };
    let entries = unfinished(&record.journal);
    let mut operations: Vec<_> = entries.iter().map(|it| switchover(it, command)).collect();
    // Without an old cluster, the new cluster's traffic share has no effect.
    if has_old_cluster(manifest) {
        operations.extend(shift(store, &record, command));
    }
    operations
}

fn has_old_cluster(manifest: &Manifest) -> bool {
    let mut listeners = manifest
        .spec
        .load_balancers
        .iter()
        .flat_map(|it| &it.listeners);
    listeners.any(|it| it.old_cluster.is_some())
}

fn switchover(entry: &SwitchoverEntry, command: CommandLine<'_>) -> UnfinishedOperation {
    let risk = match entry.writer() {
        Some(_) => "there is no way back yet",
        None => "writes may be paused",
    };
    let to = if entry.phase == SwitchoverPhase::Reopening {
        entry.to.other()
    } else {
        entry.to
    };
    let line = format!("{} --to {}", command("traffic switchover"), to.name());
    UnfinishedOperation::new(
        Switchover,
        format!("a switchover ({}); {risk}", entry.text()),
        line,
    )
}

fn shift(
    store: &StateStore,
    record: &MigrationRecord,
    command: CommandLine<'_>,
) -> Option<UnfinishedOperation> {
    let shift_command = |percent: u8| format!("{} {percent}", command("traffic shift"));
    let share = match ShareFile::of(store, record).try_read() {
        Ok(share) => share.max(record.share),
        Err(why) => {
            let fix = format!(
                "set the share again with `{} PERCENT`",
                command("traffic shift")
            );
            return Some(UnfinishedOperation::unknown(
                Shift,
                "a traffic shift",
                why,
                fix,
            ));
        }
    };
    if let Some(goal) = record.shift.filter(|it| it.epoch == share.epoch) {
        let what = format!(
            "the traffic shift to {}%; the share of the new cluster is {}%",
            goal.percent, share.percent
        );
        let operation = UnfinishedOperation::new(Shift, what, shift_command(goal.percent));
        return Some(operation.with_advice("a shift to another share also ends it"));
    }
    // A rollback runs without the state lock, and so stores no goal. Its last step takes the new cluster out of service
    // and resets `step` to 0, so any other step at 0% shows an unfinished rollback.
    (share.percent == 0 && share.step > 0).then(|| {
        let what = "the traffic shift to 0%; the new cluster may still have connections".to_owned();
        UnfinishedOperation::new(Shift, what, shift_command(0))
    })
}

/// Data sets that would have no writable copy if the cluster were destroyed.
pub(crate) struct WritableData {
    problem: PreflightProblem,
    /// Whether the manifest still describes the migration.
    is_migrating: bool,
}

impl WritableData {
    /// Returns `None` if, according to the journal, all data sets are writable in the old cluster.
    pub(crate) fn find(
        store: &StateStore,
        manifest: &Manifest,
        command: CommandLine<'_>,
    ) -> Option<Self> {
        let what = match migration_record::read(store) {
            Ok(record) => {
                let entries = record.journal.iter();
                let mut writers: BTreeMap<_, _> =
                    entries.map(|it| (&it.data_set, it.writer())).collect();
                writers.retain(|_, side| *side != Some(ClusterSide::Old));
                let noun = match writers.len() {
                    0 => return None,
                    1 => "data set",
                    _ => "data sets",
                };
                format!(
                    "destroying this cluster leaves no writable copy of the {noun} {}",
                    joined(writers.keys(), ", ")
                )
            }
            Err(why) => {
                format!("this cluster may have the only writable copy of a data set: {why}")
            }
        };
        let fix = format!(
            "move the data back with `{} --to old`",
            command("traffic switchover")
        );
        let has_data_sets = manifest
            .spec
            .migration
            .as_ref()
            .is_some_and(|it| !it.data_sets.is_empty());
        Some(Self {
            problem: PreflightProblem { what, fix },
            is_migrating: has_data_sets || has_old_cluster(manifest),
        })
    }

    /// Refuses the plan during a migration, unless the user has given its confirmation code. Otherwise warns.
    pub(crate) fn guard(
        &self,
        removals: &Removals,
        messages: Messages,
    ) -> Result<(), OperationError> {
        let PreflightProblem { what, fix } = &self.problem;
        if self.is_migrating && !removals.is_confirmed {
            let fix = format!(
                "{fix}; to delete the data instead, repeat the command with `--confirm {:016x}`",
                removals.code
            );
            return Err(OperationError::Problems(vec![PreflightProblem {
                what: what.clone(),
                fix,
            }]));
        }
        messages.line(&format!("warning: {what}"));
        Ok(())
    }
}
