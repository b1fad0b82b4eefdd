//! Faults that wait for a certain change of a procedure: the orchestrator dies before it, or the node loses its power.

use crate::fault::{Fault, FaultVerb};

/// Such a fault, from its beginning on.
#[derive(Debug, Clone, Copy)]
pub(super) struct Interruption {
    reboots: bool,
    step: u64,
    /// The changes that have happened since.
    passed: u64,
    state: InterruptionState,
    is_optional: bool,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum InterruptionState {
    Waits,
    HasCome,
    /// Its fault has ended before.
    Missed,
}

impl Interruption {
    pub(super) fn of(fault: &Fault, seed: u64) -> Self {
        Self {
            reboots: fault.verb == FaultVerb::ProcedureReboot,
            step: fault.step.map_or(seed.max(1), |step| step.get().into()),
            passed: 0,
            state: InterruptionState::Waits,
            is_optional: fault.optional,
        }
    }

    /// For the timeline.
    pub(super) fn text(self) -> String {
        let what = if self.reboots {
            "a node will reboot"
        } else {
            "the orchestrator will crash"
        };
        format!("{what} before change {} of the node procedures", self.step)
    }
}

/// All of a run.
#[derive(Debug, Clone, Default)]
pub(super) struct Interruptions(Vec<Interruption>);

impl Interruptions {
    /// Returns its number.
    pub(super) fn begin(&mut self, interruption: Interruption) -> usize {
        self.0.push(interruption);
        self.0.len() - 1
    }

    pub(super) fn end(&mut self, number: usize) {
        if self.0[number].state == InterruptionState::Waits {
            self.0[number].state = InterruptionState::Missed;
        }
    }

    /// A change is about to happen. `is_detached`: also without the orchestrator. Returns whether the node reboots, if
    /// something comes before it.
    pub(super) fn before_change(&mut self, is_detached: bool) -> Option<bool> {
        let counts = |it: &&mut Interruption| {
            it.state == InterruptionState::Waits && (it.reboots || !is_detached)
        };
        let mut waiting = self.0.iter_mut().filter(counts);
        if let Some(due) = waiting.find(|it| it.passed + 1 == it.step) {
            due.state = InterruptionState::HasCome;
            return Some(due.reboots);
        }
        (self.0.iter_mut().filter(counts)).for_each(|it| it.passed += 1);
        None
    }

    /// Why the run proves nothing: one sentence for each that has not come, and had to.
    pub(super) fn missed(&self) -> Vec<String> {
        let missed = self.0.iter();
        let missed = missed.filter(|it| it.state != InterruptionState::HasCome && !it.is_optional);
        let text = |it: &Interruption| {
            let (step, passed) = (it.step, it.passed);
            format!(
                "a fault waited for change {step} of the node procedures, but they made only \
                 {passed}"
            )
        };
        missed.map(text).collect()
    }
}
