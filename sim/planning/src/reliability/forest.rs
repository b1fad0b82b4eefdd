//! Finished diagrams: probabilities of formulas, and the importance of each event.
//!
//! One pass over the nodes gives the probabilities of all formulas, so thousands of sets of assumptions can be
//! evaluated. All terms are positive, so small probabilities keep their precision.

use super::arena::{DiagramNode, DiagramRef, ONE};
use super::diagram::{DiagramBuilder, DiagramTooLarge};
use super::{FailureEventId, FailureFormula};
use quorate_model::random::SeededRng;

/// Formulas as decision diagrams that share their common parts.
#[derive(Debug, Clone)]
pub struct DiagramForest {
    /// The event of each level.
    order: Vec<FailureEventId>,
    nodes: Vec<DiagramNode>,
    roots: Vec<Result<DiagramRef, DiagramTooLarge>>,
}

impl DiagramForest {
    /// Builds the diagrams of these formulas, with at most about `budget` new nodes each. A formula that is too large
    /// has no results and does not affect the others. In `order`, a common cause must directly precede the events that
    /// it affects.
    ///
    /// # Panics
    /// If an event of a formula is missing from `order`, or occurs in it twice.
    #[must_use]
    pub fn of(formulas: &[&FailureFormula], order: &[FailureEventId], budget: usize) -> Self {
        let mut builder = DiagramBuilder::new(order, budget);
        let mut roots = Vec::with_capacity(formulas.len());
        for formula in formulas {
            builder = builder.with_extra_budget(budget);
            roots.push(builder.add_formula(formula));
        }
        Self::compact(&builder, order.to_vec(), roots)
    }

    /// Keeps only the nodes that are reachable from these roots.
    pub(super) fn compact(
        builder: &DiagramBuilder,
        order: Vec<FailureEventId>,
        roots: Vec<Result<DiagramRef, DiagramTooLarge>>,
    ) -> Self {
        let mut new_indices = vec![None; builder.arena.len()];
        let mut stack: Vec<DiagramRef> = roots.iter().flatten().copied().collect();
        new_indices[..2].fill(Some(0));
        while let Some(at) = stack.pop() {
            if new_indices[at as usize].replace(0).is_none() {
                let node = builder.arena.node(at);
                stack.extend([node.low, node.high]);
            }
        }
        let mut nodes = Vec::new();
        for at in 0..builder.arena.len() {
            if new_indices[at].is_none() {
                continue;
            }
            let node = builder.arena.node(at as DiagramRef);
            let new_index = |child: DiagramRef| match child as usize {
                own if own == at => child,
                other => {
                    new_indices[other].unwrap_or_else(|| panic!("a child of a kept node is kept"))
                }
            };
            let (low, high) = (new_index(node.low), new_index(node.high));
            new_indices[at] = Some(nodes.len() as DiagramRef);
            nodes.push(DiagramNode { low, high, ..node });
        }
        let new_root = |root: DiagramRef| {
            new_indices[root as usize].unwrap_or_else(|| panic!("a root is kept"))
        };
        let roots = roots.into_iter().map(|root| root.map(new_root)).collect();
        Self {
            order,
            nodes,
            roots,
        }
    }

    /// The number of nodes.
    #[must_use]
    pub fn len(&self) -> usize {
        self.nodes.len()
    }

    /// Returns whether there are no nodes other than the two terminals.
    #[must_use]
    pub fn is_empty(&self) -> bool {
        self.nodes.len() <= 2
    }

    /// The order of events.
    #[must_use]
    pub fn order(&self) -> &[FailureEventId] {
        &self.order
    }

    pub(super) fn root(&self, formula: usize) -> Result<DiagramRef, DiagramTooLarge> {
        self.roots[formula]
    }

    pub(super) fn node(&self, at: DiagramRef) -> DiagramNode {
        self.nodes[at as usize]
    }

    /// Computes the probability of each formula from the probabilities of the events.
    ///
    /// # Errors
    /// For each formula that was too large.
    ///
    /// # Panics
    /// If `p_failed` has no entry for an event of the order.
    #[must_use]
    pub fn probabilities(&self, p_failed: &[f64]) -> Vec<Result<f64, DiagramTooLarge>> {
        let values = self.node_probabilities(p_failed);
        let value = |root: &Result<DiagramRef, DiagramTooLarge>| root.map(|at| values[at as usize]);
        self.roots.iter().map(value).collect()
    }

    pub(super) fn node_probabilities(&self, p_failed: &[f64]) -> Vec<f64> {
        let by_level: Vec<f64> = self.order.iter().map(|event| p_failed[event.0]).collect();
        let mut values = vec![0.0; self.nodes.len()];
        values[ONE as usize] = 1.0;
        for (at, node) in self.nodes.iter().enumerate().skip(2) {
            let p = by_level[node.level as usize];
            values[at] = p * values[node.high as usize] + (1.0 - p) * values[node.low as usize];
        }
        values
    }

    /// Returns each event's Birnbaum importance for a formula: the formula's probability if the event has failed, minus
    /// its probability if the event works.
    ///
    /// # Errors
    /// If the formula was too large.
    pub fn birnbaum(&self, formula: usize, p_failed: &[f64]) -> Result<Vec<f64>, DiagramTooLarge> {
        let root = self.roots[formula]?;
        let values = self.node_probabilities(p_failed);
        let mut p_reached = vec![0.0; self.nodes.len()];
        p_reached[root as usize] = 1.0;
        let mut importance = vec![0.0; p_failed.len()];
        for at in (2..=root as usize).rev() {
            if p_reached[at] == 0.0 {
                continue;
            }
            let node = self.nodes[at];
            let event = self.order[node.level as usize].0;
            let p = p_failed[event];
            p_reached[node.high as usize] += p_reached[at] * p;
            p_reached[node.low as usize] += p_reached[at] * (1.0 - p);
            let gain = values[node.high as usize] - values[node.low as usize];
            importance[event] += p_reached[at] * gain;
        }
        Ok(importance)
    }

    /// Draws a random state of all events, conditional on the formula being true. `values` must be the result of
    /// `node_probabilities` for the same `p_failed`.
    pub(super) fn draw_state(
        &self,
        formula: usize,
        p_failed: &[f64],
        values: &[f64],
        rng: &mut SeededRng,
    ) -> Result<Vec<bool>, DiagramTooLarge> {
        let mut at = self.roots[formula]?;
        assert!(values[at as usize] > 0.0, "what never holds has no moment");
        let mut state = Vec::with_capacity(p_failed.len());
        state.extend(p_failed.iter().map(|p| rng.chance(*p)));
        while at != ONE {
            let node = self.nodes[at as usize];
            let event = self.order[node.level as usize].0;
            let p_high = p_failed[event] * values[node.high as usize];
            let high = rng.chance(p_high / values[at as usize]);
            state[event] = high;
            at = if high { node.high } else { node.low };
        }
        Ok(state)
    }
}
