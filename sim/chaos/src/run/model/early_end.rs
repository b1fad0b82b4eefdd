//! Decides from the state of the world whether a phase has reached its goal.

use super::{ModelRun, longer_caching};
use crate::run::timeline::ScenarioTimeline;
use crate::scenario::PhaseGoal;
use quorate_manifest::time::{Span, Time};
use quorate_world::traffic::stats::RECOVERY_PERIOD;

/// How often the world is checked.
pub(super) const CHECK_INTERVAL: Span = Span::from_secs(1);

/// Clients may first notice a fault this long after it starts: a resolver caches a record for one TTL, normally a
/// minute.
const EFFECT_LIMIT: Span = Span::from_secs(120);

/// For this long after a fault, the orchestrator may still be finishing an observation from before the fault.
pub(super) const OBSERVATION_LIMIT: Span = Span::from_secs(10);

impl ModelRun<'_> {
    /// Runs the world until `until`. Returns true if the phase reaches its goal earlier.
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
        let effects_are_visible = now >= since + EFFECT_LIMIT + self.extra_cache_time();
        let is_reached = match goal {
            PhaseGoal::Served => effects_are_visible,
            PhaseGoal::Available => effects_are_visible && self.watch.are_data_available(),
            PhaseGoal::Working => {
                let phase = timeline.current_phase();
                let is_undisturbed = phase.faults.is_empty() && phase.changes.is_empty();
                (effects_are_visible || (is_undisturbed && self.active.is_empty()))
                    && self.watch.is_working()
            }
            PhaseGoal::Converged => {
                let faults_ended = !self.active.values().any(|(_, fault)| fault.is_persistent());
                faults_ended
                    && now >= since + RECOVERY_PERIOD
                    && self.has_converged(since + OBSERVATION_LIMIT)
            }
        };
        is_reached && self.are_clients_served()
    }

    /// How much longer than the normal TTL resolvers' caches can hide the current loss of DNS records.
    pub(super) fn extra_cache_time(&self) -> Span {
        let clients = &self.prepared.scenario.clients;
        if clients.iter().any(|clients| clients.caches) {
            longer_caching(&self.manifest.spec, &self.world.lost_dns_providers())
        } else {
            Span::ZERO
        }
    }

    /// Whether the orchestrator found nothing to do at `from` or later, and is still converged.
    pub(super) fn has_converged(&self, from: Time) -> bool {
        let last = self.world.monitor().converged().last();
        self.world.converged_at().is_some() && last.is_some_and(|at| *at >= from)
    }

    /// Whether requests of every group of clients succeed, and none has failed within `RECOVERY_PERIOD`.
    pub(super) fn are_clients_served(&self) -> bool {
        let now = self.world.now();
        let from = Time(now.since(Time::ZERO + RECOVERY_PERIOD).0);
        (0..self.population_count()).all(|number| {
            let requests = self.world.traffic().stats(number);
            let failed = requests.failures.last();
            failed.is_none_or(|failed| failed.end <= from) && requests.between(from, now).0 > 0
        })
    }
}
