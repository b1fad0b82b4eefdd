//! Serial numbers: a run's number and plan fingerprint. Machines record them, which exposes an old or copied state.

use super::{EntryCheck, JournalState, ensure};
use quorate_model::call::StateSerial;

impl JournalState {
    pub(super) fn start_run(&mut self, run: u32, plan: u64) -> EntryCheck {
        ensure(self.runs.checked_add(1) == Some(run), || {
            format!("runs are numbered without a gap: {run} after {}", self.runs)
        })?;
        self.runs = run;
        self.running = true;
        self.plans.insert(run, plan);
        Ok(())
    }

    pub(super) fn adopt_runs(&mut self, last: u32, key_salt: Option<u64>) {
        self.key_salt = key_salt;
        self.runs = self.runs.max(last);
        self.running = false;
        self.plans.clear();
    }

    /// The serial number of the last run, or `None` before the first run.
    #[must_use]
    pub fn serial(&self) -> Option<StateSerial> {
        let (&run, &plan) = self.plans.last_key_value()?;
        Some(StateSerial { run, plan })
    }

    /// Whether this state has executed or adopted the run.
    #[must_use]
    pub fn has_run(&self, serial: StateSerial) -> bool {
        let recorded = self.plans.get(&serial.run);
        serial.run <= self.runs && recorded.is_none_or(|plan| *plan == serial.plan)
    }
}
