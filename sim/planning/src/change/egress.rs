//! The egress cost of the volume moves in a plan.

use crate::data::{Currency, PlanningData};
use crate::price::{egress_rate, price_cell};
use quorate_manifest::text::list_names;
use quorate_model::resource::ResourceId;
use quorate_model::topology::Topology;
use quorate_reconcile::plan::PlannedMove;
use serde::Serialize;
use std::collections::BTreeSet;

/// What it costs to copy volumes once to the nodes that will probably get them.
#[derive(Debug, Clone, PartialEq, Serialize)]
pub struct MoveEgress {
    /// The cost of the moves that have a price, without free allowances.
    pub cost: Option<f64>,
    /// The currency of `cost`.
    pub currency: Currency,
    /// The PersistentVolumeClaims whose move has no known price.
    pub unpriced: BTreeSet<String>,
}

impl MoveEgress {
    /// Returns `None` if nothing moves. A machine's location comes from the first topology that contains it.
    #[must_use]
    pub fn of(
        moves: &[PlannedMove],
        topologies: &[&Topology],
        data: &PlanningData,
    ) -> Option<Self> {
        let find = |machine: &ResourceId| {
            topologies.iter().find_map(|topology| {
                let node = topology.nodes.iter().find(|it| it.id == *machine)?;
                Some((&topology.manifest, node))
            })
        };
        let cost_of = |planned: &PlannedMove| {
            let (manifest, from) = find(&planned.group.machine)?;
            let (_, to) = find(planned.expected_target.as_ref()?)?;
            let (rate, _) = egress_rate(manifest, data, from, Some(to))?;
            Some(planned.group.bytes() as f64 / 1e9 * data.assumption("mesh.overhead").value * rate)
        };
        let unpriced = moves.iter().filter(|it| cost_of(it).is_none());
        (!moves.is_empty()).then(|| Self {
            cost: moves.iter().filter_map(cost_of).reduce(|a, b| a + b),
            currency: data.terms.currency,
            unpriced: unpriced.map(|it| it.group.names()).collect(),
        })
    }

    /// The cost as a sentence.
    #[must_use]
    pub fn sentence(&self) -> String {
        let cost = match self.cost {
            None => return "The egress cost of the volume moves is unknown.".to_owned(),
            Some(0.0) => price_cell(0.0, self.currency).text,
            Some(cost) => format!(
                "about {} before free allowances",
                price_cell(cost.max(0.01), self.currency).text
            ),
        };
        let unknown_part = if self.unpriced.is_empty() {
            String::new()
        } else {
            format!(
                ", plus an unknown amount for {}",
                list_names(&self.unpriced)
            )
        };
        format!("The egress cost of the volume moves is {cost}{unknown_part}.")
    }
}
