//! The times at which lost nodes are tainted. In each zone, the node controller taints one node at a time, in random
//! order.

use super::PodPlacement;
use crate::design::LostParts;
use quorate_manifest::time::Span;
use quorate_model::random::{SeededRng, shuffle};
use std::collections::BTreeMap;

/// The delays from NotReady until the taint, for the lost nodes that are tainted.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub struct TaintOrder {
    /// By zone, then by position in the zone's order.
    delays: Vec<Vec<Span>>,
    /// The indices into `delays` for each node.
    slots: BTreeMap<usize, (usize, usize)>,
}

impl TaintOrder {
    /// The delays that `quorate_impact` calculates if nodes are tainted by ascending index.
    pub(crate) fn of(placement: &PodPlacement, lost: &LostParts) -> Self {
        let (evaluator, nodes) = (
            &placement.evaluator,
            Vec::from_iter(lost.nodes.iter().copied()),
        );
        let (mut delays, mut slots) = (vec![Vec::new(); evaluator.zones.len()], BTreeMap::new());
        for (node, delay) in nodes
            .iter()
            .zip(evaluator.taint_delays(&placement.loss_of(&nodes)))
        {
            if let (Some(zone), Ok(delay)) = (evaluator.zone_of[*node], delay) {
                slots.insert(*node, (zone, delays[zone].len()));
                delays[zone].push(delay);
            }
        }
        Self { delays, slots }
    }

    /// The delay of a node, if it is tainted.
    pub(crate) fn delay(&self, node: usize) -> Option<Span> {
        let (zone, slot) = self.slots.get(&node)?;
        Some(self.delays[*zone][*slot])
    }

    /// Draws another order within each zone.
    pub(crate) fn shuffle(&mut self, rng: &mut SeededRng) {
        for delays in &mut self.delays {
            shuffle(delays, rng);
        }
    }
}
