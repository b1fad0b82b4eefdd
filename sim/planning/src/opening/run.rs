//! A failure with a recorded run, as the picture at the top of a report shows it: verdict, cause and time axis.

use super::items::{items, line};
use crate::failures::duration_text;
use crate::unknowns;
use quorate_chaos::outcome::{RunOutcome, Verdict};
use quorate_chaos::results::{FailureImpact, ScenarioRuns, failure_cause};
use quorate_manifest::manifest::Manifest;
use quorate_manifest::text::count_text;
use quorate_manifest::time::{Span, Time};
use quorate_manifest::units::Duration;
use quorate_pages::{ItemLook, PictureRun, PictureSlot, TableCell, Tone};
use quorate_world::recording::{ClusterFact, RunRecording};
use quorate_world::timeline::{TimelineEvent, TimelineNote, TimelineTrack};
use std::cmp::Reverse;

/// The maximum number of user groups that a run shows. Those with the most failed requests are chosen.
const MAX_GROUPS: usize = 4;

/// The maximum number of events that a run lists. The rest are only counted.
const MAX_EVENTS: usize = 80;

/// The earliest second at which the picture starts. By then, an etcd election is over and users notice the failure.
const EARLIEST_FIRST_SECOND: usize = 10;

/// A failure of the standard suite with all its runs, and the recording of one run.
#[derive(Debug, Clone)]
pub struct RecordedFailure<'a> {
    pub(crate) runs: &'a ScenarioRuns,
    pub(crate) impact: FailureImpact,
    pub(crate) recorded_run: &'a RunOutcome,
    recording: &'a RunRecording,
}

/// The seed of the run that best shows a failure: a run that misses an expectation, or else the slowest run.
#[must_use]
pub fn seed_to_record(runs: &ScenarioRuns) -> Option<u64> {
    let longest = |run: &&RunOutcome| Reverse(run.recoveries.iter().map(|it| it.recovery).max());
    let slowest = || runs.runs.iter().min_by_key(longest);
    Some(runs.missed_run().or_else(slowest)?.seed)
}

impl<'a> RecordedFailure<'a> {
    /// Returns `None` if the runs are not those of the standard suite, or if `recorded_run` has no recording.
    #[must_use]
    pub fn of(runs: &'a ScenarioRuns, recorded_run: &'a RunOutcome) -> Option<Self> {
        Some(Self {
            runs,
            impact: FailureImpact::of(runs)?,
            recorded_run,
            recording: recorded_run.series.recording.as_deref()?,
        })
    }

    /// Whether the runs give a verdict on the cluster, which invalid runs do not.
    pub(crate) fn is_conclusive(&self) -> bool {
        self.impact.verdict < Verdict::Invalid
    }

    /// How long requests fail in the worst run. `None` for a planned change, and if there are no clients.
    pub(crate) fn downtime_ms(&self) -> Option<u64> {
        Some(self.impact.hardest_hit.as_ref()?.recovery?.worst)
    }

    /// Formats a recovery time. A run ends its fault soon after the allowed time, so a longer time is a lower bound.
    pub(crate) fn time_text(&self, ms: u64) -> String {
        if ms > self.impact.within_ms {
            format!("over {}", Duration(Span::from_ms(self.impact.within_ms)))
        } else {
            duration_text(ms as f64 / 1e3)
        }
    }

    fn downtime_text(&self) -> String {
        match (&self.impact.hardest_hit, self.downtime_ms()) {
            _ if !self.is_conclusive() => String::new(),
            (None, _) => "no users simulated".to_owned(),
            (Some(hit), _) if hit.failed == 0 => "no request fails".to_owned(),
            (Some(_), Some(ms @ 1..)) => format!("requests fail for {}", self.time_text(ms)),
            (Some(hit), _) => format!("{} of {} requests fail", hit.failed, hit.requests),
        }
    }

