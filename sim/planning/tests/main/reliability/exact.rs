//! Compares exact results with published ones and with enumeration.

use super::formulas::{any_formula, enumerated, event, ids, system_of};
use proptest::prelude::*;
use quorate_planning::reliability::{
    DiagramForest, ExactSolution, FailureEvent, FailureEventId, FailureFormula, FailureRepairRate,
    FailureSystem, OutageLengths, SolverLimits, SolverResult, YEAR_MINUTES, bounds,
};
use std::collections::BTreeSet;

fn solve(events: &[FailureEvent], formula: &FailureFormula, limits: SolverLimits) -> SolverResult {
    let order = &ids(events);
    FailureSystem { events, order }.solve(formula, limits)
}

fn unavailabilities(events: &[FailureEvent]) -> Vec<f64> {
    events.iter().map(|it| it.rate.unavailability()).collect()
}

fn exact(events: &[FailureEvent], formula: &FailureFormula) -> ExactSolution {
    match solve(events, formula, SolverLimits::default()) {
        SolverResult::Exact(solution) => solution,
        SolverResult::Bounded(interval) => panic!("a small formula is exact, not {interval:?}"),
    }
}

/// Returns an event with the unavailability `q`.
fn share(q: f64) -> FailureEvent {
    // Mean outage of an hour.
    event(q / (1.0 - q) * YEAR_MINUTES / 60.0, 60.0)
}

fn one(at: usize) -> FailureFormula {
    FailureFormula::Event(FailureEventId(at))
}

/// Builds the formula for "the quorum is lost", where each member depends on its provider. Each provider's event is
/// followed by those of its nodes.
fn members(layout: &[usize], provider: f64, node: f64) -> (Vec<FailureEvent>, FailureFormula) {
    let (mut events, mut gone) = (Vec::new(), Vec::new());
    for count in layout {
        let shared = events.len();
        events.push(share(1.0 - provider));
        for _ in 0..*count {
            gone.push(FailureFormula::Any(vec![one(shared), one(events.len())]));
            events.push(share(1.0 - node));
        }
    }
    let lost = gone.len() - gone.len() / 2;
    (events, FailureFormula::AtLeast(lost as u32, gone))
}

#[test]
fn majorities_of_independent_members() {
    let each = [0.99, 0.995, 0.999, 0.9995, 0.9999];
    let table = [
        (1, [1.0e-2, 5.0e-3, 1.0e-3, 5.0e-4, 1.0e-4]),
        (3, [2.9800e-4, 7.4750e-5, 2.9980e-6, 7.4975e-7, 2.9998e-8]),
        (5, [9.8506e-6, 1.2406e-6, 9.9850e-9, 1.2491e-9, 9.9985e-12]),
        (
            7,
            [3.4167e-7, 2.1614e-8, 3.4916e-11, 2.1849e-12, 3.4992e-15],
        ),
    ];
    for (size, row) in table {
        for (p, expected) in each.into_iter().zip(row) {
            let events = vec![share(1.0 - p); size];
            let lost = size - size / 2;
            let formula = FailureFormula::AtLeast(lost as u32, (0..size).map(one).collect());
            let found = exact(&events, &formula).unavailability;
            let digits = format!("{found:.4e}");
            assert_eq!(digits, format!("{expected:.4e}"), "{size} members of {p}");
        }
    }
}

#[test]
fn members_over_providers_in_minutes_a_year() {
    let layouts: [&[usize]; 11] = [
        &[1],
        &[3],
        &[5],
        &[2, 1],
        &[3, 2],
        &[1, 1, 1],
        &[2, 2, 1],
        &[3, 3, 1],
        &[2, 2, 3],
        &[2, 2, 2],
        &[1, 1, 1, 1, 1],
    ];
    let table: [(f64, f64, [&str; 11]); 3] = [
        (
            0.999,
            0.99,
            [
                "5780.3", "682.5", "531.1", "692.8", "546.7", "189.2", "38.2", "43.1", "23.5",
                "73.9", "6.87",
            ],
        ),
        (
            0.9995,
            0.999,
            [
                "788.7", "264.6", "263.0", "265.1", "263.8", "3.54", "1.98", "2.49", "1.45",
                "3.55", "0.02",
            ],
        ),
        (
            0.9999,
            0.999,
            [
                "578.5", "54.2", "52.6", "54.3", "52.8", "1.91", "0.34", "0.44", "0.23", "0.66",
                "0.01",
            ],
        ),
    ];
    for (provider, node, row) in table {
        for (layout, expected) in layouts.into_iter().zip(row) {
            let (events, formula) = members(layout, provider, node);
            let minutes = exact(&events, &formula).unavailability * YEAR_MINUTES;
            let digits = expected.len() - expected.find('.').map_or(0, |dot| dot + 1);
            let found = format!("{minutes:.digits$}");
            assert_eq!(
                found, expected,
                "{layout:?} at {provider}/{node}: {minutes}"
            );
        }
    }
}

