//! Whether a cluster survives the loss of any two domains at once.

use super::{ObjectiveResult, UNLIMITED};
use crate::failures::AnyTwoLosses;

/// Pairs that are named.
const NAMED: usize = 3;

/// Evaluates the objective. If not every pair was evaluated and none of them takes anything down, nobody
/// knows whether it is met.
pub(super) fn two_losses_result(losses: &AnyTwoLosses) -> ObjectiveResult {
    let AnyTwoLosses {
        kind,
        pairs,
        evaluated,
        fatal,
    } = losses;
    let word = kind.word();
    let result = |shortfall: f64, given: String| ObjectiveResult {
        asked: format!("survive the loss of any two {word}s at once"),
        met: shortfall == 0.0,
        given,
        shortfall,
    };
    if !fatal.is_empty() {
        let mut given = format!(
            "these losses cause an outage: {}",
            fatal[..fatal.len().min(NAMED)].join(", ")
        );
        if fatal.len() > NAMED {
            given += &format!(" and {} more", fatal.len() - NAMED);
        }
        return result(fatal.len() as f64, given);
    }
    if *pairs == 0 {
        let given = format!("the verdict is unknown: the design has fewer than two {word}s");
        return result(UNLIMITED, given);
    }
    if evaluated < pairs {
        let given = format!(
            "the verdict is unknown: only {evaluated} of {pairs} pairs were evaluated, and none \
             of those causes an outage"
        );
        return result(UNLIMITED, given);
    }
    result(0.0, format!("none of {pairs} pairs causes an outage"))
}

#[cfg(test)]
mod tests {
    use super::*;
    use quorate_model::domains::DomainKind;

    fn losses(pairs: usize, evaluated: usize, fatal: usize) -> ObjectiveResult {
        let names = (1..=fatal).map(|number| format!("pair {number}"));
        two_losses_result(&AnyTwoLosses {
            kind: DomainKind::Node,
            pairs,
            evaluated,
            fatal: names.collect(),
        })
    }

    #[test]
    fn objective_that_cannot_be_judged_is_not_met() {
        assert!(losses(10, 10, 0).met);
        for (pairs, evaluated) in [(0, 0), (4_950, 2_000)] {
            let unknown = losses(pairs, evaluated, 0);
            assert!(!unknown.met && unknown.shortfall > 0.0);
            assert!(unknown.given.starts_with("the verdict is unknown"));
        }
        let missed = losses(4_950, 2_000, 5);
        assert!(!missed.met);
        let expected = "these losses cause an outage: pair 1, pair 2, pair 3 and 2 more";
        assert_eq!(missed.given, expected);
    }
}
