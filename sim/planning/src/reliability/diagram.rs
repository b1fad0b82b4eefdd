//! A formula as a reduced ordered binary decision diagram.
//!
//! Follows Bryant, Graph-Based Algorithms for Boolean Function Manipulation (1986). The caller chooses the order of
//! events: if a common cause directly precedes the events that it affects, the diagram for "at least k of n nodes have
//! failed" stays small (about n × k diagram nodes). This module knows no probabilities.

use super::arena::{BOTTOM, DiagramArena, DiagramNode, DiagramRef, ONE, OperationCache, ZERO};
use super::{FailureEventId, FailureFormula};

/// The diagram of a formula has more nodes, or takes more steps, than the budget allows.
#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
#[error("the decision diagram is larger than its budget")]
pub struct DiagramTooLarge;

/// Builds diagrams that share their common parts.
#[derive(Debug, Clone)]
pub(super) struct DiagramBuilder {
    pub(super) arena: DiagramArena,
    memo: OperationCache,
    /// The level of each event.
    levels: Vec<u32>,
    budget: usize,
    steps: usize,
}

/// The steps allowed per node of the budget. This limits the running time without a clock.
const STEPS_PER_NODE: usize = 32;

impl DiagramBuilder {
    /// # Panics
    /// If an event occurs twice in `order`.
    pub(super) fn new(order: &[FailureEventId], budget: usize) -> Self {
        let size = order.iter().map(|event| event.0 + 1).max().unwrap_or(0);
        let mut levels = vec![BOTTOM; size];
        for (level, event) in order.iter().enumerate() {
            assert_eq!(
                levels[event.0], BOTTOM,
                "an event has one place in the order"
            );
            levels[event.0] = level as u32;
        }
        Self {
            arena: DiagramArena::new(),
            memo: OperationCache::new(),
            levels,
            budget,
            steps: 0,
        }
    }

    /// Sets the budget to allow `nodes` more nodes.
    pub(super) fn with_extra_budget(self, nodes: usize) -> Self {
        let budget = self.arena.len() + nodes;
        Self { budget, ..self }
    }

    /// Builds the diagram of a formula. If it is too large, the new nodes are removed again.
    pub(super) fn add_formula(
        &mut self,
        formula: &FailureFormula,
    ) -> Result<DiagramRef, DiagramTooLarge> {
        let previous_len = self.arena.len();
        self.steps = 0;
        let result = self.build(formula);
        if result.is_err() {
            self.arena.truncate(previous_len);
            self.memo.clear();
        }
        result.map(|(root, _)| root)
    }

    /// Returns the formula's diagram and its deepest level.
    fn build(&mut self, formula: &FailureFormula) -> Result<(DiagramRef, u32), DiagramTooLarge> {
        match formula {
            FailureFormula::Event(event) => {
                let level = self.levels[event.0];
                assert_ne!(level, BOTTOM, "every event has a place in the order");
                Ok((self.arena.intern(level, ZERO, ONE), level))
            }
            FailureFormula::Any(parts) => self.fold(parts, |builder, a, b| builder.or(a, b), ZERO),
            FailureFormula::All(parts) => {
                self.fold(parts, |builder, a, b| builder.ite(a, b, ZERO), ONE)
            }
            FailureFormula::AtLeast(count, parts) => {
                let mut children = self.children(parts)?;
                let depth = children.last().map_or(0, |child| child.1);
                children.dedup_by(|next, kept| {
                    let same = next.0 == kept.0;
                    if same {
                        kept.2 += next.2;
                    }
                    same
                });
                Ok((self.at_least(i64::from(*count), &children)?, depth))
            }
        }
    }

    /// Returns each part's diagram, its deepest level, and a weight of 1.
    fn children(
        &mut self,
        parts: &[FailureFormula],
    ) -> Result<Vec<(DiagramRef, u32, i64)>, DiagramTooLarge> {
        let mut children = Vec::with_capacity(parts.len());
        for part in parts {
            let (root, depth) = self.build(part)?;
            children.push((root, depth, 1));
        }
        children.sort_by_key(|child| (child.1, child.0));
        Ok(children)
    }

    /// Joins the parts, the deepest first, so that new nodes are above the existing ones.
    fn fold(
        &mut self,
        parts: &[FailureFormula],
        join: impl Fn(&mut Self, DiagramRef, DiagramRef) -> Result<DiagramRef, DiagramTooLarge>,
        identity: DiagramRef,
    ) -> Result<(DiagramRef, u32), DiagramTooLarge> {
        let children = self.children(parts)?;
        let mut joined = identity;
        for (root, ..) in children.iter().rev() {
            joined = join(self, *root, joined)?;
        }
        Ok((joined, children.last().map_or(0, |child| child.1)))
    }

    pub(super) fn or(
        &mut self,
        a: DiagramRef,
        b: DiagramRef,
    ) -> Result<DiagramRef, DiagramTooLarge> {
        self.ite(a, ONE, b)
    }

