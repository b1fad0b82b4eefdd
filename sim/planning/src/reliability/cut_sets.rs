//! Minimal cut sets: the smallest combinations of failures that make a formula true.
//!
//! Follows Rauzy, New algorithms for fault trees analysis (1993): the sets form a zero-suppressed diagram, built from
//! the formula's decision diagram. A small diagram may hold billions of sets, and sums over all of them stay exact. If
//! even that diagram is too large, only sets up to a maximum order (number of events) are found, and the result says
//! so.

mod builder;
mod likeliest;

use super::arena::{DiagramArena, DiagramRef, ONE, ZERO};
use super::diagram::{DiagramBuilder, DiagramTooLarge};
use super::forest::DiagramForest;
use super::{FailureEventId, FailureFormula};
use builder::CutSetBuilder;
use schemars::JsonSchema;
use serde::Serialize;

/// A minimal cut set.
#[derive(Debug, Clone, PartialEq, Serialize, JsonSchema)]
pub struct CutSet {
    /// Events that fail together, in the order of the diagram.
    pub events: Vec<FailureEventId>,
    /// The probability that all have failed at any moment.
    pub probability: f64,
    /// The share of the downtime in which all its events have failed (Fussell and Vesely). Several
    /// sets may be complete at once, so the shares add up to 1 or more.
    pub fussell_vesely: f64,
    /// The share of the downtime in which this set is complete and no set before it in the list.
    /// These add up to 1 less [`CutSets::rest`].
    pub share: f64,
}

/// Minimal cut sets of a formula, the likeliest first.
#[derive(Debug, Clone, PartialEq, Serialize, JsonSchema)]
pub struct CutSets {
    /// The most likely ones.
    pub listed: Vec<CutSet>,
    /// How many there are, if all were found; exact up to 2⁵³.
    pub count: Option<f64>,
    /// Only sets of at most so many events were searched for; none: all.
    pub order: Option<u32>,
    /// The share of the downtime in which no listed set is complete. None: the union of the sets
    /// was too large.
    pub rest: Option<f64>,
}

/// All minimal cut sets, or all up to an order, as a zero-suppressed diagram.
#[derive(Debug, Clone)]
pub(super) struct CutSetDiagram {
    arena: DiagramArena,
    root: DiagramRef,
    pub(super) max_order: Option<u32>,
}

/// The maximum orders to try, in sequence. `None` is unlimited.
const ORDERS: [Option<u32>; 4] = [None, Some(4), Some(3), Some(2)];

impl CutSetDiagram {
    /// Finds all sets or, if there are too many, the sets up to a maximum order.
    pub(super) fn of(
        forest: &DiagramForest,
        formula: usize,
        budget: usize,
    ) -> Result<Self, DiagramTooLarge> {
        Self::try_orders(forest, formula, budget, &ORDERS)
    }

    /// Finds all sets, or fails if there are too many.
    pub(super) fn all(
        forest: &DiagramForest,
        formula: usize,
        budget: usize,
    ) -> Result<Self, DiagramTooLarge> {
        Self::try_orders(forest, formula, budget, &ORDERS[..1])
    }

    fn try_orders(
        forest: &DiagramForest,
        formula: usize,
        budget: usize,
        max_orders: &[Option<u32>],
    ) -> Result<Self, DiagramTooLarge> {
        let root = forest.root(formula)?;
        let attempts = max_orders.iter().map(|order| {
            let mut builder = CutSetBuilder::new(forest, *order, budget);
            let root = builder.minimal(root, order.unwrap_or(0))?;
            Ok(Self {
                arena: builder.arena,
                root,
                max_order: *order,
            })
        });
        let first = attempts.into_iter().find(Result::is_ok);
        first.unwrap_or(Err(DiagramTooLarge))
    }

    /// Returns, for each node, the sum over its sets of the products of `weights`.
    fn sums(&self, weights: &[f64]) -> Vec<f64> {
        let mut sums = vec![0.0; self.arena.len()];
        sums[ONE as usize] = 1.0;
        for at in 2..sums.len() {
            let node = self.arena.node(at as DiagramRef);
            let with_event = weights[node.level as usize] * sums[node.high as usize];
            sums[at] = sums[node.low as usize] + with_event;
        }
        sums
    }

    pub(super) fn count(&self, levels: usize) -> f64 {
        self.sums(&vec![1.0; levels])[self.root as usize]
    }

    /// Returns, for each event, the summed probability of the sets that contain it, divided by that of all sets.
    pub(super) fn fussell_vesely(&self, order: &[FailureEventId], p_failed: &[f64]) -> Vec<f64> {
        let weights: Vec<f64> = order.iter().map(|event| p_failed[event.0]).collect();
        let sums = self.sums(&weights);
        let mut importance = vec![0.0; p_failed.len()];
        let total = sums[self.root as usize];
        if total == 0.0 {
            return importance;
        }
        let mut reach = vec![0.0; sums.len()];
        reach[self.root as usize] = 1.0;
        for at in (2..=self.root as usize).rev() {
            let node = self.arena.node(at as DiagramRef);
            let p = weights[node.level as usize];
            reach[node.low as usize] += reach[at];
            reach[node.high as usize] += reach[at] * p;
            let event = order[node.level as usize].0;
            importance[event] += reach[at] * p * sums[node.high as usize] / total;
        }
        importance
    }
}

/// Returns each set's share of the downtime that earlier sets do not cover, and the share that no set covers.
pub(super) fn shares(
    sets: &[(Vec<FailureEventId>, f64)],
    order: &[FailureEventId],
    p_failed: &[f64],
    total: f64,
    budget: usize,
) -> (Vec<f64>, Option<f64>) {
    let mut builder = DiagramBuilder::new(order, budget);
    let mut union = ZERO;
    let mut roots = Vec::with_capacity(sets.len());
    for (events, _) in sets {
        let formula =
            FailureFormula::All(events.iter().copied().map(FailureFormula::Event).collect());
        let joined = builder
            .add_formula(&formula)
            .and_then(|set| builder.or(union, set));
        let Ok(joined) = joined else { break };
        union = joined;
        roots.push(Ok(joined));
    }
    let complete = roots.len() == sets.len();
    let unions = DiagramForest::compact(&builder, order.to_vec(), roots).probabilities(p_failed);
    let mut covered = 0.0;
    let mut shares = Vec::with_capacity(sets.len());
    for union in unions.into_iter().flatten() {
        shares.push(((union - covered) / total).max(0.0));
        covered = union;
    }
    shares.resize(sets.len(), 0.0);
    (shares, complete.then_some((1.0 - covered / total).max(0.0)))
}