#[test]
fn shared_cause_of_one_percent_quadruples_downtime() {
    let q = 1e-3;
    let table = [
        (0.0, "2.998e-6"),
        (0.01, "1.294e-5"),
        (0.05, "5.271e-5"),
        (0.1, "1.024e-4"),
    ];
    for (beta, expected) in table {
        let mut events = vec![share(q * (1.0 - beta)); 3];
        events.push(if beta > 0.0 {
            share(q * beta)
        } else {
            event(0.0, 60.0)
        });
        let two = FailureFormula::AtLeast(2, (0..3).map(one).collect());
        let solution = exact(&events, &FailureFormula::Any(vec![one(3), two]));
        assert_eq!(format!("{:.3e}", solution.unavailability), expected);
    }
}

#[test]
fn two_of_three_with_repair() {
    let hours_a_year = YEAR_MINUTES / 60.0;
    let events = vec![event(hours_a_year / 1_000.0, 60.0); 3];
    let formula = FailureFormula::AtLeast(2, (0..3).map(one).collect());
    let solution = exact(&events, &formula);
    assert_eq!(format!("{:.3e}", solution.unavailability), "2.992e-6");
    // After a repair one of the three is still down; its repair time counts as well.
    let up = hours_a_year * (1.0 - solution.unavailability) / solution.per_year;
    let from_new = up + 1_000.0 / 3.0;
    assert!((from_new - 167_500.0).abs() < 1e-3, "{from_new}");
    // Two are repaired at once, so an outage lasts half an hour, or longer if the third fails in that time.
    let mean = solution.mean_minutes.expect("it fails");
    assert!((mean - 30.0 * (1.0 + 1.0 / 3_000.0)).abs() < 1e-9, "{mean}");
}

#[test]
fn a_thousand_nodes_are_exact() {
    // Two of three providers fail with 3 p^2 - 2 p^3. The failure of half of the nodes is far less likely.
    let p: f64 = 5e-4;
    let two = 3.0 * p * p - 2.0 * p * p * p;
    let assert_two = |found: f64| assert!((found / two - 1.0).abs() < 1e-6, "{found}");
    let (events, formula) = members(&[34, 33, 33], 0.9995, 0.99);
    assert_two(exact(&events, &formula).unavailability);
    // A solution is exact if its diagram fits the limits. For a thousand nodes, only the diagram is built.
    let (events, formula) = members(&[334, 333, 333], 0.9995, 0.99);
    let failed = unavailabilities(&events);
    let forest = DiagramForest::of(&[&formula], &ids(&events), SolverLimits::default().nodes);
    assert_two(forest.probabilities(&failed)[0].expect("it fits"));
}

#[test]
fn too_large_formula_gives_a_correct_interval() {
    let (events, formula) = members(&[4, 4, 3, 4], 0.99, 0.95);
    let truth = exact(&events, &formula).unavailability;
    let failed = unavailabilities(&events);
    let small = SolverLimits {
        nodes: 10,
        splits: 0,
        ..SolverLimits::default()
    };
    let SolverResult::Bounded(rough) = solve(&events, &formula, small) else {
        panic!("ten nodes are too few");
    };
    assert!(
        rough.contains(truth) && rough.low < rough.high,
        "{rough:?} {truth}"
    );
    let mut last = rough;
    for splits in [1, 3, 7, 15] {
        let next = bounds(&formula, &failed, splits);
        assert!(next.contains(truth), "{next:?} {truth}");
        assert!(next.high - next.low <= last.high - last.low + 1e-15);
        last = next;
    }
    // Once all four providers are fixed by splits, the remaining parts have no common event.
    let done = bounds(&formula, &failed, 64);
    assert!((done.high / done.low - 1.0).abs() < 2e-3, "{done:?}");
}