    fn verdict(&self, manifest: &Manifest, is_uncertain: bool) -> TableCell {
        let (text, tone) = match (self.impact.survives, self.impact.verdict.is_acceptable()) {
            _ if !self.is_conclusive() => ("unknown", Tone::Unknown),
            (false, false) => ("not survived", Tone::Bad),
            (false, true) => ("not survived, not required", Tone::Warn),
            _ if is_uncertain => ("may not survive", Tone::Warn),
            _ if unknowns::without_verdict(manifest).is_some() => {
                ("survived, some workloads unknown", Tone::Unknown)
            }
            _ if self.impact.needs_orchestrator => ("survived with quorate run", Tone::Good),
            _ if self.runs.runs.len() == 1 => ("survived in this run", Tone::Good),
            _ => ("survived", Tone::Good),
        };
        TableCell::text(text).toned(tone)
    }

    /// Explains why the cluster does not survive the failure, or else what users notice and why.
    fn explanation(&self) -> String {
        let outcomes = &self.runs.runs;
        if let Some(run) = outcomes
            .iter()
            .find(|it| !it.diagnosis.differences.is_empty())
        {
            let differences = run.diagnosis.differences.join("; ");
            return format!("This is a bug in Quorate; please report it: {differences}.");
        }
        if let Some(run) = self.runs.missed_run() {
            let cause = self.impact.cause.as_ref();
            let cause = cause.map_or_else(|| failure_cause(run), |it| it.text.clone());
            let missed = outcomes.iter().filter(|it| !it.passes()).count();
            return match (self.is_conclusive(), outcomes.len()) {
                (false, _) => format!("The run is inconclusive: {cause}."),
                (true, 1) => format!("The cause: {cause}."),
                (true, runs) => format!("The cause: {cause}. It fails in {missed} of {runs} runs."),
            };
        }
        let facts = self.recording.facts.iter();
        let obstacles = facts.filter_map(|(fact, seconds)| match fact {
            ClusterFact::Obstacle(text, _) => Some((seconds.len(), text)),
            _ => None,
        });
        let longest_obstacle = obstacles.max().map_or(String::new(), |(seconds, text)| {
            format!(" For {}, {text}.", duration_text(seconds as f64))
        });
        super::sentence(&self.downtime_text()) + &longest_obstacle
    }

    /// `uncertainty` says why the cluster may not survive the failure although its runs pass.
    fn picture_run(&self, manifest: &Manifest, uncertainty: Option<String>) -> PictureRun {
        let uncertainty = uncertainty.filter(|_| self.impact.survives);
        let mut items = items(manifest, self.recording);
        for fault in &self.recorded_run.series.faults {
            let label = format!("Injected: {}", fault.label);
            let item = line(PictureSlot::Trouble, &label, (ItemLook::Lost, ""));
            let seconds = whole_seconds(fault.from) + 1..whole_seconds(fault.to) + 1;
            items.extend((!seconds.is_empty()).then_some((item, seconds)));
        }
        let mut success = self.recording.success.clone();
        let failed = |share: &u8| u64::from(100 - share);
        success
            .sort_by_key(|(_, shares)| Reverse(shares.iter().flatten().map(failed).sum::<u64>()));
        success.truncate(MAX_GROUPS);
        let mut run = PictureRun {
            title: self.runs.heading().to_owned(),
            verdict: self.verdict(manifest, uncertainty.is_some()),
            wait: self.downtime_text(),
            story: [self.explanation()]
                .into_iter()
                .chain(uncertainty)
                .collect::<Vec<_>>()
                .join(" "),
            command: self.runs.replay(self.recorded_run.seed),
            length: self.recording.duration_s,
            first_shown: 0,
            marks: axis_labels(self.recorded_run, self.recording.duration_s),
            success,
            items,
            events: events(&self.recorded_run.notes),
        };
        if self.is_conclusive() {
            run.first_shown = busiest_second(&run);
        }
        run
    }
}