    /// Builds the diagram for "the failed children have a total weight of at least `count`".
    fn at_least(
        &mut self,
        count: i64,
        children: &[(DiagramRef, u32, i64)],
    ) -> Result<DiagramRef, DiagramTooLarge> {
        let weight_gcd = children
            .iter()
            .fold(0, |weight_gcd, child| gcd(weight_gcd, child.2))
            .max(1);
        let count = (count + weight_gcd - 1).div_euclid(weight_gcd);
        let children: Vec<_> = children
            .iter()
            .map(|child| (child.0, child.2 / weight_gcd))
            .collect();
        let total = children.iter().map(|child| child.1).sum();
        match count {
            ..=0 => return Ok(ONE),
            _ if count > total => return Ok(ZERO),
            _ => {}
        }
        let end = CountRow {
            count,
            weight_before: total,
            weight_after: 0,
            first_count: 1,
            cells: Vec::new(),
        };
        let row = self.count_children(&children, end)?;
        Ok(row.at_least(count))
    }

    /// Computes the row before these children from the row after them. Children below a common cause are counted
    /// together, once with the cause and once without it.
    fn count_children(
        &mut self,
        children: &[(DiagramRef, i64)],
        after: CountRow,
    ) -> Result<CountRow, DiagramTooLarge> {
        let (mut remaining, mut row) = (children, after);
        while let Some((last, _)) = remaining.last() {
            let top = self.arena.node(*last).level;
            let has_top_level = |child: &&(DiagramRef, i64)| self.arena.node(child.0).level == top;
            let group_len = remaining.iter().rev().take_while(has_top_level).count();
            let (before, group) =
                remaining.split_at(remaining.len() - if top == BOTTOM { 1 } else { group_len });
            remaining = before;
            if let [(child, weight)] = group {
                row = self.join_rows(
                    *child,
                    &row.before_child(*weight, true),
                    &row.before_child(*weight, false),
                )?;
                continue;
            }
            let with_cause: Vec<_> = group
                .iter()
                .map(|c| (self.arena.node(c.0).high, c.1))
                .collect();
            let without_cause: Vec<_> = group
                .iter()
                .map(|c| (self.arena.node(c.0).low, c.1))
                .collect();
            let with_cause = self.count_children(&with_cause, row.clone())?;
            let without_cause = self.count_children(&without_cause, row)?;
            let common_cause = self.arena.intern(top, ZERO, ONE);
            row = self.join_rows(common_cause, &with_cause, &without_cause)?;
        }
        Ok(row)
    }

    fn join_rows(
        &mut self,
        cond: DiagramRef,
        with: &CountRow,
        without: &CountRow,
    ) -> Result<CountRow, DiagramTooLarge> {
        let mut cells = Vec::with_capacity(with.cells.len());
        for (then, other) in with.cells.iter().zip(&without.cells) {
            cells.push(self.ite(cond, *then, *other)?);
        }
        Ok(CountRow {
            cells,
            ..without.clone()
        })
    }

    /// Builds the diagram for "if `cond` then `then` else `other`".
    fn ite(
        &mut self,
        cond: DiagramRef,
        then: DiagramRef,
        other: DiagramRef,
    ) -> Result<DiagramRef, DiagramTooLarge> {
        match (cond, then, other) {
            (ONE, ..) => return Ok(then),
            (ZERO, ..) => return Ok(other),
            (_, ONE, ZERO) => return Ok(cond),
            _ if then == other => return Ok(then),
            _ => {}
        }
        let key = [cond, then, other];
        if let Some(known) = self.memo.get(key) {
            return Ok(known);
        }
        self.steps += 1;
        if self.arena.len() > self.budget || self.steps > self.budget * STEPS_PER_NODE {
            return Err(DiagramTooLarge);
        }
        let nodes = key.map(|at| (at, self.arena.node(at)));
        let level = nodes.iter().map(|(_, node)| node.level).min();
        let level = level.unwrap_or(BOTTOM);
        let [c, t, o] = nodes.map(|(at, node)| cofactors(at, node, level));
        let low = self.ite(c.0, t.0, o.0)?;
        let high = self.ite(c.1, t.1, o.1)?;
        let result = if low == high {
            low
        } else {
            self.arena.intern(level, low, high)
        };
        self.memo.put(key, result);
        Ok(result)
    }
}

/// For one position in the list of children: a diagram over the later children for each count that those children may
/// still have to reach.
#[derive(Debug, Clone)]
struct CountRow {
    /// The count that all children together have to reach.
    count: i64,
    /// The total weight of the children before this position.
    weight_before: i64,
    /// The total weight of the children after this position.
    weight_after: i64,
    /// The count of the first cell.
    first_count: i64,
    cells: Vec<DiagramRef>,
}

impl CountRow {
    fn at_least(&self, count: i64) -> DiagramRef {
        match count {
            ..=0 => ONE,
            _ if count > self.weight_after => ZERO,
            _ => self.cells[(count - self.first_count) as usize],
        }
    }

    /// Returns the row one position earlier, given that the child at that position has failed or works.
    fn before_child(&self, weight: i64, failed: bool) -> Self {
        let (weight_before, weight_after) =
            (self.weight_before - weight, self.weight_after + weight);
        let first_count = (self.count - weight_before).max(1);
        let shift = if failed { weight } else { 0 };
        let cells =
            (first_count..=self.count.min(weight_after)).map(|count| self.at_least(count - shift));
        Self {
            count: self.count,
            weight_before,
            weight_after,
            first_count,
            cells: cells.collect(),
        }
    }
}

fn gcd(a: i64, b: i64) -> i64 {
    if b == 0 { a } else { gcd(b, a % b) }
}

fn cofactors(at: DiagramRef, node: DiagramNode, level: u32) -> (DiagramRef, DiagramRef) {
    if node.level == level {
        (node.low, node.high)
    } else {
        (at, at)
    }
}
