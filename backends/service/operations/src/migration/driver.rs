//! The real world of the migration procedure: the state, a shell, the load balancers and the clock.

use super::balancers::Balancers;
use super::shell::Shell;
use crate::context::ClusterContext;
use crate::error::OperationError;
use crate::messages::Messages;
use crate::migration_record::{self, ShareFile};
use crate::{runtime, state};
use quorate_driver::StopRequests;
use quorate_manifest::manifest::MigratedDataSet;
use quorate_manifest::time::{Span, Time};
use quorate_model::traffic::{ClusterSide, TrafficShare};
use quorate_reconcile::migration::{
    BalancerCall, BalancerResponses, DataCommand, MigrationError, MigrationGoal, MigrationRecord,
    MigrationResult, MigrationWorld, ShiftGoal, SwitchoverEntry, SwitchoverPhase, unfinished,
};
use quorate_state::{StateStore, unix_ms};
use std::fmt::Display;
use std::path::Path;
use std::time::{Duration, Instant};
use tokio::runtime::Runtime;

pub(super) struct MigrationDriver {
    pub(super) balancers: Option<Balancers>,
    /// The target percentage of a gradual traffic shift, kept here until the shift's first step records it.
    pub(super) shift_goal: Option<u8>,
    pub(super) store: StateStore,
    record: MigrationRecord,
    share_file: ShareFile,
    shell: Shell,
    messages: Messages,
    /// `None` until [`Self::defer_signals`] is called.
    stop_requests: Option<StopRequests>,
    /// The wall-clock time and the monotonic time at which this driver was opened.
    started: (Time, Instant),
    runtime: Runtime,
}

fn interrupted(why: impl Display) -> MigrationError {
    MigrationError::Interrupted(format!(
        "{why}; to continue the migration, run this command again"
    ))
}

impl MigrationDriver {
    /// Opens an existing state. With `lock`, also locks it and waits for any shell command that a killed process has
    /// left running. A new state is never created, because it would not know about an unfinished switchover.
    pub(super) fn open(
        context: &ClusterContext,
        work_dir: &Path,
        lock: bool,
    ) -> Result<Self, OperationError> {
        let mut store = context.existing_state()?;
        let shell = Shell {
            work_dir: work_dir.to_owned(),
            scratch_dir: state::local_dir_of(&store),
        };
        if lock {
            store = context.lock_state("quorate traffic")?;
            shell.wait_for_orphan(context.messages)?;
        }
        let record = migration_record::read(&store)?;
        Ok(Self {
            balancers: None,
            shift_goal: None,
            share_file: ShareFile::of(&store, &record),
            store,
            record,
            shell,
            messages: context.messages,
            stop_requests: None,
            started: (Time::ZERO + Span::from_ms(unix_ms()), Instant::now()),
            runtime: runtime::runtime(),
        })
    }

    /// Waits until any shell command that another computer may still be running has timed out.
    pub(super) fn wait_for_other_computer(&mut self, command_timeout: Span) {
        let entries = unfinished(&self.record.journal);
        if entries.iter().any(|it| !self.shell.ran_phase(it.at_ms)) {
            self.announce(&format!(
                "waiting {command_timeout}, because a command of the interrupted switchover can still run on another computer"
            ));
            self.sleep(command_timeout + Span::from_secs(1));
        }
    }

    /// Records that the goal was reached.
    pub(super) fn finish(
        &mut self,
        goal: MigrationGoal,
        sets: &[MigratedDataSet],
    ) -> MigrationResult<()> {
        match goal {
            MigrationGoal::Share(0) => Ok(()),
            MigrationGoal::Share(percent) => {
                // A shift that lowers the share does not check the data sets.
                if percent == 100 {
                    self.finish(MigrationGoal::Data(ClusterSide::New), sets)?;
                }
                self.record.shift = None;
                self.store.save_migration(&self.record).map_err(interrupted)
            }
            MigrationGoal::Data(to) => sets.iter().try_for_each(|set| self.record_writer(set, to)),
        }
    }

    /// Records that the data set is writable in the cluster `to`, unless the journal already says so. The user may have
    /// switched it without Quorate, and `destroy` relies on the journal to protect the writable copy.
    fn record_writer(&mut self, set: &MigratedDataSet, to: ClusterSide) -> MigrationResult<()> {
        let last = self
            .record
            .journal
            .iter()
            .rfind(|it| it.data_set == set.name);
        if last.map_or(Some(ClusterSide::Old), SwitchoverEntry::writer) == Some(to) {
            return Ok(());
        }
        self.append(SwitchoverEntry {
            at_ms: self.now().since(Time::ZERO).as_ms(),
            data_set: set.name.clone(),
            to,
            phase: SwitchoverPhase::Done,
            commands: set.commands.clone(),
            unsettled: last.is_some_and(|it| it.unsettled),
        })
    }