/// Converts failures to runs for the picture, with required failures first and then the worst first. `uncertainty` says
/// why the cluster may not survive a failure although its runs pass.
pub(crate) fn picture_runs(
    manifest: &Manifest,
    failures: &[RecordedFailure<'_>],
    uncertainty: impl Fn(&RecordedFailure<'_>) -> Option<String>,
) -> Vec<PictureRun> {
    let runs = failures.iter().map(|it| {
        (
            it.impact.is_required,
            it.picture_run(manifest, uncertainty(it)),
        )
    });
    let mut runs: Vec<(bool, PictureRun)> = runs.collect();
    let order = [Tone::Bad, Tone::Unknown, Tone::Warn, Tone::Good];
    runs.sort_by_key(|(is_required, run)| {
        let matters = *is_required || run.verdict.tone == Tone::Bad;
        let tone = order.iter().position(|tone| *tone == run.verdict.tone);
        (!matters, tone, Reverse(run.verdict.text.clone()))
    });
    runs.into_iter().map(|(_, run)| run).collect()
}

fn whole_seconds(time: Time) -> u32 {
    time.since(Time::ZERO).as_secs() as u32
}

/// The labels of the time axis: the start of the second phase, and the start and end of the run if there is space.
fn axis_labels(run: &RunOutcome, length: u32) -> Vec<(u32, String)> {
    let second_phase = run
        .series
        .phases
        .get(1)
        .map(|phase| match phase.label.as_str() {
            "back" => (whole_seconds(phase.from), "failure ends"),
            _ => (whole_seconds(phase.from), "converged or timed out"),
        });
    let at = second_phase.map(|(at, _)| at);
    let start = at.is_none_or(|at| at * 4 > length).then_some((0, "start"));
    let end = (length > 0 && at.is_none_or(|at| at * 4 < length)).then_some((length, "end"));
    let marks = [start, second_phase, end].into_iter().flatten();
    marks.map(|(at, name)| (at, name.to_owned())).collect()
}

/// The first second with the most items that are lost, waiting or moved, and the most failed requests.
fn busiest_second(run: &PictureRun) -> u32 {
    let mut scores = vec![0_u32; run.length as usize + 1];
    for (item, seconds) in &run.items {
        let weight = match (&item.slot, item.look) {
            (_, ItemLook::Works | ItemLook::Unknown) => continue,
            (PictureSlot::Trouble, ItemLook::Lost) => 20,
            (_, ItemLook::Lost) => 1,
            (_, ItemLook::Waits) => 2,
            (_, ItemLook::Moved) => 4,
        };
        let during = scores.iter_mut().take(seconds.end as usize);
        during
            .skip(seconds.start as usize)
            .for_each(|score| *score += weight);
    }
    for (_, shares) in &run.success {
        for (score, share) in scores.iter_mut().zip(shares) {
            *score += u32::from(100 - share.unwrap_or(100)).div_ceil(10);
        }
    }
    let candidates = (0..)
        .zip(scores)
        .skip(EARLIEST_FIRST_SECOND.min(run.length as usize));
    let best = candidates.min_by_key(|(_, score)| Reverse(*score));
    best.map_or(0, |(second, _)| second)
}

/// The notable events. Omits backend health checks, provider calls and single steps, which make up most of a timeline.
fn events(notes: &[TimelineNote]) -> Vec<(u32, String)> {
    let notable = notes.iter().filter(|note| match note.track {
        TimelineTrack::Phase | TimelineTrack::Date | TimelineTrack::Cloud => false,
        TimelineTrack::Entry => note.event == Some(TimelineEvent::DnsChanged),
        TimelineTrack::Engine => matches!(
            note.event,
            Some(TimelineEvent::Blocked | TimelineEvent::StepFailed | TimelineEvent::Converged)
        ),
        _ => true,
    });
    let notable = notable.map(|note| {
        (
            whole_seconds(note.at),
            format!("{}: {}", note.track, note.text),
        )
    });
    let mut events: Vec<(u32, String)> = notable.collect();
    if let Some(&(at, _)) = events.get(MAX_EVENTS) {
        let more = count_text(events.len() - MAX_EVENTS, "more event");
        events.truncate(MAX_EVENTS);
        events.push((at, format!("{more}; the command below shows all")));
    }
    events
}
