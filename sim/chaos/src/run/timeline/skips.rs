//! When a world skips idle time, everything that is planned moves earlier on the world's clock by the same amount.

use super::ScenarioTimeline;
use quorate_manifest::time::{Span, Time};

impl ScenarioTimeline<'_> {
    /// Records that `span` of the current phase was skipped. Nothing may be planned within it.
    pub(in crate::run) fn skip_time(&mut self, span: Span) {
        let move_earlier = |at: &mut Time| *at = Time(at.0 - span.0);
        self.skipped += span;
        move_earlier(&mut self.to);
        self.planned
            .iter_mut()
            .for_each(|start| move_earlier(&mut start.at));
        for (number, end) in &mut self.active {
            move_earlier(end);
            move_earlier(&mut self.injected[*number].to);
        }
    }
}

#[cfg(test)]
mod tests {
    use crate::run::evidence::InjectedFault;
    use crate::run::timeline::{ScenarioTimeline, TimelineStep};
    use crate::scenario::Scenario;
    use quorate_manifest::document;
    use quorate_manifest::time::{Span, Time};

    const SCENARIO: &[u8] = b"
        {apiVersion: quorate.dev/v1, kind: Scenario, name: s, manifest: m,
         phases: [{name: year, for: 365d, skipQuietTime: true,
                   changes: [{at: 100d, upgrade: 1.36.0}],
                   faults: [{do: orchestrator.crash, at: 50d, every: 200d}]},
                  {name: after, for: 1h}],
         expect: [{measure: crashes, atMost: 2}]}";

    const DAY: Span = Span::from_secs(86_400);

    #[test]
    fn what_is_planned_keeps_its_date_when_time_is_skipped() {
        let read = document::read::<Scenario>(SCENARIO, &[]);
        let scenario = read.unwrap_or_else(|found| panic!("{found:#?}")).value;
        let mut timeline = ScenarioTimeline::new(&scenario, 1);
        let (mut now, mut skipped) = (Time::ZERO, Span::ZERO);
        let mut dates = Vec::new();
        while let Some(step) = timeline.next(now) {
            let date = now.since(Time::ZERO) + skipped;
            match step {
                // Only the last hour of a period without events is simulated.
                TimelineStep::RunUntil(_) => {
                    let hour = Span::from_secs(3_600);
                    let span = timeline.next_planned().since(now + hour);
                    timeline.skip_time(span);
                    skipped += span;
                    now = timeline.next_planned();
                }
                TimelineStep::StartFault(due) => {
                    dates.push(("crash", date));
                    timeline.record_injected(InjectedFault {
                        phase: due.phase,
                        fault: due.number,
                        label: "crash".to_owned(),
                        from: now,
                        to: timeline.end_of(due.fault, now),
                    });
                }
                TimelineStep::MakeChange(_) => dates.push(("upgrade", date)),
                TimelineStep::EndPhase(phase) => {
                    assert_eq!(phase.to, now, "phases end on the clock");
                    dates.push(("end", date));
                }
                _ => {}
            }
        }
        let planned = [
            ("crash", 50),
            ("upgrade", 100),
            ("crash", 250),
            ("end", 365),
        ];
        let mut planned = planned.map(|(what, days)| (what, DAY.times(days))).to_vec();
        planned.push(("end", DAY.times(365) + Span::from_secs(3_600)));
        assert_eq!(dates, planned);
        let ends = timeline.into_injected();
        assert!(
            ends.iter()
                .all(|fault| fault.to == Time::ZERO + Span::from_secs(4 * 3_600))
        );
    }
}
