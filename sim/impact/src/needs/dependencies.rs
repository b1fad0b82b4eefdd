//! The dependency graph: from entry points, through gateways and Services, to workloads and to what these need.
//!
//! An edge that objects or users state decides verdicts. An edge that is inferred only warns.

mod builder;
mod entry_points;
mod gateways;
mod graph;
mod propagation;
mod supports;
#[cfg(test)]
mod tests;
mod workloads;

pub(crate) use graph::Graph;

use super::groups::Groups;
use super::outage::Need;
use super::patterns::Ignored;
use crate::model::Model;
use crate::options::LossOptions;
use builder::Builder;

/// The graph, and the needs that it adds to the `judged` ones.
pub(super) fn build(
    model: &Model<'_>,
    groups: &Groups,
    options: &LossOptions,
    ignored: &Ignored,
    judged: &[Need],
) -> (Graph, Vec<Need>) {
    let mut builder = Builder::new(model, groups, options, judged);
    builder.add_workload_edges();
    builder.add_entry_points(ignored);
    builder.finish()
}
