//! Phases whose quiet time is skipped: whether the world is at rest, and how far it may go at once.
//!
//! What the world itself knows of rest, and what a skip does, is in `world::calendar`.

use super::ModelRun;
use super::early_end::{CHECK_INTERVAL, OBSERVATION_LIMIT};
use crate::outcome::{ExpectationOutcome, Verdict};
use crate::run::conclude::check;
use crate::run::timeline::ScenarioTimeline;
use crate::scenario::ScenarioStart;
use quorate_manifest::time::{Span, Time};
use quorate_world::traffic::stats::CALM;

/// After each change so much is played: more than any timer takes that runs once, such as the ten minutes
/// after which an idle node is removed.
const SETTLED_AFTER: Span = Span::from_secs(900);

/// A world that is not at rest for so long, although no fault lasts, does not get there any more.
const RESTLESS_LIMIT: Span = Span::from_secs(86_400);

/// Less is played, not skipped.
const SHORTEST_SKIP: Span = Span::from_secs(60);

/// What a run remembers to find quiet time.
#[derive(Debug, Default)]
pub(super) struct QuietTime {
    /// Lines of the timeline and entries of the journal: each change adds one.
    lines: usize,
    /// When one was last added.
    changed_at: Time,
    skipped_at: Time,
    /// When the world was last at rest, or a fault kept it from that.
    rested_at: Time,
    /// Where and why the run was given up.
    given_up: Option<String>,
}

impl QuietTime {
    pub(super) fn begin_phase(&mut self, now: Time) {
        self.rested_at = now;
    }

    /// Whether the phases that are left cannot be played.
    pub(super) fn is_given_up(&self) -> bool {
        self.given_up.is_some()
    }

    /// The failure of a run that was given up.
    pub(super) fn given_up(&self) -> Option<ExpectationOutcome> {
        let why = self.given_up.clone()?;
        let name = "the cluster becomes idle within a day";
        Some(check(name, Verdict::FailLiveness, why))
    }
}

impl ModelRun<'_> {
    /// Runs the world until `until`, and skips quiet time. True if the run is given up.
    pub(super) fn run_with_skips(
        &mut self,
        mut until: Time,
        timeline: &mut ScenarioTimeline<'_>,
    ) -> bool {
        while self.world.now() < until {
            let next = (self.world.now() + CHECK_INTERVAL).min(until);
            self.run_until(next);
            if self.active.values().any(|(_, fault)| fault.lasts()) {
                self.quiet.rested_at = next;
                continue;
            }
            match self.unrest() {
                None => {
                    self.quiet.rested_at = next;
                    until = self.skip_time(until, timeline);
                }
                Some(why) if next >= self.quiet.rested_at + RESTLESS_LIMIT => {
                    let phase = &timeline.current_phase().name;
                    self.quiet.given_up = Some(format!("in \"{phase}\": {why}"));
                    return true;
                }
                Some(_) => {}
            }
        }
        false
    }

    /// Skips time up to the next instant of the scenario or of the calendar. Returns when the step that was
    /// due at `until` is due now.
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
        // Before what is planned, only a condition is checked: at intervals of the clock.
        if until < planned {
            until
        } else {
            timeline.next_planned()
        }
    }

    /// Why time cannot be skipped now.
    fn unrest(&mut self) -> Option<&'static str> {
        let now = self.world.now();
        let lines = self.world.notes().len() + self.world.journal().len();
        if std::mem::replace(&mut self.quiet.lines, lines) != lines {
            self.quiet.changed_at = now;
        }
        let (changed_at, skipped_at) = (self.quiet.changed_at, self.quiet.skipped_at);
        let scenario = &self.prepared.scenario;
        let is_kept = scenario.orchestrator.heals || scenario.start == ScenarioStart::Empty;
        if let Some(why) = self.world.unrest() {
            Some(why)
        } else if is_kept && !self.has_converged(skipped_at + OBSERVATION_LIMIT) {
            Some("the orchestrator still has work to do")
        } else if !self.are_clients_served() {
            Some("client requests are failing")
        } else if now < changed_at + SETTLED_AFTER || now < skipped_at + CALM {
            Some("an event keeps recurring")
        } else {
            None
        }
    }
}
