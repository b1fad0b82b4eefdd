//! Phases that end as soon as their goal is reached. A run fails if such a phase reaches its time limit.

use super::without_value;
use crate::outcome::{ExpectationOutcome, MeasureUnit, OutcomeKind, Verdict};
use crate::run::evidence::{PhaseRun, RunEvidence};
use crate::scenario::{PhaseGoal, Scenario, ScenarioPhase};

/// The outcome of each phase with a goal, in order.
pub(super) fn phase_goals(
    scenario: &Scenario,
    evidence: &RunEvidence,
) -> impl Iterator<Item = ExpectationOutcome> {
    let phase_run = scenario.phases.iter().zip(&evidence.phases);
    phase_run.filter_map(|(phase, phase_run)| Some(outcome(phase, phase.until?, phase_run)))
}

/// The index of the phase that an outcome belongs to.
pub(in crate::run) fn phase_of(outcome: &ExpectationOutcome, scenario: &Scenario) -> Option<usize> {
    scenario.phases.iter().position(|phase| {
        phase
            .until
            .is_some_and(|goal| name(phase, goal) == outcome.name)
    })
}

fn name(phase: &ScenarioPhase, goal: PhaseGoal) -> String {
    let goal_text = match goal {
        PhaseGoal::Served => "clients served",
        PhaseGoal::Available => "clients served and data available",
        PhaseGoal::Working => "clients served and everything working",
        PhaseGoal::Converged => "as desired",
    };
    format!("{goal_text} in \"{}\" <= {}", phase.name, phase.duration)
}

fn outcome(phase: &ScenarioPhase, goal: PhaseGoal, phase_run: &PhaseRun) -> ExpectationOutcome {
    let name = name(phase, goal);
    if !phase_run.may_end_early {
        let reason = "phases cannot end early in a drill or with `--world wire`";
        return without_value(name, Verdict::Skipped, reason);
    }
    let took = phase_run.to.since(phase_run.from);
    let (verdict, kind, detail) = if took < phase.duration.0 {
        (Verdict::Pass, OutcomeKind::Other, took.to_string())
    } else {
        (
            Verdict::FailLiveness,
            OutcomeKind::TimedOut,
            "timed out".to_owned(),
        )
    };
    ExpectationOutcome {
        name,
        verdict,
        detail,
        value: Some(took.as_ms()),
        unit: MeasureUnit::Ms,
        kind,
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use quorate_manifest::time::{Span, Time};

    #[test]
    fn phase_that_needs_all_its_time_fails_where_it_might_have_ended() {
        let scenario = r#"{"apiVersion": "quorate.dev/v1", "kind": "Scenario", "name": "s",
            "manifest": "m", "expect": [],
            "phases": [{"name": "lost", "for": "5m", "until": "served"}, {"name": "on", "for": "1m"}]}"#;
        let scenario: Scenario = serde_json::from_str(scenario).expect("a scenario");
        let verdict = |secs: u64, may_end_early: bool| {
            let phase_run = PhaseRun {
                to: Time::ZERO + Span::from_secs(secs),
                may_end_early,
                ..PhaseRun::default()
            };
            let evidence = RunEvidence {
                phases: vec![phase_run.clone(), phase_run],
                ..RunEvidence::default()
            };
            let outcomes: Vec<_> = phase_goals(&scenario, &evidence).collect();
            assert_eq!(outcomes.len(), 1, "the second phase waits for nothing");
            assert_eq!(outcomes[0].name, "clients served in \"lost\" <= 5m");
            outcomes[0].verdict
        };
        assert_eq!(verdict(130, true), Verdict::Pass);
        assert_eq!(verdict(300, true), Verdict::FailLiveness);
        assert_eq!(verdict(300, false), Verdict::Skipped);
    }
}
