//! Why a run missed an expectation, in one sentence: the obstacle (something that kept the cluster from serving) that
//! explains the miss best, and the dependency chain from the workload with users to that obstacle.

mod affected;
mod clients;
mod sentence;

use super::evaluate::{bound, expectation_of, interval, phase_of};
use super::evidence::{PhaseRun, RunEvidence};
use crate::outcome::{MeasureUnit, RunCause, RunOutcome, Verdict};
use crate::scenario::{Expectation, PhaseGoal, Scenario, ScenarioMeasure};
use quorate_manifest::manifest::Cluster;
use quorate_manifest::time::{Span, Time};
use quorate_world::obstacle::{ObstacleEpisode, ObstacleKind, spec_path};
use quorate_world::timeline::{TimelineEvent, TimelineTrack};
use quorate_world::traffic::stats::RECOVERY_PERIOD;
use std::cmp::Reverse;

/// A finished run: its scenario, cluster and evidence.
pub(super) struct FinishedRun<'a> {
    pub(super) scenario: &'a Scenario,
    pub(super) cluster: &'a Cluster,
    pub(super) evidence: &'a RunEvidence,
}

impl FinishedRun<'_> {
    /// The cause of the run's missed expectation. `None` if nothing was missed, or if nothing more is known.
    pub(super) fn cause_of(&self, run: &RunOutcome) -> Option<RunCause> {
        let missed = run.missed()?;
        let all = self.evidence.obstacles.iter();
        let preexisting =
            all.filter(|it| it.length() == Span::ZERO && it.obstacle.kind.is_outage());
        if missed.verdict == Verdict::Invalid {
            return Some(self.sentence(likeliest(preexisting)?, None));
        }
        if let Some(at) = expectation_of(missed, self.scenario) {
            let expected = &self.scenario.expect[at];
            let limit = expected
                .at_most
                .as_ref()
                .filter(|_| missed.unit == MeasureUnit::Ms);
            let limit = limit.and_then(|limit| bound(expected.measure, limit));
            return self.cause_of_miss(run, expected, Span::from_ms(limit.unwrap_or(0) / 2));
        }
        let at = phase_of(missed, self.scenario)?;
        let (phase, phase_run) = (&self.scenario.phases[at], self.evidence.phases.get(at)?);
        self.cause_of_timeout(run, phase.until?, phase_run)
    }

    /// The cause of missing `expected`. Obstacles that last less than `min_length` cannot explain the miss.
    fn cause_of_miss(
        &self,
        run: &RunOutcome,
        expected: &Expectation,
        min_length: Span,
    ) -> Option<RunCause> {
        let (from, to) = interval(self.evidence, expected);
        let episodes = || {
            self.evidence
                .obstacles_within(from, to)
                .filter(|it| it.length() >= min_length)
        };
        let is_selected = |name: &str| expected.of.as_ref().is_none_or(|of| of == name);
        match expected.measure {
            ScenarioMeasure::Availability | ScenarioMeasure::Recovery
                if requires_good_service(expected) =>
            {
                self.cause_for_clients(is_selected, &episodes().collect::<Vec<_>>(), (from, to))
            }
            ScenarioMeasure::Leaderless => {
                let without_leader =
                    episodes().filter(|it| it.obstacle.kind == ObstacleKind::Leader);
                Some(self.sentence(likeliest(without_leader)?, None))
            }
            ScenarioMeasure::WorkersApart => {
                let partitions = episodes().filter(|it| it.obstacle.kind == ObstacleKind::Network);
                Some(self.sentence(likeliest(partitions)?, None))
            }
            ScenarioMeasure::WorkloadDown | ScenarioMeasure::PodsMissing => {
                let affects_pods = |it: &&ObstacleEpisode| match &it.obstacle.kind {
                    ObstacleKind::Pods(name) => is_selected(name),
                    kind => *kind == ObstacleKind::Leader && it.obstacle.is_persistent,
                };
                Some(self.sentence(likeliest(episodes().filter(affects_pods))?, None))
            }
            ScenarioMeasure::Converged => self.cause_of_unfinished_work(run, from, to),
            ScenarioMeasure::LostVolumes => self.cause_of_lost_volume(from, to),
            _ => None,
        }
    }

    /// Why a phase reached its time limit.
    fn cause_of_timeout(
        &self,
        run: &RunOutcome,
        goal: PhaseGoal,
        phase: &PhaseRun,
    ) -> Option<RunCause> {
        let all = self.evidence.obstacles_within(phase.from, phase.to);
        let final_episodes: Vec<&ObstacleEpisode> = all
            .filter(|it| it.to + RECOVERY_PERIOD >= phase.to)
            .collect();
        let outages = final_episodes
            .iter()
            .copied()
            .filter(|it| it.obstacle.kind.is_outage());
        let outage = || Some(self.sentence(likeliest(outages.clone())?, None));
        let final_from = Time(phase.to.since(Time::ZERO + RECOVERY_PERIOD).0).max(phase.from);
        let client_cause =
            || self.cause_for_clients(|_| true, &final_episodes, (final_from, phase.to));
        let partition = final_episodes
            .iter()
            .find(|it| it.obstacle.kind == ObstacleKind::Network);
        match goal {
            PhaseGoal::Served => client_cause(),
            PhaseGoal::Available | PhaseGoal::Working => outage()
                .or_else(client_cause)
                .or_else(|| Some(self.sentence(partition?, None))),
            PhaseGoal::Converged => outage()
                .filter(|_| {
                    outages
                        .clone()
                        .any(|it| it.obstacle.kind == ObstacleKind::Leader)
                })
                .or_else(|| self.cause_of_unfinished_work(run, phase.from, phase.to))
                .or_else(outage)
                .or_else(client_cause),
        }
    }

    /// The step or drain that the orchestrator is waiting for, if it has not converged by the end.
    fn cause_of_unfinished_work(&self, run: &RunOutcome, from: Time, to: Time) -> Option<RunCause> {
        let since_zero = |time: Time| Time(time.since(self.evidence.zero).0);
        let mut notes = run.notes.iter().rev().filter(|note| {
            note.track == TimelineTrack::Engine
                && (since_zero(from)..=since_zero(to)).contains(&note.at)
        });
        notes
            .next()
            .filter(|note| note.event != Some(TimelineEvent::Converged))?;
        if let Some(drain) = likeliest(self.long_drains(from, to)) {
            return Some(self.sentence(drain, None));
        }
        let waits = self.evidence.waits.iter();
        let ongoing = waits.filter(|it| it.from <= to && it.to.is_none_or(|end| end >= to));
        // Prefer long waits: steps also wait briefly in a healthy cluster, and the time limit may be reached just then.
        let (long, short): (Vec<_>, Vec<_>) =
            ongoing.partition(|it| to.since(it.from).times(4) >= to.since(from));
        let (wait, others) = long.split_last().or(short.split_last())?;
        let text = match others.len() {
            0 => wait.text.clone(),
            more => format!("{} (and {more} more; see the replay)", wait.text),
        };
        Some(RunCause { text, path: None })
    }

    /// The drains that waited for at least a quarter of the interval. Even a healthy drain waits seconds for each pod.
    fn long_drains(&self, from: Time, to: Time) -> impl Iterator<Item = &ObstacleEpisode> {
        let all = self.evidence.obstacles_within(from, to);
        let drains = all.filter(|it| matches!(it.obstacle.kind, ObstacleKind::Drain(_)));
        drains.filter(move |it| it.length().times(4) >= to.since(from))
    }

    fn cause_of_lost_volume(&self, from: Time, to: Time) -> Option<RunCause> {
        let mut lost = self.evidence.lost_volumes.iter();
        let (at, claim) = lost.find(|(at, _)| (from..=to).contains(at))?;
        let mut workloads = self.cluster.workloads.iter();
        let owner = claim.rsplit_once('-').map_or("", |(owner, _)| owner);
        let owner = workloads.position(|it| owner.ends_with(&format!("/data-{}", it.name)))?;
        let storage = self.cluster.storage_of(&self.cluster.workloads[owner]);
        let (replicas, path) = match storage.map(|it| it.replicas) {
            Some(1) => ("its only replica", spec_path("storage").field("replicas")),
            Some(_) => ("all its replicas", spec_path("storage").field("spread")),
            None => (
                "the disk of its node",
                spec_path("workloads").index(owner).field("data"),
            ),
        };
        let mut faults = self.evidence.injected.iter().rev();
        let fault = faults.find(|fault| fault.from <= *at);
        let fault = fault.map_or(String::new(), |fault| format!(" ({})", fault.label));
        Some(RunCause {
            text: format!(
                "a volume of {} is lost with {replicas}{fault}",
                self.cluster.workloads[owner].name
            ),
            path: Some(path.to_string()),
        })
    }
}

