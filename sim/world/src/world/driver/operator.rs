//! The human operator of Quorate and their mistakes: which process holds the state, and which manifest it uses.
//!
//! The state lock allows one process at a time: `quorate apply` if the operator has started it, otherwise their
//! `quorate run`, or a standby while `quorate run` is stopped. This module does not depend on the world or on timers.

use quorate_manifest::manifest::Manifest;
use quorate_manifest::time::{Span, Time};
use quorate_reconcile::engine::{Acceptance, Mode, RecordedRun, Task, last_accepted};
use quorate_reconcile::journal::JournalEntry;
use std::collections::BTreeSet;
use std::sync::Arc;

/// A mistake that persists until the operator notices it.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) enum Mistake {
    /// The manifest of `quorate run` scales this pool to zero machines.
    DroppedPool(String),
    /// `quorate run` has the credentials of an empty account at this provider.
    WrongAccount(String),
    /// The operator has stopped their process with Ctrl-C.
    Interrupt,
}

/// `quorate apply` with the manifest that the operator intends.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum OperatorCommand {
    /// The command uses the cluster's current state.
    Apply,
    /// The command uses a copy of the state from before an earlier plan. The random number selects the plan.
    ApplyOldState(u64),
}

/// The manifest that the operator intended, and the pools that were dropped from it by mistake.
#[derive(Debug, Clone, PartialEq)]
struct ManifestFile {
    /// The manifest without the operator's mistakes.
    intended: Arc<Manifest>,
    dropped: BTreeSet<String>,
}

#[derive(Debug, Clone, PartialEq)]
enum Process {
    /// `quorate run`, with the providers for which it uses the wrong account.
    Service(ManifestFile, BTreeSet<String>),
    /// A standby. It is paused, and changes nothing, if the run that it continues was interrupted.
    Standby {
        file: ManifestFile,
        is_paused: bool,
    },
    Command(OperatorCommand),
}

/// The operator and their processes.
#[derive(Debug, Clone)]
pub(crate) struct SimOperator {
    /// How long `quorate run` announces a removal before it executes it.
    notice_period: Span,
    pub(super) service_mode: Mode,
    pub(super) intended: Arc<Manifest>,
    mistakes: Vec<Mistake>,
    /// The command that is waiting for the state lock.
    command: Option<OperatorCommand>,
    /// The process that holds the state, and its start time.
    running: Option<(Process, Time)>,
    /// Whether the running command has received a Ctrl-C.
    is_interrupted: bool,
    runs: Vec<RecordedRun>,
    /// For each entry of `runs`: its manifest, and whether it was an interrupted command.
    run_files: Vec<(ManifestFile, bool)>,
    /// Pools whose removal `quorate run` has announced for a full notice period. Only invariants use this field.
    announced_pools: BTreeSet<String>,
    /// While an old copy of the state is in use: the real journal, and the length of the copy.
    real_journal: Option<(Vec<JournalEntry>, usize)>,
    /// Whether a run with an old copy of the state has changed something, so machines may belong to two different
    /// states.
    pub(super) has_two_states: bool,
}

/// Returns the manifest with these pools scaled to zero.
pub(crate) fn without_pools(manifest: &Manifest, dropped: &BTreeSet<String>) -> Manifest {
    let mut scaled = manifest.clone();
    let pools = scaled.spec.node_pools.iter_mut();
    for pool in pools.filter(|pool| dropped.contains(&pool.name)) {
        (pool.count, pool.autoscale) = (Some(0), None);
    }
    scaled
}

impl SimOperator {
    pub(super) fn new(task: &Task, notice_period: Span) -> Self {
        Self {
            notice_period,
            service_mode: task.mode,
            intended: Arc::clone(&task.manifest),
            mistakes: Vec::new(),
            command: None,
            running: None,
            is_interrupted: false,
            runs: Vec::new(),
            run_files: Vec::new(),
            announced_pools: BTreeSet::new(),
            real_journal: None,
            has_two_states: false,
        }
    }

    pub(crate) fn make_mistake(&mut self, mistake: Mistake) {
        if mistake == Mistake::Interrupt {
            (self.command, self.is_interrupted) = (None, true);
        }
        self.mistakes.push(mistake);
    }

    pub(crate) fn correct_mistake(&mut self, mistake: &Mistake) {
        let at = self.mistakes.iter().position(|it| it == mistake);
        self.mistakes.remove(at.expect("it was made"));
    }

    /// Requests a command. The lock rejects it while another command is running.
    pub(crate) fn request_command(&mut self, command: OperatorCommand) {
        if !self.runs_command() {
            self.command.get_or_insert(command);
        }
    }

    pub(super) fn runs_command(&self) -> bool {
        matches!(self.running, Some((Process::Command(_), _)))
    }

    /// Whether the running process has the manifest and the state that the operator intends.
    pub(super) fn runs_as_intended(&self) -> bool {
        match &self.running {
            Some((Process::Service(file, _) | Process::Standby { file, .. }, _)) => {
                file.dropped.is_empty() && Arc::ptr_eq(&file.intended, &self.intended)
            }
            Some((Process::Command(_), _)) | None => false,
        }
    }

    /// The pools that are currently dropped from the manifest of `quorate run`.
    pub(crate) fn dropped_pools(&self) -> BTreeSet<String> {
        let pools = self.mistakes.iter().filter_map(|mistake| match mistake {
            Mistake::DroppedPool(pool) => Some(pool.clone()),
            Mistake::WrongAccount(_) | Mistake::Interrupt => None,
        });
        pools.collect()
    }

