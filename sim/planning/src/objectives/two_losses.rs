//! Whether a cluster survives the loss of any two domains at once.

use super::{ObjectiveResult, UNQUANTIFIED_SHORTFALL};
use crate::failures::AnyTwoLosses;

/// The maximum number of pairs that the result names.
const MAX_NAMED: usize = 3;

/// Evaluates the objective. The verdict is unknown if only some pairs were evaluated and none of them causes an outage.
pub(super) fn two_losses_result(losses: &AnyTwoLosses) -> ObjectiveResult {
    let AnyTwoLosses {
        kind,
        pairs,
        evaluated,
        fatal,
    } = losses;
    let word = kind.word();
    let result = |shortfall: f64, achieved: String| ObjectiveResult {
        objective: format!("survive the loss of any two {word}s at once"),
        met: shortfall == 0.0,
        achieved,
        shortfall,
    };
    if !fatal.is_empty() {
        let mut achieved = format!(
            "these losses cause an outage: {}",
            fatal[..fatal.len().min(MAX_NAMED)].join(", ")
        );
        if fatal.len() > MAX_NAMED {
            achieved += &format!(" and {} more", fatal.len() - MAX_NAMED);
        }
        return result(fatal.len() as f64, achieved);
    }
    if *pairs == 0 {
        let achieved = format!("the verdict is unknown: the design has fewer than two {word}s");
        return result(UNQUANTIFIED_SHORTFALL, achieved);
    }
    if evaluated < pairs {
        let achieved = format!(
            "the verdict is unknown: only {evaluated} of {pairs} pairs were evaluated, and none \
             of those causes an outage"
        );
        return result(UNQUANTIFIED_SHORTFALL, achieved);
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
    fn objective_that_cannot_be_evaluated_is_not_met() {
        assert!(losses(10, 10, 0).met);
        for (pairs, evaluated) in [(0, 0), (4_950, 2_000)] {
            let unknown = losses(pairs, evaluated, 0);
            assert!(!unknown.met && unknown.shortfall > 0.0);
            assert!(unknown.achieved.starts_with("the verdict is unknown"));
        }
        let missed = losses(4_950, 2_000, 5);
        assert!(!missed.met);
        let expected = "these losses cause an outage: pair 1, pair 2, pair 3 and 2 more";
        assert_eq!(missed.achieved, expected);
    }
}