/// Whether a miss means that clients were served worse than expected, rather than better.
fn requires_good_service(expected: &Expectation) -> bool {
    match expected.measure {
        ScenarioMeasure::Availability => expected.at_least.is_some(),
        _ => expected.at_most.is_some(),
    }
}

/// Picks the episode (a period with one obstacle) that best explains a missed expectation. Ignores episodes that are
/// less than half as long as the longest outage, and ranks the others by kind, then by length.
fn likeliest<'a>(
    episodes: impl Iterator<Item = &'a ObstacleEpisode>,
) -> Option<&'a ObstacleEpisode> {
    let mut candidates: Vec<&ObstacleEpisode> = episodes.collect();
    let outages = candidates.iter().filter(|it| it.obstacle.kind.is_outage());
    if let Some(longest) = outages.map(|it| it.length()).max() {
        candidates.retain(|it| it.length().times(2) >= longest);
    }
    let rank = |kind: &ObstacleKind| match kind {
        // If the API's listener has no backends, etcd has no quorum either, which is the more informative cause.
        ObstacleKind::Leader => 0,
        ObstacleKind::Entry(_) => 1,
        ObstacleKind::Pods(_) => 2,
        ObstacleKind::Drain(_) => 3,
        ObstacleKind::Network => 4,
        ObstacleKind::LostPods(_) => 5,
        ObstacleKind::LostAddress(_) => 6,
    };
    candidates
        .into_iter()
        .min_by_key(|it| (rank(&it.obstacle.kind), Reverse(it.length())))
}
