//! What the orchestrator has waited for, has failed at, or has left alone, and for how long.
//!
//! The timeline only says when each of these began. This is no part of a trace.

use quorate_manifest::time::Time;

/// One reason why the orchestrator was not done.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct OrchestratorWait {
    /// A sentence about it.
    pub text: String,
    /// When it began.
    pub from: Time,
    /// When it was over. None: it lasts.
    pub to: Option<Time>,
    /// The title of its step. None: the plan leaves a resource alone.
    step: Option<String>,
}

/// All of them, in order of beginning.
#[derive(Debug, Clone, Default)]
pub(crate) struct OrchestratorWaits(Vec<OrchestratorWait>);

impl OrchestratorWaits {
    pub(crate) fn all(&self) -> &[OrchestratorWait] {
        &self.0
    }

    /// A step waits or has failed. That lasts until it succeeds, says something else, or no plan has steps.
    pub(super) fn step_waits(&mut self, now: Time, step: &str, text: String) {
        self.end(now, |it| {
            it.step.as_deref() == Some(step) && it.text != text
        });
        self.begin(now, Some(step), text);
    }

    pub(super) fn step_succeeded(&mut self, now: Time, step: &str) {
        self.end(now, |it| it.step.as_deref() == Some(step));
    }

    /// A new plan has so many steps, and leaves these alone.
    pub(super) fn planned(&mut self, now: Time, steps: u32, held: Vec<String>) {
        self.end(now, |it| match it.step {
            Some(_) => steps == 0,
            None => !held.contains(&it.text),
        });
        for text in held {
            self.begin(now, None, text);
        }
    }

    fn begin(&mut self, from: Time, step: Option<&str>, text: String) {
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
