//! All exact results for one formula.

use super::cut_sets::{CutSet, CutSetDiagram, CutSets, shares};
use super::diagram::DiagramTooLarge;
use super::forest::DiagramForest;
use super::{FailureEvent, FailureEventId, FailureFormula, Interval, YEAR_MINUTES, bounds};
use schemars::JsonSchema;
use serde::Serialize;

/// Events that fail and are repaired independently of each other.
#[derive(Debug, Clone, Copy)]
pub struct FailureSystem<'a> {
    /// The events, indexed by their IDs.
    pub events: &'a [FailureEvent],
    /// All events, ordered so that each common cause directly precedes the events that it affects.
    pub order: &'a [FailureEventId],
}

/// Limits of the effort.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, JsonSchema)]
#[schemars(rename = "Limits")]
pub struct SolverLimits {
    /// Nodes for the decision diagram of a formula. If it needs more, the result is an interval.
    pub nodes: usize,
    /// Minimal cut sets that are listed.
    pub cut_sets: usize,
    /// Splits for an interval.
    pub splits: usize,
}

impl Default for SolverLimits {
    fn default() -> Self {
        Self {
            nodes: 1_000_000,
            cut_sets: 100,
            splits: 2_000,
        }
    }
}

/// The result for a formula.
#[derive(Debug, Clone, PartialEq, Serialize, JsonSchema)]
#[serde(rename_all = "kebab-case")]
#[schemars(rename = "Solved")]
pub enum SolverResult {
    /// All results.
    Exact(ExactSolution),
    /// The formula is too large: its probability is in this interval.
    Bounded(Interval),
}

/// The exact results for a formula.
#[derive(Debug, Clone, PartialEq, Serialize, JsonSchema)]
#[schemars(rename = "Solution")]
pub struct ExactSolution {
    /// The share of time in which it holds.
    pub unavailability: f64,
    /// How often it begins to hold, in a year: the sum over all events of Birnbaum's importance
    /// times the failure intensity.
    pub per_year: f64,
    /// How long it holds then, in minutes; none: it never begins to hold.
    pub mean_minutes: Option<f64>,
    /// The importance of each event, by number.
    pub importances: Vec<EventImportance>,
    /// Its minimal cut sets. None: their diagram was too large at any order.
    pub cut_sets: Option<CutSets>,
}

/// The importance of an event for a formula.
#[derive(Debug, Clone, Copy, PartialEq, Serialize, JsonSchema)]
#[schemars(rename = "Importance")]
pub struct EventImportance {
    /// The probability of the formula if the event has failed, less that if it works.
    pub birnbaum: f64,
    /// Probabilities of the minimal cut sets with this event, over those of all sets. None: not all
    /// cut sets were found.
    pub fussell_vesely: Option<f64>,
    /// The share of time that would be gained if the event never failed.
    pub improvement: f64,
}

impl FailureSystem<'_> {
    /// Returns the probability that each event is failed.
    #[must_use]
    pub fn probabilities(&self) -> Vec<f64> {
        let events = self.events.iter();
        events.map(|event| event.rate.unavailability()).collect()
    }

    /// Solves a formula.
    ///
    /// # Panics
    /// If an event of the formula is missing from the order.
    #[must_use]
    pub fn solve(&self, formula: &FailureFormula, limits: SolverLimits) -> SolverResult {
        let forest = DiagramForest::of(&[formula], self.order, limits.nodes);
        self.solve_in(&forest, 0, formula, limits)
    }

    /// Solves a formula whose diagram is at `index` in the forest.
    ///
    /// # Panics
    /// If the forest was built for different events.
    #[must_use]
    pub fn solve_in(
        &self,
        forest: &DiagramForest,
        index: usize,
        formula: &FailureFormula,
        limits: SolverLimits,
    ) -> SolverResult {
        let p_failed = self.probabilities();
        match self.exact(forest, index, &p_failed, limits) {
            Ok(solution) => SolverResult::Exact(solution),
            Err(DiagramTooLarge) => {
                SolverResult::Bounded(bounds(formula, &p_failed, limits.splits))
            }
        }
    }

    fn exact(
        &self,
        forest: &DiagramForest,
        index: usize,
        p_failed: &[f64],
        limits: SolverLimits,
    ) -> Result<ExactSolution, DiagramTooLarge> {
        let root = forest.root(index)?;
        let unavailability = forest.node_probabilities(p_failed)[root as usize];
        let birnbaum = forest.birnbaum(index, p_failed)?;
        let triggers = birnbaum.iter().zip(self.events);
        let per_year = triggers.map(|(b, event)| b * event.rate.intensity()).sum();
        let diagram = CutSetDiagram::of(forest, index, limits.nodes);
        let measures = diagram
            .as_ref()
            .ok()
            .filter(|diagram| diagram.max_order.is_none());
        let measures = measures.map(|diagram| diagram.fussell_vesely(forest.order(), p_failed));
        let importances = birnbaum
            .iter()
            .enumerate()
            .map(|(event, b)| EventImportance {
                birnbaum: *b,
                fussell_vesely: measures.as_ref().map(|all| all[event]),
                improvement: b * p_failed[event],
            });
        let importances = importances.collect();
        let cut_sets = diagram.ok();
        let cut_sets = cut_sets
            .map(|diagram| list_cut_sets(&diagram, forest, p_failed, unavailability, limits));
        Ok(ExactSolution {
            unavailability,
            per_year,
            mean_minutes: (per_year > 0.0).then(|| unavailability * YEAR_MINUTES / per_year),
            importances,
            cut_sets,
        })
    }
}

fn list_cut_sets(
    diagram: &CutSetDiagram,
    forest: &DiagramForest,
    p_failed: &[f64],
    total: f64,
    limits: SolverLimits,
) -> CutSets {
    let order = forest.order();
    let likeliest = diagram.likeliest(order, p_failed, limits.cut_sets);
    let (shares, rest) = shares(&likeliest, order, p_failed, total, limits.nodes);
    let sets = likeliest.into_iter().zip(shares);
    CutSets {
        listed: sets
            .map(|((events, probability), share)| CutSet {
                events,
                probability,
                fussell_vesely: probability / total,
                share,
            })
            .collect(),
        count: diagram
            .max_order
            .is_none()
            .then(|| diagram.count(order.len())),
        order: diagram.max_order,
        rest: rest.filter(|_| total > 0.0),
    }
}
