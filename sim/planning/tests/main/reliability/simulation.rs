//! Compares simulations with exact results, within their confidence intervals.

use super::formulas::{Truth, enumerated, event, ids, system_of};
use proptest::strategy::{Strategy as _, ValueTree as _};
use proptest::test_runner::{Config, RngAlgorithm, TestRng, TestRunner};
use quorate_model::random::Seed;
use quorate_planning::reliability::simulation::{SamplingMethod, simulate_all, simulate_outages};
use quorate_planning::reliability::{
    DiagramForest, FailureEvent, FailureEventId, FailureFormula, FailureSystem, OutageLengths,
};

/// Returns reproducible random systems with various repair time distributions, and their exact results.
fn systems(count: usize, max_events: usize) -> Vec<(Vec<FailureEvent>, FailureFormula, Truth)> {
    let rng = TestRng::from_seed(RngAlgorithm::ChaCha, &[7; 32]);
    let mut runner = TestRunner::new_with_rng(Config::default(), rng);
    let mut found = Vec::new();
    while found.len() < count {
        let tree = system_of(max_events)
            .new_tree(&mut runner)
            .expect("a strategy that gives");
        let (mut events, formula) = tree.current();
        for (at, event) in events.iter_mut().enumerate() {
            // Keep failures frequent enough for a few simulated centuries, and the tails moderate.
            event.rate.per_year = event.rate.per_year.clamp(0.5, 60.0);
            event.rate.mean_minutes = event.rate.mean_minutes.clamp(30.0, 5_000.0);
            let parts = [(0.8, 1.0, 0.6), (0.2, 5.0, 0.9)];
            if at % 2 == 0 {
                event.lengths = OutageLengths::mixture(&parts).0;
            }
        }
        let truth = enumerated(&events, &formula);
        if truth.per_year > 1e-9 && truth.probability < 0.5 {
            found.push((events, formula, truth));
        }
    }
    found
}

/// Returns how many of `n` intervals may miss the true value. If the intervals are correct, more misses have a
/// probability below 1 in 10,000 (normal approximation, z = 3.72).
fn may_miss(n: usize, level: f64) -> usize {
    let expected = n as f64 * (1.0 - level);
    (expected + 3.72 * (expected * level).sqrt()).ceil() as usize
}

#[test]
fn outages_by_cut_set_agree_with_enumeration() {
    let systems = systems(300, 8);
    for level in [0.95, 0.99] {
        let (mut checks, mut misses, mut lengths) = (0, 0, 0);
        for (number, (events, formula, truth)) in systems.iter().enumerate() {
            let order = &ids(events);
            let system = FailureSystem { events, order };
            let forest = DiagramForest::of(&[formula], order, 100_000);
            let seed = Seed(number as u64);
            let seen = simulate_outages(&system, &forest, 0, formula, 1_000, level, seed);
            let seen = seen.expect("small").expect("it fails");
            assert_eq!(seen.way, SamplingMethod::CutSets);
            let mean = truth.probability * 525_960.0 / truth.per_year;
            let share = seen.unavailability.expect("by cut set");
            let rate = seen.per_year.expect("by cut set");
            misses += usize::from(!share.contains(truth.probability));
            misses += usize::from(!rate.contains(truth.per_year));
            lengths += usize::from(!seen.mean_minutes.contains(mean));
            checks += 2;
        }
        assert!(
            misses <= may_miss(checks, level),
            "{misses} of {checks} at {level}"
        );
        // Normal intervals of skewed lengths miss more often than they should, so 50 % more misses are allowed.
        let allowed = may_miss(systems.len(), level) * 3 / 2;
        assert!(
            lengths <= allowed,
            "{lengths} of {} lengths at {level}",
            systems.len()
        );
    }
}

#[test]
fn simulate_all_agrees_with_enumeration() {
    let systems = systems(80, 6);
    let (mut checks, mut misses) = (0, 0);
    for (number, (events, formula, truth)) in systems.iter().enumerate() {
        // This method is not for rare failures.
        if truth.per_year < 0.05 {
            continue;
        }
        // About 40 outages per run are enough for frequent failures.
        let years = (40.0 / truth.per_year).clamp(2.0, 20.0);
        let seen = simulate_all(events, formula, 60, years, 0.99, Seed(number as u64));
        misses += usize::from(!seen.unavailability.contains(truth.probability));
        misses += usize::from(!seen.per_year.contains(truth.per_year));
        checks += 2;
    }
    assert!(checks > 100, "{checks} are enough to judge by");
    // There are few outages and their sums are skewed, so the allowance is the same as in the previous test.
    let allowed = may_miss(checks, 0.99) * 3 / 2;
    assert!(misses <= allowed, "{misses} of {checks}");
}

/// Two of three with exponential repairs: outages are exponential, half as long as a repair.
fn two_of_three() -> (Vec<FailureEvent>, FailureFormula) {
    let events = vec![event(2.0, 120.0); 3];
    let all = (0..3)
        .map(|at| FailureFormula::Event(FailureEventId(at)))
        .collect();
    (events, FailureFormula::AtLeast(2, all))
}

#[test]
fn outages_of_two_of_three_last_half_a_repair() {
    let (events, formula) = two_of_three();
    let order = ids(&events);
    let system = FailureSystem {
        events: &events,
        order: &order,
    };
    let forest = DiagramForest::of(&[&formula], &order, 1_000);
    let seen = simulate_outages(&system, &forest, 0, &formula, 20_000, 0.99, Seed(4));
    let minutes = seen
        .expect("small")
        .expect("it fails")
        .minutes
        .expect("outages");
    for (p, found) in [(0.5, minutes.p50), (0.9, minutes.p90), (0.99, minutes.p99)] {
        let expected = -60.0 * (1.0_f64 - p).ln();
        assert!(found.contains(expected), "p{p}: {found:?} {expected}");
        assert!(found.high / found.low < 1.3, "{found:?} says something");
    }
}

#[test]
fn outages_use_the_diagram_beyond_the_cut_set_limit() {
    // 10 of 16: 8008 sets. An outage ends with the next repair, unless another failure comes first.
    let mut events = vec![event(20.0, 3_000.0); 16];
    for event in events.iter_mut().step_by(3) {
        event.lengths = OutageLengths::mixture(&[(0.8, 1.0, 0.6), (0.2, 5.0, 0.9)]).0;
    }
    let order = ids(&events);
    let all = order.iter().copied().map(FailureFormula::Event).collect();
    let formula = FailureFormula::AtLeast(10, all);
    let system = FailureSystem {
        events: &events,
        order: &order,
    };
    let forest = DiagramForest::of(&[&formula], &order, 10_000);
    let seen = simulate_outages(&system, &forest, 0, &formula, 4_000, 0.999, Seed(9));
    let seen = seen.expect("small").expect("it fails");
    assert_eq!(seen.way, SamplingMethod::Diagram);
    let truth = enumerated(&events, &formula);
    let mean = truth.probability * 525_960.0 / truth.per_year;
    assert!(
        seen.mean_minutes.contains(mean),
        "{:?} {mean}",
        seen.mean_minutes
    );
}

#[test]
fn same_seed_gives_the_same_outages() {
    let (events, formula) = two_of_three();
    let at = |seed| simulate_all(&events, &formula, 10, 50.0, 0.95, Seed(seed));
    assert_eq!(at(1), at(1));
    assert_ne!(at(1), at(2));
}