#[test]
fn too_large_formula_leaves_others_exact() {
    let (events, large) = members(&[6, 6, 6], 0.99, 0.95);
    let small = FailureFormula::All(vec![one(0), one(7)]);
    let failed = unavailabilities(&events);
    let forest = DiagramForest::of(&[&large, &small], &ids(&events), 20);
    let found = forest.probabilities(&failed);
    assert!(found[0].is_err());
    let both = found[1].expect("two events fit");
    assert!((both - failed[0] * failed[7]).abs() < 1e-15);
}

#[test]
fn a_mixture_changes_no_steady_state() {
    let (lengths, mean) = OutageLengths::mixture(&[(0.9, 10.0, 1.0), (0.1, 500.0, 1.5)]);
    let rate = FailureRepairRate {
        per_year: 4.0,
        mean_minutes: mean,
    };
    let mixed = FailureEvent {
        lengths,
        rate,
        ..event(4.0, mean)
    };
    let plain = event(4.0, mean);
    let at = |event: FailureEvent| exact(&[event], &one(0)).unavailability;
    assert_eq!(at(mixed).to_bits(), at(plain).to_bits());
}

proptest! {
    #![proptest_config(ProptestConfig { cases: 3_000, failure_persistence: None, ..ProptestConfig::default() })]

    #[test]
    fn solve_equals_enumeration((events, formula) in system_of(12)) {
        let truth = enumerated(&events, &formula);
        let solution = exact(&events, &formula);
        let near = |a: f64, b: f64| (a - b).abs() <= 1e-12 + 1e-9 * b.abs();
        prop_assert!(near(solution.unavailability, truth.probability));
        prop_assert!(near(solution.per_year, truth.per_year));
        for (found, importance) in solution.importances.iter().zip(&truth.birnbaum) {
            prop_assert!(near(found.birnbaum, *importance));
        }
        let failed = unavailabilities(&events);
        for splits in [0, 1, 20] {
            let interval = bounds(&formula, &failed, splits);
            let slack = 1e-12;
            prop_assert!(interval.low <= truth.probability + slack, "{interval:?}");
            prop_assert!(interval.high >= truth.probability - slack, "{interval:?}");
        }
    }

    #[test]
    fn cut_sets_equal_enumeration((events, formula) in system_of(9)) {
        let truth = enumerated(&events, &formula);
        let limits = SolverLimits { cut_sets: 10_000, ..SolverLimits::default() };
        let SolverResult::Exact(solution) = solve(&events, &formula, limits) else {
            panic!("a small formula is exact");
        };
        let found = solution.cut_sets.expect("they are few");
        let sets: BTreeSet<BTreeSet<usize>> = found
            .listed
            .iter()
            .map(|set| set.events.iter().map(|event| event.0).collect())
            .collect();
        prop_assert_eq!(found.listed.len(), sets.len());
        prop_assert_eq!(found.count, Some(truth.cut_sets.len() as f64));
        prop_assert_eq!(sets, truth.cut_sets);
        prop_assert!(found.listed.is_sorted_by(|a, b| a.probability >= b.probability));
        if truth.probability > 0.0 {
            let shares: f64 = found.listed.iter().map(|set| set.share).sum();
            prop_assert!((shares - 1.0).abs() < 1e-9, "{}", shares);
            prop_assert!(found.rest.expect("they are few") < 1e-9);
        }
    }

    #[test]
    fn holds_equals_the_plain_definition(formula in any_formula(6), state in 0_u32..64) {
        fn plainly(formula: &FailureFormula, failed: &[bool]) -> bool {
            let count = |parts: &[FailureFormula]| parts.iter().filter(|p| plainly(p, failed)).count();
            match formula {
                FailureFormula::Event(event) => failed[event.0],
                FailureFormula::Any(parts) => count(parts) > 0,
                FailureFormula::All(parts) => count(parts) == parts.len(),
                FailureFormula::AtLeast(n, parts) => count(parts) >= *n as usize,
            }
        }
        let failed: Vec<bool> = (0..6).map(|bit| state >> bit & 1 == 1).collect();
        prop_assert_eq!(formula.is_true(&failed), plainly(&formula, &failed));
    }
}
