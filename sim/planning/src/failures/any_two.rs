//! The loss of any two domains of a kind at once, which `surviveTwo` in a manifest requires the design to survive.
//!
//! The failure table omits pairs of workers, and pairs that add no information. This objective needs all pairs, so they
//! are evaluated here.

use super::impact::ImpactLevel;
use super::loss::{LossAnalysis, named_domain};
use super::{LossRow, loss_name};
use crate::design::Design;
use quorate_model::domains::DomainKind;
use schemars::JsonSchema;
use serde::Serialize;

/// The maximum number of pairs to evaluate. It covers all pairs of about 60 nodes.
const MAX_PAIRS: usize = 2_000;

/// The impact of losing any two domains of a kind at once.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, JsonSchema)]
pub struct AnyTwoLosses {
    /// The kind of both domains.
    pub kind: DomainKind,
    /// The number of such pairs.
    pub pairs: usize,
    /// The number of pairs that were evaluated, those with the most impact alone first. A large cluster
    /// has too many for all.
    pub evaluated: usize,
    /// Pairs that cause an outage.
    pub fatal: Vec<String>,
}

/// Evaluates pairs of domains of one kind. `rows[row_of[domain]]` has the impact of losing that domain alone.
pub(super) fn any_two_losses(
    design: &Design,
    kind: DomainKind,
    rows: &[LossRow],
    row_of: &[usize],
    analysis: &LossAnalysis<'_>,
) -> AnyTwoLosses {
    let all = 0..design.domains.len();
    let mut domains: Vec<usize> = all.filter(|at| design.domains[*at].kind == kind).collect();
    domains.sort_by_key(|at| std::cmp::Reverse(rows[row_of[*at]].impact.level()));
    // Pair each domain with all earlier ones, so that the domains with the most impact are paired first.
    let pairs = domains.iter().enumerate().flat_map(|(position, later)| {
        let earlier = domains[..position].iter();
        earlier.map(move |earlier| [*earlier, *later])
    });
    let mut losses = AnyTwoLosses {
        kind,
        pairs: domains.len() * domains.len().saturating_sub(1) / 2,
        evaluated: 0,
        fatal: Vec::new(),
    };
    for pair in pairs.take(MAX_PAIRS) {
        losses.evaluated += 1;
        let (impact, ..) = analysis.impact(&design.lost(&pair));
        if impact.level() == ImpactLevel::Down {
            losses
                .fatal
                .push(loss_name(&pair.map(|at| named_domain(design, at))));
        }
    }
    losses
}
