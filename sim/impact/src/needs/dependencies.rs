//! The dependency graph: from entry points, through gateways and Services, to workloads and their dependencies.
//!
//! An edge that objects or users state explicitly decides verdicts. An inferred edge only causes warnings.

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
use super::patterns::IgnorePatterns;
use crate::model::Model;
use crate::options::LossOptions;
use builder::Builder;

/// Builds the graph. Also returns the needs (required pod counts) that the graph adds to the `existing` ones.
pub(super) fn build(
    model: &Model<'_>,
    groups: &Groups,
    options: &LossOptions,
    ignored: &IgnorePatterns,
    existing: &[Need],
) -> (Graph, Vec<Need>) {
    let mut builder = Builder::new(model, groups, options, existing);
    builder.add_workload_edges();
    builder.add_entry_points(ignored);
    builder.finish()
}
