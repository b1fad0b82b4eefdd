//! When lost nodes get their taints. A zone taints one node at a time, in an order that is random.

use super::PodPlacement;
use crate::design::LostParts;
use quorate_manifest::time::Span;
use quorate_model::random::{SeededRng, shuffle};
use std::collections::BTreeMap;

/// The times from NotReady until the taints, for the lost nodes that get one.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub struct TaintOrder {
    /// By zone, then by turn.
    delays: Vec<Vec<Span>>,
    /// The zone and the turn of each node.
    turns: BTreeMap<usize, (usize, usize)>,
}

impl TaintOrder {
    /// The evaluator's times for the order of the nodes in the design.
    pub(crate) fn of(placement: &PodPlacement, lost: &LostParts) -> Self {
        let (evaluator, nodes) = (
            &placement.evaluator,
            Vec::from_iter(lost.nodes.iter().copied()),
        );
        let (mut delays, mut turns) = (vec![Vec::new(); evaluator.zones.len()], BTreeMap::new());
        for (node, delay) in nodes
            .iter()
            .zip(evaluator.taint_delays(&placement.loss_of(&nodes)))
        {
            if let (Some(zone), Ok(delay)) = (evaluator.zone_of[*node], delay) {
                turns.insert(*node, (zone, delays[zone].len()));
                delays[zone].push(delay);
            }
        }
        Self { delays, turns }
    }

    /// The time of a node, if it gets a taint.
    pub(crate) fn delay(&self, node: usize) -> Option<Span> {
        let (zone, turn) = self.turns.get(&node)?;
        Some(self.delays[*zone][*turn])
    }

    /// Draws another order within each zone.
    pub(crate) fn shuffle(&mut self, rng: &mut SeededRng) {
        for delays in &mut self.delays {
            shuffle(delays, rng);
        }
    }
}
