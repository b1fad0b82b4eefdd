//! Faults just before the n-th change that procedures make to nodes: the orchestrator crashes, or the node loses power.

use crate::fault::{Fault, FaultVerb};

/// One injected interruption.
#[derive(Debug, Clone, Copy)]
pub(super) struct Interruption {
    /// Whether the node reboots; otherwise the orchestrator crashes.
    reboots: bool,
    /// The change before which the interruption fires, counted from 1.
    change_number: u64,
    /// The number of changes since the injection.
    changes_seen: u64,
    state: InterruptionState,
    is_optional: bool,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum InterruptionState {
    Waiting,
    Fired,
    /// The fault ended before the change was reached.
    Missed,
}

impl Interruption {
    pub(super) fn new(fault: &Fault, seed: u64) -> Self {
        Self {
            reboots: fault.verb == FaultVerb::ProcedureReboot,
            change_number: fault.step.map_or(seed.max(1), |step| step.get().into()),
            changes_seen: 0,
            state: InterruptionState::Waiting,
            is_optional: fault.optional,
        }
    }

    /// The text for the timeline.
    pub(super) fn text(self) -> String {
        let what = if self.reboots {
            "a node will reboot"
        } else {
            "the orchestrator will crash"
        };
        format!(
            "{what} before change {} of the node procedures",
            self.change_number
        )
    }
}

/// All interruptions of a run.
#[derive(Debug, Clone, Default)]
pub(super) struct Interruptions(Vec<Interruption>);

impl Interruptions {
    /// Adds an interruption, and returns its index.
    pub(super) fn start(&mut self, interruption: Interruption) -> usize {
        self.0.push(interruption);
        self.0.len() - 1
    }

    pub(super) fn end(&mut self, index: usize) {
        if self.0[index].state == InterruptionState::Waiting {
            self.0[index].state = InterruptionState::Missed;
        }
    }

    /// Called before each change; `is_detached` means that the change also happens without the orchestrator. If an
    /// interruption fires, returns whether it reboots the node.
    pub(super) fn before_change(&mut self, is_detached: bool) -> Option<bool> {
        let applies = |it: &&mut Interruption| {
            it.state == InterruptionState::Waiting && (it.reboots || !is_detached)
        };
        let mut waiting = self.0.iter_mut().filter(applies);
        if let Some(due) = waiting.find(|it| it.changes_seen + 1 == it.change_number) {
            due.state = InterruptionState::Fired;
            return Some(due.reboots);
        }
        (self.0.iter_mut().filter(applies)).for_each(|it| it.changes_seen += 1);
        None
    }

    /// Returns a sentence for each required interruption that never fired. Such a run has not tested what its scenario
    /// intended.
    pub(super) fn missed(&self) -> Vec<String> {
        let missed = self.0.iter();
        let missed = missed.filter(|it| it.state != InterruptionState::Fired && !it.is_optional);
        let text = |it: &Interruption| {
            let (step, passed) = (it.change_number, it.changes_seen);
            format!(
                "a fault waited for change {step} of the node procedures, but they made only \
                 {passed}"
            )
        };
        missed.map(text).collect()
    }
}
