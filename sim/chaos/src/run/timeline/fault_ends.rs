//! When faults end: at the latest with their own phase or, with `lastsUntil`, when the named later phase starts.

use super::{ScenarioTimeline, TimelineStep};
use crate::scenario::Scenario;
use quorate_manifest::time::Time;
use quorate_world::fault::Fault;

impl ScenarioTimeline<'_> {
    /// The latest end of a fault of the current phase that starts now. If a phase ends early, so does the fault.
    #[must_use]
    pub fn end_of(&self, fault: &Fault, now: Time) -> Time {
        let last = last_phase(self.scenario, self.phase, fault);
        let later = self.scenario.phases[self.phase + 1..=last].iter();
        let limit = later.fold(self.to, |end, phase| end + phase.duration.0);
        let end = fault.duration.map_or(limit, |span| now + span.0);
        end.min(limit)
    }

    /// Ends all faults that do not outlast the current phase.
    pub(super) fn end_faults_of_phase(&mut self) {
        let (scenario, phase, to) = (self.scenario, self.phase, self.to);
        let injected = &mut self.injected;
        let ended = self.active.extract_if(.., |(number, _)| {
            let fault = &mut injected[*number];
            let planned = &scenario.phases[fault.phase].faults[fault.fault];
            let is_over = last_phase(scenario, fault.phase, planned) <= phase;
            if is_over {
                fault.to = fault.to.min(to);
            }
            is_over
        });
        let steps = ended.map(|(number, _)| TimelineStep::EndFault(number));
        self.steps.extend(steps);
    }
}

/// The last phase in which a fault that starts in `phase` may be active.
fn last_phase(scenario: &Scenario, phase: usize, fault: &Fault) -> usize {
    let Some(until) = &fault.lasts_until else {
        return phase;
    };
    let mut names = scenario.phases.iter().map(|phase| &phase.name);
    let until_index = names.position(|name| name == until);
    until_index.map_or(phase, |until_index| {
        until_index.saturating_sub(1).max(phase)
    })
}

#[cfg(test)]
mod tests {
    use crate::run::evidence::InjectedFault;
    use crate::run::timeline::{ScenarioTimeline, TimelineStep};
    use crate::scenario::Scenario;
    use quorate_manifest::document;
    use quorate_manifest::time::{Span, Time};

    fn at(secs: u64) -> Time {
        Time::ZERO + Span::from_secs(secs)
    }

    /// When each fault ends in a run whose second phase ends after 10 of its 60 s.
    fn ends(fault: &str) -> Vec<Time> {
        let text = format!(
            "{{apiVersion: quorate.dev/v1, kind: Scenario, name: s, manifest: m,
              phases: [{{name: a, for: 30s, faults: [{{do: orchestrator.crash, at: 5s, {fault}}}]}},
                       {{name: b, for: 60s, until: served}}, {{name: c, for: 10s}}],
              expect: [{{measure: crashes, atMost: 1}}]}}"
        );
        let read = document::read::<Scenario>(text.as_bytes(), &[]);
        let scenario = read.unwrap_or_else(|found| panic!("{found:#?}")).value;
        let mut timeline = ScenarioTimeline::new(&scenario, 1);
        let (mut now, mut ended) = (at(0), Vec::new());
        while let Some(step) = timeline.next(now) {
            match step {
                TimelineStep::RunUntil(time) if now == at(30) && time > at(40) => {
                    now = at(40);
                    timeline.end_phase(now);
                }
                TimelineStep::RunUntil(time) => now = time,
                TimelineStep::StartFault(due) => {
                    timeline.record_injected(InjectedFault {
                        phase: due.phase,
                        fault: due.number,
                        label: "crash".to_owned(),
                        from: now,
                        to: timeline.end_of(due.fault, now),
                    });
                }
                TimelineStep::EndFault(_) => ended.push(now),
                _ => {}
            }
        }
        let planned = timeline.into_injected();
        assert_eq!(planned.iter().map(|one| one.to).collect::<Vec<_>>(), ended);
        ended
    }

    #[test]
    fn fault_ends_with_its_phase_or_when_a_later_one_starts() {
        assert_eq!(ends("for: 9s"), [at(14)]);
        assert_eq!(ends("for: 90s"), [at(30)]);
        assert_eq!(ends("lastsUntil: b"), [at(30)]);
        assert_eq!(
            ends("lastsUntil: c"),
            [at(40)],
            "the second phase ended early"
        );
        assert_eq!(ends("lastsUntil: c, for: 28s"), [at(33)]);
    }
}
