//! Records how long the orchestrator's steps wait or keep failing, and how long resources are blocked.
//!
//! The timeline records only when each wait started. Waits are not part of a trace.

use quorate_manifest::time::Time;

/// One reason why the orchestrator had not converged.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct OrchestratorWait {
    /// A sentence that describes the wait.
    pub text: String,
    /// The start time.
    pub from: Time,
    /// The end time, or `None` while the wait continues.
    pub to: Option<Time>,
    /// The title of the waiting step, or `None` for a blocked resource.
    step: Option<String>,
}

/// All waits, in order of start time.
#[derive(Debug, Clone, Default)]
pub(crate) struct OrchestratorWaits(Vec<OrchestratorWait>);

impl OrchestratorWaits {
    pub(crate) fn all(&self) -> &[OrchestratorWait] {
        &self.0
    }

    /// Records a waiting or failed step. The wait ends when the step succeeds, its message changes, or a plan is empty.
    pub(super) fn step_waits(&mut self, now: Time, step: &str, text: String) {
        self.end(now, |it| {
            it.step.as_deref() == Some(step) && it.text != text
        });
        self.start(now, Some(step), text);
    }

    pub(super) fn step_succeeded(&mut self, now: Time, step: &str) {
        self.end(now, |it| it.step.as_deref() == Some(step));
    }

    /// Records a new plan, given its number of steps and the messages about its blocked resources.
    pub(super) fn on_plan(&mut self, now: Time, steps: u32, blocked: Vec<String>) {
        self.end(now, |it| match it.step {
            Some(_) => steps == 0,
            None => !blocked.contains(&it.text),
        });
        for text in blocked {
            self.start(now, None, text);
        }
    }

    fn start(&mut self, from: Time, step: Option<&str>, text: String) {
        if !self.0.iter().any(|it| it.to.is_none() && it.text == text) {
            self.0.push(OrchestratorWait {
                text,
                from,
                to: None,
                step: step.map(str::to_owned),
            });
        }
    }

    fn end(&mut self, now: Time, is_over: impl Fn(&OrchestratorWait) -> bool) {
        for wait in self
            .0
            .iter_mut()
            .filter(|it| it.to.is_none() && is_over(it))
        {
            wait.to = Some(now);
        }
    }
}
