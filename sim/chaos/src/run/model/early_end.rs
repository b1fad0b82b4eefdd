//! Whether what a phase waits for holds, by the state of the world.

use super::{ModelRun, longer_caching};
use crate::run::timeline::ScenarioTimeline;
use crate::scenario::PhaseGoal;
use quorate_manifest::time::{Span, Time};
use quorate_world::traffic::stats::CALM;

/// How often the world is asked.
pub(super) const CHECK_INTERVAL: Span = Span::from_secs(1);

/// So long after a fault its effects may begin: a resolver knows a name for one TTL, usually a minute.
const EFFECT_LIMIT: Span = Span::from_secs(120);

/// So long after a fault the orchestrator may still end an observation that began before it.
pub(super) const OBSERVATION_LIMIT: Span = Span::from_secs(10);

impl ModelRun<'_> {
    /// Runs the world until `until`. True if the phase ends before: what it waits for holds.
    pub(super) fn run_phase(&mut self, until: Time, timeline: &ScenarioTimeline<'_>) -> bool {
        let Some(goal) = timeline.current_phase().until else {
            self.run_until(until);
            return false;
        };
        while self.world.now() < until {
            let next = (self.world.now() + CHECK_INTERVAL).min(until);
            self.run_until(next);
            if next < timeline.phase_end() && self.is_reached(goal, timeline) {
                return true;
            }
        }
        false
    }

    fn is_reached(&self, goal: PhaseGoal, timeline: &ScenarioTimeline<'_>) -> bool {
        let now = self.world.now();
        let Some(since) = timeline.undisturbed_since(now) else {
            return false;
        };
        let has_shown = now >= since + EFFECT_LIMIT + self.caching_left();
        let is_reached = match goal {
            PhaseGoal::Served => has_shown,
            PhaseGoal::Available => has_shown && self.watch.are_data_available(),
            PhaseGoal::Working => {
                let phase = timeline.current_phase();
                let is_calm = phase.faults.is_empty() && phase.changes.is_empty();
                (has_shown || (is_calm && self.active.is_empty())) && self.watch.is_working()
            }
            PhaseGoal::Converged => {
                let is_over = !self.active.values().any(|(_, fault)| fault.lasts());
                is_over && now >= since + CALM && self.has_converged(since + OBSERVATION_LIMIT)
            }
        };
        is_reached && self.are_clients_served()
    }

    /// How much longer than usual caches can hide the loss of names that lasts now.
    pub(super) fn caching_left(&self) -> Span {
        let clients = &self.prepared.scenario.clients;
        if clients.iter().any(|clients| clients.caches) {
            longer_caching(&self.manifest.spec, &self.world.lost_name_providers())
        } else {
            Span::ZERO
        }
    }

    /// Whether the orchestrator found nothing to do at this time or later, and still does.
    pub(super) fn has_converged(&self, from: Time) -> bool {
        let last = self.world.monitor().converged().last();
        self.world.converged_at().is_some() && last.is_some_and(|at| *at >= from)
    }

    /// Whether requests of every population succeed, and none has failed for a while.
    pub(super) fn are_clients_served(&self) -> bool {
        let now = self.world.now();
        let from = Time(now.since(Time::ZERO + CALM).0);
        (0..self.populations()).all(|number| {
            let requests = self.world.traffic().stats(number);
            let failed = requests.failures.last();
            failed.is_none_or(|failed| failed.end <= from) && requests.between(from, now).0 > 0
        })
    }
}
