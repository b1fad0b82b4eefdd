//! Builds the diagram of minimal cut sets from a decision diagram.

use crate::reliability::arena::{
    BOTTOM, DiagramArena, DiagramNode, DiagramRef, ONE, OperationCache, ZERO,
};
use crate::reliability::diagram::DiagramTooLarge;
use crate::reliability::forest::DiagramForest;

pub(super) struct CutSetBuilder<'a> {
    forest: &'a DiagramForest,
    pub(super) arena: DiagramArena,
    /// Keyed by decision node and, if the order (the size of a set) is limited, by the remaining order.
    minimal_cache: OperationCache,
    without_cache: OperationCache,
    is_order_limited: bool,
    budget: usize,
    steps: usize,
}

/// The steps allowed per node of the budget. This limits the running time without a clock.
const STEPS_PER_NODE: usize = 8;
/// The node budget is divided by this number, so that a diagram with too many sets is abandoned early.
const BUDGET_DIVISOR: usize = 8;

impl<'a> CutSetBuilder<'a> {
    pub(super) fn new(forest: &'a DiagramForest, order: Option<u32>, budget: usize) -> Self {
        Self {
            forest,
            arena: DiagramArena::new(),
            minimal_cache: OperationCache::new(),
            without_cache: OperationCache::new(),
            is_order_limited: order.is_some(),
            budget,
            steps: 0,
        }
    }

    fn count_step(&mut self) -> Result<(), DiagramTooLarge> {
        self.steps += 1;
        let is_over_budget = self.arena.len() > self.budget / BUDGET_DIVISOR
            || self.steps > self.budget * STEPS_PER_NODE;
        if is_over_budget {
            Err(DiagramTooLarge)
        } else {
            Ok(())
        }
    }

    /// Returns the minimal sets of a function. If the order is limited, they have at most `order` events.
    pub(super) fn minimal(
        &mut self,
        function: DiagramRef,
        order: u32,
    ) -> Result<DiagramRef, DiagramTooLarge> {
        if function <= ONE {
            return Ok(function);
        }
        if let Some(known) = self.minimal_cache.get([function, order, 0]) {
            return Ok(known);
        }
        self.count_step()?;
        let DiagramNode { level, low, high } = self.forest.node(function);
        let low_sets = self.minimal(low, order)?;
        let high_sets = match (self.is_order_limited, order) {
            (true, 0) => ZERO,
            (true, _) => self.minimal(high, order - 1)?,
            (false, _) => self.minimal(high, order)?,
        };
        let high_sets = self.without(high_sets, low_sets)?;
        let result = self.make_node(level, low_sets, high_sets);
        self.minimal_cache.put([function, order, 0], result);
        Ok(result)
    }

    fn make_node(&mut self, level: u32, low: DiagramRef, high: DiagramRef) -> DiagramRef {
        if high == ZERO {
            return low;
        }
        self.arena.intern(level, low, high)
    }

    /// The sets of `a` that contain no set of `b`.
    fn without(&mut self, a: DiagramRef, b: DiagramRef) -> Result<DiagramRef, DiagramTooLarge> {
        if a == ZERO || b == ONE || a == b {
            return Ok(ZERO);
        }
        if b == ZERO || a == ONE {
            return Ok(a);
        }
        if let Some(known) = self.without_cache.get([a, b, 0]) {
            return Ok(known);
        }
        self.count_step()?;
        let (node_a, node_b) = (self.arena.node(a), self.arena.node(b));
        assert!(
            node_a.level != BOTTOM && node_b.level != BOTTOM,
            "ends are done"
        );
        let result = if node_a.level > node_b.level {
            self.without(a, node_b.low)?
        } else {
            let low = if node_a.level < node_b.level {
                b
            } else {
                node_b.low
            };
            let low_sets = self.without(node_a.low, low)?;
            let mut high_sets = self.without(node_a.high, low)?;
            if node_a.level == node_b.level {
                high_sets = self.without(high_sets, node_b.high)?;
            }
            self.make_node(node_a.level, low_sets, high_sets)
        };
        self.without_cache.put([a, b, 0], result);
        Ok(result)
    }
}