    /// Installs signal handlers, so that a signal stops the procedure only at its next safe point.
    pub(super) fn defer_signals(&mut self) -> Result<(), OperationError> {
        let _entered = self.runtime.enter();
        self.stop_requests = Some(runtime::signals()?);
        Ok(())
    }
}

impl MigrationWorld for MigrationDriver {
    fn now(&self) -> Time {
        self.started.0 + Span(self.started.1.elapsed().as_nanos() as u64)
    }

    fn sleep(&mut self, span: Span) {
        std::thread::sleep(Duration::from_nanos(span.0));
    }

    fn check_stop(&mut self) -> MigrationResult<()> {
        match self
            .stop_requests
            .as_mut()
            .and_then(|it| it.try_recv().ok())
        {
            Some(_) => Err(MigrationError::Stopped),
            None => Ok(()),
        }
    }

    fn announce(&mut self, text: &str) {
        self.messages.line(text);
    }

    fn journal(&self) -> &[SwitchoverEntry] {
        &self.record.journal
    }

    fn append(&mut self, entry: SwitchoverEntry) -> MigrationResult<()> {
        // An error is ignored: without the note, a resumed switchover only waits longer before it continues.
        drop(self.shell.note_phase(entry.at_ms));
        self.record.journal.push(entry);
        let stored = self.store.save_migration(&self.record);
        stored.map_err(|error| interrupted(format!("{error}; writes may be paused")))
    }

    fn run(
        &mut self,
        set: &MigratedDataSet,
        command: DataCommand,
        side: ClusterSide,
        limit: Span,
    ) -> MigrationResult<String> {
        let is_write = !command.is_read_only();
        if is_write {
            self.store.check_lock().map_err(interrupted)?;
        }
        let variables = [
            ("QUORATE_DATA_SET", set.name.as_str()),
            ("QUORATE_SIDE", side.name()),
            ("QUORATE_OTHER_SIDE", side.other().name()),
        ];
        let output = self
            .shell
            .run(command.line(&set.commands), variables, is_write, limit);
        output.map_err(|error| MigrationError::Failed(error.to_string()))
    }

    fn recorded_share(&self) -> TrafficShare {
        self.record.share.max(self.share_file.read())
    }

    fn record_share(&mut self, share: TrafficShare) -> MigrationResult<()> {
        self.record.share = self.recorded_share().max(share);
        if let Some(percent) = self.shift_goal.take() {
            self.record.shift = Some(ShiftGoal {
                epoch: share.epoch,
                percent,
            });
        }
        let stored = self
            .store
            .check_lock()
            .and_then(|()| self.store.save_migration(&self.record));
        // A rollback to 0% runs without the state lock, so it needs only the share file to be written.
        if share.percent > 0 {
            stored.map_err(interrupted)?;
        }
        self.share_file.write(share).map_err(|error| {
            interrupted(format!(
                "the share cannot be stored in {}: {error}",
                self.shell.scratch_dir.display()
            ))
        })
    }

    fn call(&mut self, call: BalancerCall) -> MigrationResult<BalancerResponses> {
        let balancers = self.balancers.as_ref();
        Ok(balancers.map_or_else(Vec::new, |it| self.runtime.block_on(it.call(call))))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn goal_of_a_shift_is_stored_from_its_first_share_until_it_is_reached() {
        let dir = tempfile::tempdir().unwrap();
        let text = include_bytes!("../../../../../scenarios/manifests/three-clouds.yaml");
        let context = ClusterContext {
            manifest: quorate_manifest::manifest::load(text, None)
                .manifest
                .unwrap()
                .into(),
            state_location: dir.path().join("state"),
            agent: None,
            messages: Messages(|_| {}),
        };
        drop(context.lock_state("test").unwrap());
        let stored = || {
            migration_record::read(&context.existing_state().unwrap())
                .unwrap()
                .shift
        };
        let mut driver = MigrationDriver::open(&context, dir.path(), true).unwrap();
        driver.shift_goal = Some(50);
        // The second epoch belongs to a rollback, which must supersede the goal.
        for epoch in [7, 8] {
            driver
                .record_share(TrafficShare::default().continued(epoch, 0))
                .unwrap();
            assert_eq!(stored().map(|it| (it.epoch, it.percent)), Some((7, 50)));
        }
        driver.finish(MigrationGoal::Share(50), &[]).unwrap();
        assert_eq!(stored(), None);
    }
}