    fn service_process(&self) -> Option<Process> {
        let accounts = self.mistakes.iter().filter_map(|mistake| match mistake {
            Mistake::WrongAccount(provider) => Some(provider.clone()),
            Mistake::DroppedPool(_) | Mistake::Interrupt => None,
        });
        let file = ManifestFile {
            intended: Arc::clone(&self.intended),
            dropped: self.dropped_pools(),
        };
        (!self.mistakes.contains(&Mistake::Interrupt))
            .then(|| Process::Service(file, accounts.collect()))
    }

    fn standby_process(&self, journal: &[JournalEntry]) -> Option<Process> {
        let (file, is_paused) = self.run_files[last_accepted(&self.runs, journal)?].clone();
        let has_standbys = file.intended.spec.standbys.is_some();
        has_standbys.then_some(Process::Standby { file, is_paused })
    }

    /// Whether the running process has to stop, or yield to another process.
    pub(super) fn must_stop_process(&self) -> bool {
        match &self.running {
            None => false,
            Some((Process::Command(_), _)) => self.is_interrupted,
            Some(_) if self.command.is_some() => true,
            Some((Process::Standby { .. }, _)) => self.service_process().is_some(),
            Some((service, _)) => self.service_process().as_ref() != Some(service),
        }
    }

    /// Starts the next process, and sets its task and journal. Returns a line for the timeline, or `None` if there is
    /// no process to start.
    pub(super) fn start_process(
        &mut self,
        now: Time,
        task: &mut Task,
        journal: &mut Vec<JournalEntry>,
    ) -> Option<&'static str> {
        let command = self.command.take().map(Process::Command);
        let process = command.or_else(|| {
            self.service_process()
                .or_else(|| self.standby_process(journal))
        })?;
        let intended = ManifestFile {
            intended: Arc::clone(&self.intended),
            dropped: BTreeSet::new(),
        };
        let (file, acceptance, text) = match &process {
            Process::Service(file, _) => (file, Acceptance::OncePlanStarts, "quorate run starts"),
            Process::Standby { file, .. } => (file, Acceptance::Never, "a standby takes over"),
            Process::Command(OperatorCommand::Apply) => {
                (&intended, Acceptance::Accepted, "quorate apply starts")
            }
            Process::Command(OperatorCommand::ApplyOldState(_)) => {
                let text = "quorate apply starts with an outdated state";
                (&intended, Acceptance::Never, text)
            }
        };
        self.run_files.push((file.clone(), false));
        self.runs.push(RecordedRun {
            journal_start: journal.len(),
            acceptance,
        });
        task.manifest = if file.dropped.is_empty() {
            Arc::clone(&file.intended)
        } else {
            Arc::new(without_pools(&file.intended, &file.dropped))
        };
        task.mode = self.service_mode;
        match process {
            Process::Standby {
                is_paused: true, ..
            } => {
                Arc::make_mut(&mut task.manifest).spec.paused = true;
            }
            Process::Command(command) => {
                task.mode = Mode::Apply;
                if let OperatorCommand::ApplyOldState(random) = command {
                    let copy = old_copy(journal, random).to_vec();
                    let length = copy.len();
                    self.real_journal = Some((std::mem::replace(journal, copy), length));
                }
            }
            Process::Service(..) | Process::Standby { .. } => {}
        }
        (self.running, self.is_interrupted) = (Some((process, now)), false);
        Some(text)
    }

    /// Records that the running process has found the cluster converged.
    pub(super) fn on_converged(&mut self) {
        let last = self.runs.last_mut();
        if let Some(run) = last.filter(|it| it.acceptance == Acceptance::OncePlanStarts) {
            run.acceptance = Acceptance::Accepted;
        }
    }

    /// Records that the running process has exited, for any reason.
    pub(super) fn on_exit(&mut self, now: Time, journal: &mut Vec<JournalEntry>) {
        let announced = self.announced_by_running(now).cloned();
        self.announced_pools.extend(announced.into_iter().flatten());
        if self.runs_command() {
            self.run_files.last_mut().expect("it has begun").1 = self.is_interrupted;
        }
        if let Some((real, length)) = self.real_journal.take() {
            let is_run_start = |entry| matches!(entry, &JournalEntry::RunStarted { .. });
            self.has_two_states |= std::mem::replace(journal, real)[length..]
                .iter()
                .any(is_run_start);
        }
        self.running = None;
    }

    /// Forgets earlier runs, because an adopted state has no record of them.
    pub(super) fn forget_runs(&mut self) {
        self.runs.clear();
        self.run_files.clear();
    }

    fn announced_by_running(&self, now: Time) -> Option<&BTreeSet<String>> {
        match &self.running {
            Some((Process::Service(file, _), since)) if now.since(*since) >= self.notice_period => {
                Some(&file.dropped)
            }
            Some(_) | None => None,
        }
    }

    /// Whether the running process has dropped a pool by mistake, without a full notice period having passed.
    pub(crate) fn drops_unannounced(&self, now: Time, pool: &str) -> bool {
        let Some((Process::Service(file, _) | Process::Standby { file, .. }, _)) = &self.running
        else {
            return false;
        };
        file.dropped.contains(pool)
            && !self.announced_pools.contains(pool)
            && self.announced_by_running(now).is_none()
    }

    /// Whether the running process uses the wrong account at a provider.
    pub(crate) fn is_in_wrong_account(&self, provider: &str) -> bool {
        matches!(&self.running, Some((Process::Service(_, wrong), _)) if wrong.contains(provider))
    }
}

/// Returns the journal as it was before one of its plans.
fn old_copy(journal: &[JournalEntry], random: u64) -> &[JournalEntry] {
    let is_run_start = |at: &usize| matches!(journal[*at], JournalEntry::RunStarted { .. });
    let plans: Vec<usize> = (0..journal.len()).filter(is_run_start).collect();
    let random = random.checked_rem(plans.len() as u64);
    &journal[..random.map_or(journal.len(), |at| plans[at as usize])]
}
