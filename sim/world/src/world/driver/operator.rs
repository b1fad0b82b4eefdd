//! The person who operates Quorate, with their mistakes: which process has the state, and with which manifest.
//!
//! One process runs at a time, as the lock of the state ensures: `quorate apply` if the person has started it, else
//! their `quorate run`, and a standby while that is stopped. Knows no world and no timer.

use quorate_manifest::manifest::Manifest;
use quorate_manifest::time::{Span, Time};
use quorate_reconcile::engine::{Acceptance, Mode, RecordedRun, Task, last_accepted};
use quorate_reconcile::journal::JournalEntry;
use std::collections::BTreeSet;
use std::sync::Arc;

/// A mistake that lasts until the person notices it.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) enum Mistake {
    /// The file of `quorate run` asks for no machine in this pool.
    DroppedPool(String),
    /// `quorate run` has the credentials of an empty account at this provider.
    WrongAccount(String),
    /// They have stopped their process with Ctrl-C.
    Interrupt,
}

/// `quorate apply` with the manifest that the person means.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum OperatorCommand {
    /// With the cluster's state.
    Apply,
    /// With a copy of the state from before an earlier plan, which this random number chooses.
    ApplyOldState(u64),
}

/// The manifest that the person meant, and the pools that it has lost by mistake.
#[derive(Debug, Clone, PartialEq)]
struct SavedFile {
    meant: Arc<Manifest>,
    dropped: BTreeSet<String>,
}

#[derive(Debug, Clone, PartialEq)]
enum Process {
    /// With the providers at which it is in the wrong account.
    Service(SavedFile, BTreeSet<String>),
    /// It changes nothing if the run that it continues was stopped.
    Standby {
        file: SavedFile,
        is_paused: bool,
    },
    Command(OperatorCommand),
}

/// The person and their processes.
#[derive(Debug, Clone)]
pub(crate) struct SimOperator {
    notice: Span,
    pub(super) service_mode: Mode,
    pub(super) meant: Arc<Manifest>,
    mistakes: Vec<Mistake>,
    /// The command that waits for the state.
    command: Option<OperatorCommand>,
    /// The process that has the state, and its start.
    running: Option<(Process, Time)>,
    /// The running command has got a Ctrl-C.
    is_interrupted: bool,
    runs: Vec<RecordedRun>,
    /// For each of `runs`: its manifest, and whether it is a command that was stopped.
    files: Vec<(SavedFile, bool)>,
    /// Pools that a `quorate run` has lacked for a whole notice. For invariants: the engine does not decide this.
    announced: BTreeSet<String>,
    /// While an old copy is in use: the journal of the right state, and the length of the copy.
    own_journal: Option<(Vec<JournalEntry>, usize)>,
    /// An old copy has changed something, so machines may know two states.
    pub(super) has_two_states: bool,
}

/// The manifest with these pools empty.
pub(crate) fn without_pools(manifest: &Manifest, dropped: &BTreeSet<String>) -> Manifest {
    let mut wrong = manifest.clone();
    let pools = wrong.spec.node_pools.iter_mut();
    for pool in pools.filter(|pool| dropped.contains(&pool.name)) {
        (pool.count, pool.autoscale) = (Some(0), None);
    }
    wrong
}

impl SimOperator {
    pub(super) fn new(task: &Task, notice: Span) -> Self {
        Self {
            notice,
            service_mode: task.mode,
            meant: Arc::clone(&task.manifest),
            mistakes: Vec::new(),
            command: None,
            running: None,
            is_interrupted: false,
            runs: Vec::new(),
            files: Vec::new(),
            announced: BTreeSet::new(),
            own_journal: None,
            has_two_states: false,
        }
    }

    pub(crate) fn make(&mut self, mistake: Mistake) {
        if mistake == Mistake::Interrupt {
            (self.command, self.is_interrupted) = (None, true);
        }
        self.mistakes.push(mistake);
    }

    pub(crate) fn correct(&mut self, mistake: &Mistake) {
        let at = self.mistakes.iter().position(|it| it == mistake);
        self.mistakes.remove(at.expect("it was made"));
    }

    /// Starts a command. The lock refuses it while another one runs.
    pub(crate) fn ask(&mut self, command: OperatorCommand) {
        if !self.runs_command() {
            self.command.get_or_insert(command);
        }
    }

    pub(super) fn runs_command(&self) -> bool {
        matches!(self.running, Some((Process::Command(_), _)))
    }

    /// Whether the running process has the manifest and the state that the person means.
    pub(super) fn is_right(&self) -> bool {
        match &self.running {
            Some((Process::Service(file, _) | Process::Standby { file, .. }, _)) => {
                file.dropped.is_empty() && Arc::ptr_eq(&file.meant, &self.meant)
            }
            Some((Process::Command(_), _)) | None => false,
        }
    }

    /// The pools that the file of `quorate run` lacks now.
    pub(crate) fn dropped_pools(&self) -> BTreeSet<String> {
        let pools = self.mistakes.iter().filter_map(|mistake| match mistake {
            Mistake::DroppedPool(pool) => Some(pool.clone()),
            Mistake::WrongAccount(_) | Mistake::Interrupt => None,
        });
        pools.collect()
    }

