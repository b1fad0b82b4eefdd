//! Moves data and traffic from an existing cluster to this one, or back. `quorate_reconcile::migration` makes all
//! decisions. The *share* is the percentage of traffic that goes to the new cluster. A *shift* changes the share in
//! steps. A *switchover* makes the other cluster's copy of a data set the writable one.

mod balancers;
mod driver;
mod shell;
mod status;

pub use status::{DataSetStatus, ListenerStatus, MigrationStatus};

use crate::context::ClusterContext;
use crate::error::OperationError;
use crate::migration_record::{self, ShareFile};
use crate::unfinished::{self, CommandLine, OperationKind};
use balancers::{Balancers, migration_pools};
use driver::MigrationDriver;
use quorate_reconcile::migration::{MigrationError, MigrationGoal, MigrationWorld as _, migrate};
use quorate_state::StoreError;
use std::path::Path;

/// Migrates to `goal` if `confirm` returns true. The data sets' shell commands run in `work_dir`. A rollback of the
/// traffic to 0% needs neither a confirmation nor the state lock.
pub fn run(
    context: &ClusterContext,
    work_dir: &Path,
    goal: MigrationGoal,
    accept_changes: bool,
    confirm: impl FnOnce() -> bool,
) -> Result<(), OperationError> {
    let settings = context.manifest.spec.migration.clone().unwrap_or_default();
    let is_rollback = goal == MigrationGoal::Share(0);
    let mut driver = MigrationDriver::open(context, work_dir, !is_rollback)?;
    if let MigrationGoal::Share(percent) = goal {
        driver.shift_goal = (!is_rollback).then_some(percent);
        driver.balancers = Some(Balancers::open(context)?);
    } else if settings.data_sets.is_empty()
        && quorate_reconcile::migration::unfinished(driver.journal()).is_empty()
    {
        let why = "the manifest has no data sets: add them to `spec.migration.dataSets`";
        return Err(OperationError::Failed(why.into()));
    }
    if !is_rollback {
        if !confirm() {
            return Err(OperationError::Stopped);
        }
        driver.wait_for_other_computer(settings.command_timeout.0);
    }
    driver.defer_signals()?;
    let result = migrate(&mut driver, &settings, goal, accept_changes);
    if is_rollback {
        // If another process holds the state lock, the share is stored only in the share file and on the load
        // balancers.
        drop(copy_share_to_state(context));
    }
    if result == Err(MigrationError::Stopped) {
        context.messages.line("Stopped. The share and the data stay where they are; run this command again to continue.");
        return Err(OperationError::Stopped);
    }
    result?;
    Ok(driver.finish(goal, &settings.data_sets)?)
}

fn copy_share_to_state(context: &ClusterContext) -> Result<(), StoreError> {
    let mut store = context.lock_state("quorate traffic")?;
    let mut record = migration_record::read(&store)?;
    record.share = record.share.max(ShareFile::of(&store, &record).read());
    store.save_migration(&record)
}

/// Queries the load balancers and the data sets, without taking the state lock.
pub fn status(
    context: &ClusterContext,
    work_dir: &Path,
    command_line: CommandLine<'_>,
) -> Result<MigrationStatus, OperationError> {
    let settings = context.manifest.spec.migration.clone().unwrap_or_default();
    let mut driver = MigrationDriver::open(context, work_dir, false)?;
    if settings.data_sets.is_empty() || !migration_pools(&context.manifest).is_empty() {
        driver.balancers = Some(Balancers::open(context)?);
    }
    let mut pending = unfinished::recorded(&driver.store, &context.manifest, command_line);
    pending.retain(|it| matches!(it.kind, OperationKind::Switchover | OperationKind::Shift));
    Ok(MigrationStatus::read(&mut driver, &settings, &pending)?)
}
