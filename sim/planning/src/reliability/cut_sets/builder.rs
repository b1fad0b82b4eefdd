//! Makes the diagram of minimal cut sets from a decision diagram.

use crate::reliability::arena::{
    BOTTOM, DiagramArena, DiagramNode, DiagramRef, ONE, OperationCache, ZERO,
};
use crate::reliability::diagram::DiagramTooLarge;
use crate::reliability::forest::DiagramForest;

/// Builds the diagram of all minimal sets.
pub(super) struct CutSetBuilder<'a> {
    forest: &'a DiagramForest,
    pub(super) arena: DiagramArena,
    /// By decision node and, where the order is limited, by the order left.
    minimal: OperationCache,
    without: OperationCache,
    limited: bool,
    budget: usize,
    steps: usize,
}

const STEPS_FOR_NODE: usize = 8;
/// A diagram with too many sets is given up early: it may use this part of the budget.
const BUDGET_PART: usize = 8;

impl<'a> CutSetBuilder<'a> {
    pub(super) fn new(forest: &'a DiagramForest, order: Option<u32>, budget: usize) -> Self {
        Self {
            forest,
            arena: DiagramArena::new(),
            minimal: OperationCache::new(),
            without: OperationCache::new(),
            limited: order.is_some(),
            budget,
            steps: 0,
        }
    }

    fn step(&mut self) -> Result<(), DiagramTooLarge> {
        self.steps += 1;
        let over = self.arena.len() > self.budget / BUDGET_PART
            || self.steps > self.budget * STEPS_FOR_NODE;
        if over { Err(DiagramTooLarge) } else { Ok(()) }
    }

    /// The minimal sets of a function, of at most `order` events if that is limited.
    pub(super) fn minimal(
        &mut self,
        of: DiagramRef,
        order: u32,
    ) -> Result<DiagramRef, DiagramTooLarge> {
        if of <= ONE {
            return Ok(of);
        }
        if let Some(known) = self.minimal.get([of, order, 0]) {
            return Ok(known);
        }
        self.step()?;
        let DiagramNode { level, low, high } = self.forest.node(of);
        let less = self.minimal(low, order)?;
        let more = match (self.limited, order) {
            (true, 0) => ZERO,
            (true, _) => self.minimal(high, order - 1)?,
            (false, _) => self.minimal(high, order)?,
        };
        let more = self.without(more, less)?;
        let made = self.with(level, less, more);
        self.minimal.put([of, order, 0], made);
        Ok(made)
    }

    fn with(&mut self, level: u32, low: DiagramRef, high: DiagramRef) -> DiagramRef {
        if high == ZERO {
            return low;
        }
        self.arena.of(level, low, high)
    }

    /// The sets of `a` that contain no set of `b`.
    fn without(&mut self, a: DiagramRef, b: DiagramRef) -> Result<DiagramRef, DiagramTooLarge> {
        if a == ZERO || b == ONE || a == b {
            return Ok(ZERO);
        }
        if b == ZERO || a == ONE {
            return Ok(a);
        }
        if let Some(known) = self.without.get([a, b, 0]) {
            return Ok(known);
        }
        self.step()?;
        let (of, by) = (self.arena.node(a), self.arena.node(b));
        assert!(of.level != BOTTOM && by.level != BOTTOM, "ends are done");
        let made = if of.level > by.level {
            self.without(a, by.low)?
        } else {
            let low = if of.level < by.level { b } else { by.low };
            let less = self.without(of.low, low)?;
            let mut more = self.without(of.high, low)?;
            if of.level == by.level {
                more = self.without(more, by.high)?;
            }
            self.with(of.level, less, more)
        };
        self.without.put([a, b, 0], made);
        Ok(made)
    }
}