    fn service(&self) -> Option<Process> {
        let accounts = self.mistakes.iter().filter_map(|mistake| match mistake {
            Mistake::WrongAccount(provider) => Some(provider.clone()),
            Mistake::DroppedPool(_) | Mistake::Interrupt => None,
        });
        let file = SavedFile {
            meant: Arc::clone(&self.meant),
            dropped: self.dropped_pools(),
        };
        (!self.mistakes.contains(&Mistake::Interrupt))
            .then(|| Process::Service(file, accounts.collect()))
    }

    fn standby(&self, journal: &[JournalEntry]) -> Option<Process> {
        let (file, is_paused) = self.files[last_accepted(&self.runs, journal)?].clone();
        let has_standbys = file.meant.spec.standbys.is_some();
        has_standbys.then_some(Process::Standby { file, is_paused })
    }

    /// Whether the running process has to make way for another one, or to stop.
    pub(super) fn wants_another(&self) -> bool {
        match &self.running {
            None => false,
            Some((Process::Command(_), _)) => self.is_interrupted,
            Some(_) if self.command.is_some() => true,
            Some((Process::Standby { .. }, _)) => self.service().is_some(),
            Some((service, _)) => self.service().as_ref() != Some(service),
        }
    }

    /// Starts the process whose turn it is, and sets its task and journal. Returns a line for the timeline, or
    /// nothing if no process runs.
    pub(super) fn begin(
        &mut self,
        now: Time,
        task: &mut Task,
        journal: &mut Vec<JournalEntry>,
    ) -> Option<&'static str> {
        let command = self.command.take().map(Process::Command);
        let process = command.or_else(|| self.service().or_else(|| self.standby(journal)))?;
        let meant = SavedFile {
            meant: Arc::clone(&self.meant),
            dropped: BTreeSet::new(),
        };
        let (file, acceptance, text) = match &process {
            Process::Service(file, _) => (file, Acceptance::OncePlanStarts, "quorate run starts"),
            Process::Standby { file, .. } => (file, Acceptance::Never, "a standby takes over"),
            Process::Command(OperatorCommand::Apply) => {
                (&meant, Acceptance::Accepted, "quorate apply starts")
            }
            Process::Command(OperatorCommand::ApplyOldState(_)) => {
                let text = "quorate apply starts with an outdated state";
                (&meant, Acceptance::Never, text)
            }
        };
        self.files.push((file.clone(), false));
        self.runs.push(RecordedRun {
            journal: journal.len(),
            acceptance,
        });
        task.manifest = if file.dropped.is_empty() {
            Arc::clone(&file.meant)
        } else {
            Arc::new(without_pools(&file.meant, &file.dropped))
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
                if let OperatorCommand::ApplyOldState(drawn) = command {
                    let copy = old_copy(journal, drawn).to_vec();
                    let length = copy.len();
                    self.own_journal = Some((std::mem::replace(journal, copy), length));
                }
            }
            Process::Service(..) | Process::Standby { .. } => {}
        }
        (self.running, self.is_interrupted) = (Some((process, now)), false);
        Some(text)
    }

    /// The running process has found the cluster as its manifest describes it.
    pub(super) fn converged(&mut self) {
        let last = self.runs.last_mut();
        if let Some(run) = last.filter(|it| it.acceptance == Acceptance::OncePlanStarts) {
            run.acceptance = Acceptance::Accepted;
        }
    }

    /// The running process has ended, in whatever way.
    pub(super) fn end(&mut self, now: Time, journal: &mut Vec<JournalEntry>) {
        let announced = self.announced_by_running(now).cloned();
        self.announced.extend(announced.into_iter().flatten());
        if self.runs_command() {
            self.files.last_mut().expect("it has begun").1 = self.is_interrupted;
        }
        if let Some((own, length)) = self.own_journal.take() {
            let starts = |entry| matches!(entry, &JournalEntry::RunStarted { .. });
            self.has_two_states |= std::mem::replace(journal, own)[length..].iter().any(starts);
        }
        self.running = None;
    }

    /// The state is replaced by an adopted one, which knows no earlier run.
    pub(super) fn forget_runs(&mut self) {
        self.runs.clear();
        self.files.clear();
    }

    fn announced_by_running(&self, now: Time) -> Option<&BTreeSet<String>> {
        match &self.running {
            Some((Process::Service(file, _), since)) if now.since(*since) >= self.notice => {
                Some(&file.dropped)
            }
            Some(_) | None => None,
        }
    }

    /// Whether the running process lacks a pool by a mistake that was never announced for a whole notice.
    pub(crate) fn lacks_unannounced(&self, now: Time, pool: &str) -> bool {
        let Some((Process::Service(file, _) | Process::Standby { file, .. }, _)) = &self.running
        else {
            return false;
        };
        file.dropped.contains(pool)
            && !self.announced.contains(pool)
            && self.announced_by_running(now).is_none()
    }

    /// Whether the running process is in the wrong account at a provider.
    pub(crate) fn is_in_wrong_account(&self, provider: &str) -> bool {
        matches!(&self.running, Some((Process::Service(_, wrong), _)) if wrong.contains(provider))
    }
}

/// The journal as it was before one of its plans.
fn old_copy(journal: &[JournalEntry], drawn: u64) -> &[JournalEntry] {
    let starts = |at: &usize| matches!(journal[*at], JournalEntry::RunStarted { .. });
    let plans: Vec<usize> = (0..journal.len()).filter(starts).collect();
    let drawn = drawn.checked_rem(plans.len() as u64);
    &journal[..drawn.map_or(journal.len(), |at| plans[at as usize])]
}
