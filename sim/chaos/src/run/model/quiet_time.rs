//! Phases whose idle ("quiet") time is skipped: whether the world is idle, and how far one skip may go.
//!
//! The world's own conditions for being idle, and the effects of a skip, are in `world::shared::calendar`.

use super::ModelRun;
use super::early_end::{CHECK_INTERVAL, OBSERVATION_LIMIT};
use crate::outcome::{ExpectationOutcome, Verdict};
use crate::run::conclude::check;
use crate::run::timeline::ScenarioTimeline;
use crate::scenario::ScenarioStart;
use quorate_manifest::time::{Span, Time};
use quorate_world::traffic::stats::RECOVERY_PERIOD;

/// The time that is simulated after each change. It is longer than any one-shot timer, such as the ten minutes after
/// which an idle node is removed.
const SETTLED_AFTER: Span = Span::from_secs(900);

/// A world that is not idle for this long, although no fault is active, is assumed never to become idle.
const BUSY_LIMIT: Span = Span::from_secs(86_400);

/// Shorter times are simulated rather than skipped.
const SHORTEST_SKIP: Span = Span::from_secs(60);

/// The state that a run keeps to detect idle time.
#[derive(Debug, Default)]
pub(super) struct QuietTime {
    /// The number of timeline notes and journal entries. Each change increases it.
    change_count: usize,
    /// When `change_count` last increased.
    changed_at: Time,
    /// When time was last skipped.
    skipped_at: Time,
    /// When the world was last idle, or was kept busy by an active fault.
    idle_at: Time,
    /// Where and why the run was aborted.
    abort_reason: Option<String>,
}

impl QuietTime {
    pub(super) fn start_phase(&mut self, now: Time) {
        self.idle_at = now;
    }

    /// Whether the remaining phases cannot be run.
    pub(super) fn is_aborted(&self) -> bool {
        self.abort_reason.is_some()
    }

    /// The failed check of an aborted run.
    pub(super) fn abort_outcome(&self) -> Option<ExpectationOutcome> {
        let why = self.abort_reason.clone()?;
        let name = "the cluster becomes idle within a day";
        Some(check(name, Verdict::FailLiveness, why))
    }
}

impl ModelRun<'_> {
    /// Runs the world until `until`, and skips idle time. Returns true if the run is aborted.
    pub(super) fn run_with_skips(
        &mut self,
        mut until: Time,
        timeline: &mut ScenarioTimeline<'_>,
    ) -> bool {
        while self.world.now() < until {
            let next = (self.world.now() + CHECK_INTERVAL).min(until);
            self.run_until(next);
            if self.active.values().any(|(_, fault)| fault.is_persistent()) {
                self.quiet.idle_at = next;
                continue;
            }
            match self.why_not_idle() {
                None => {
                    self.quiet.idle_at = next;
                    until = self.skip_time(until, timeline);
                }
                Some(why) if next >= self.quiet.idle_at + BUSY_LIMIT => {
                    let phase = &timeline.current_phase().name;
                    self.quiet.abort_reason = Some(format!("in \"{phase}\": {why}"));
                    return true;
                }
                Some(_) => {}
            }
        }
        false
    }

    /// Skips time up to the next event of the scenario or of the calendar. Returns the new due time of the step that
    /// was due at `until`.
    fn skip_time(&mut self, until: Time, timeline: &mut ScenarioTimeline<'_>) -> Time {
        let now = self.world.now();
        let planned = timeline.next_planned();
        let span = planned.since(now).min(self.world.skippable());
        if span < SHORTEST_SKIP {
            return until;
        }
        self.world.skip_time(span);
        timeline.skip_time(span);
        self.quiet.skipped_at = now;
        // A step before the next planned event only checks a fault's condition. Such checks follow the clock, which a
        // skip does not advance, so they keep their time.
        if until < planned {
            until
        } else {
            timeline.next_planned()
        }
    }

    /// Why time cannot be skipped now.
    fn why_not_idle(&mut self) -> Option<&'static str> {
        let now = self.world.now();
        let change_count = self.world.notes().len() + self.world.journal().len();
        if std::mem::replace(&mut self.quiet.change_count, change_count) != change_count {
            self.quiet.changed_at = now;
        }
        let (changed_at, skipped_at) = (self.quiet.changed_at, self.quiet.skipped_at);
        let scenario = &self.prepared.scenario;
        let has_orchestrator =
            scenario.orchestrator.heals || scenario.start == ScenarioStart::Empty;
        if let Some(why) = self.world.why_not_idle() {
            Some(why)
        } else if has_orchestrator && !self.has_converged(skipped_at + OBSERVATION_LIMIT) {
            Some("the orchestrator still has work to do")
        } else if !self.are_clients_served() {
            Some("client requests are failing")
        } else if now < changed_at + SETTLED_AFTER || now < skipped_at + RECOVERY_PERIOD {
            Some("an event keeps recurring")
        } else {
            None
        }
    }
}
