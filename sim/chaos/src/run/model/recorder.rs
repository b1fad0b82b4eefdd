//! Makes the recording of a run: for each fact about the cluster, the seconds in which it was true.
//!
//! The recorder only reads the world, so recording does not change a run.

use super::watch::ClusterWatch;
use quorate_manifest::manifest::Manifest;
use quorate_manifest::time::{Span, Time};
use quorate_world::kube::PodId;
use quorate_world::recording::{ClusterFact, RunRecording, SUCCESS_WINDOW_S};
use quorate_world::traffic::SecondCounts;
use quorate_world::world::SimWorld;
use std::collections::BTreeMap;

/// A recording in progress.
pub(super) struct SimRunRecorder {
    started_at: Time,
    /// The last pod that was created before the recording started.
    last_old_pod: Option<PodId>,
    /// The facts of the last observation, in the world's order.
    last_facts: Vec<ClusterFact>,
    /// The same facts, each with the second in which it became true.
    true_since: BTreeMap<ClusterFact, u32>,
    recording: RunRecording,
}

impl SimRunRecorder {
    /// Starts a recording with the current state of the world.
    pub(super) fn of(world: &SimWorld, manifest: &Manifest) -> Self {
        let mut recorder = Self {
            started_at: world.now(),
            last_old_pod: world.last_pod(),
            last_facts: Vec::new(),
            true_since: BTreeMap::new(),
            recording: RunRecording::default(),
        };
        recorder.observe(world, &ClusterWatch::of(world, manifest));
        recorder
    }

    /// Call this just after `watch` has observed the world. Of several observations in one second, the last counts.
    pub(super) fn observe(&mut self, world: &SimWorld, watch: &ClusterWatch) {
        let now = world.now();
        let second = now.since(self.started_at).0.div_ceil(Span::from_secs(1).0) as u32;
        self.recording.duration_s = second;
        let facts = world.facts(&watch.obstacles_at(now), self.last_old_pod);
        if facts == self.last_facts {
            return;
        }
        let mut current_facts = BTreeMap::new();
        for fact in &facts {
            let from = self.true_since.remove(fact).unwrap_or(second);
            current_facts.entry(fact.clone()).or_insert(from);
        }
        self.close(second);
        (self.true_since, self.last_facts) = (current_facts, facts);
    }

    /// Ends the facts in `true_since` before the second `end`.
    fn close(&mut self, end: u32) {
        let current_facts = std::mem::take(&mut self.true_since).into_iter();
        let with_duration = current_facts.filter(|(_, from)| *from < end);
        let facts = with_duration.map(|(fact, from)| (fact, from..end));
        self.recording.facts.extend(facts);
    }

    /// Returns the recording. Call this when all requests have finished.
    pub(super) fn finish(mut self, world: &SimWorld) -> RunRecording {
        let length = self.recording.duration_s;
        self.close(length + 1);
        let first = self.started_at.since(Time::ZERO).as_secs() as usize;
        let populations = (0..).zip(world.monitor().populations());
        let success = populations.map(|(number, name)| {
            let counts = &world.traffic().stats(number).seconds;
            let seconds = first..=first + length as usize;
            let shares = seconds.map(|second| success_before(counts, second));
            (name.clone(), shares.collect())
        });
        RunRecording {
            machines: world.recorded_machines(),
            success: success.collect(),
            ..self.recording
        }
    }
}

/// The percentage of requests that succeeded in the `SUCCESS_WINDOW_S` seconds before `second`, if there were any.
fn success_before(counts: &[SecondCounts], second: usize) -> Option<u8> {
    let window = (second.saturating_sub(SUCCESS_WINDOW_S)..second).filter_map(|at| counts.get(at));
    let (ok, all) = window.fold((0_u64, 0_u64), |(ok, all), it| {
        (ok + u64::from(it.ok), all + u64::from(it.ok + it.failed))
    });
    (ok * 100).checked_div(all).map(|share| share as u8)
}
