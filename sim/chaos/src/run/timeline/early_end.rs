//! Phases that end early because they have reached their goal.

use super::ScenarioTimeline;
use crate::scenario::ScenarioPhase;
use quorate_manifest::time::Time;

impl<'a> ScenarioTimeline<'a> {
    pub(in crate::run) fn current_phase(&self) -> &'a ScenarioPhase {
        &self.scenario.phases[self.phase]
    }

    /// The time of the last event in the phase: its start, a change, or the start or end of a fault. `None` if more
    /// events are to come.
    pub(in crate::run) fn undisturbed_since(&self, now: Time) -> Option<Time> {
        let is_done = self.planned.is_empty() && self.waiting.is_empty() && self.changes.is_empty();
        if !is_done {
            return None;
        }
        let changes = self.current_phase().changes.iter();
        let changes = changes.map(|change| self.from + change.at.0);
        let faults = self.injected.iter();
        let faults = faults.filter(|fault| fault.phase == self.phase);
        let faults = faults.flat_map(|fault| [fault.from, fault.to]);
        let past = changes.chain(faults).filter(|at| *at <= now);
        past.chain([self.from]).max()
    }

    /// Ends the phase now.
    pub(in crate::run) fn end_phase(&mut self, now: Time) {
        self.to = now;
    }
}

#[cfg(test)]
mod tests {
    use crate::run::evidence::{InjectedFault, PhaseRun};
    use crate::run::timeline::{ScenarioTimeline, TimelineStep};
    use crate::scenario::Scenario;
    use quorate_manifest::document;
    use quorate_manifest::time::{Span, Time};

    const SCENARIO: &[u8] = b"
        {apiVersion: quorate.dev/v1, kind: Scenario, name: s, manifest: m,
         phases: [{name: lost, for: 1h, until: served, faults: [{do: orchestrator.crash, at: 5s}]},
                  {name: back, for: 10s}],
         expect: [{measure: crashes, atMost: 1}]}";

    fn at(secs: u64) -> Time {
        Time::ZERO + Span::from_secs(secs)
    }

    #[test]
    fn phase_that_ends_early_ends_its_faults_and_starts_the_next() {
        let read = document::read::<Scenario>(SCENARIO, &[]);
        let scenario = read.unwrap_or_else(|found| panic!("{found:#?}")).value;
        let mut timeline = ScenarioTimeline::new(&scenario, 1);
        let mut now = at(100);
        let mut finished: Vec<PhaseRun> = Vec::new();
        while let Some(step) = timeline.next(now) {
            match step {
                TimelineStep::RunUntil(time) if time > at(200) && finished.is_empty() => {
                    assert_eq!(timeline.undisturbed_since(now), Some(at(105)));
                    now = at(150);
                    timeline.end_phase(now);
                }
                TimelineStep::RunUntil(time) => now = time,
                TimelineStep::StartFault(due) => {
                    assert_eq!(timeline.undisturbed_since(now), Some(at(100)));
                    timeline.record_injected(InjectedFault {
                        phase: due.phase,
                        fault: due.number,
                        label: "crash".to_owned(),
                        from: now,
                        to: timeline.end_of(due.fault, now),
                    });
                }
                TimelineStep::EndPhase(phase) => finished.push(phase),
                TimelineStep::StartPhase(_) if finished.is_empty() => {
                    assert_eq!(timeline.undisturbed_since(now), None, "a fault is to come");
                }
                _ => {}
            }
        }
        let times: Vec<_> = finished
            .iter()
            .map(|phase| (phase.from, phase.to))
            .collect();
        assert_eq!(times, [(at(100), at(150)), (at(150), at(160))]);
        assert_eq!(timeline.into_injected()[0].to, at(150));
    }
}
