//! The exit plan for a move to a new cluster: what to copy, what it costs, and what was rehearsed in simulation.

mod commands;
mod estimate;
mod inventory;
mod sections;
mod steps;
mod summary;

pub use estimate::{MoveEstimate, MoveOptions};
pub use inventory::{CopiedVolume, Inventory, MovedWorkload};

use crate::compare::Comparison;
use quorate_chaos::rehearsal::{MigrationStep, Rehearsal, rehearse};
use quorate_kubernetes::ties::Ties;
use quorate_manifest::manifest::Manifest;
use schemars::JsonSchema;
use serde::Serialize;

/// The plan for a move from the first column of a comparison to the second.
#[derive(Debug, Clone, PartialEq, Serialize, JsonSchema)]
pub struct ExitPlan {
    /// The size, duration and cost of the move.
    pub estimate: MoveEstimate,
    /// The volumes of the old cluster.
    pub volumes: Vec<CopiedVolume>,
    /// The ties to the old cloud, or null if the old cluster is a manifest.
    #[schemars(with = "Option<serde_json::Map<String, serde_json::Value>>")]
    pub ties: Option<Ties>,
    /// The steps of the move, each with its way back.
    #[schemars(with = "Vec<serde_json::Map<String, serde_json::Value>>")]
    pub steps: Vec<MigrationStep>,
    /// The simulated rehearsal, or null if the new manifest describes no move.
    #[schemars(with = "Option<serde_json::Map<String, serde_json::Value>>")]
    pub rehearsal: Option<Rehearsal>,
    /// The workloads whose switchover was rehearsed.
    pub rehearsed: Vec<MovedWorkload>,
    /// The other workloads of the old cluster, beginning with those that have volumes.
    pub not_rehearsed: Vec<MovedWorkload>,
    /// The workload names in data sets that match no workload of the old cluster, or several.
    pub unmatched: Vec<String>,
    /// The data sets with a command that is a placeholder, such as `todo`.
    pub placeholders: Vec<String>,
    /// Whether the move has data sets, whose commands no rehearsal runs.
    #[serde(skip)]
    has_commands: bool,
}

impl ExitPlan {
    /// Plans and rehearses the move.
    #[must_use]
    pub fn of(
        old: Inventory,
        new: &Manifest,
        clusters: &Comparison<'_>,
        options: MoveOptions,
    ) -> Self {
        let estimate = MoveEstimate::of(&old, clusters, options);
        let rehearsal = rehearse(new);
        let (mut covered, mut unmatched) = (Vec::new(), Vec::new());
        for name in rehearsal.iter().flat_map(|it| &it.workloads) {
            match old.find(name) {
                Some(workload) => covered.push(workload.clone()),
                None => unmatched.push(name.clone()),
            }
        }
        let (rehearsed, mut not_rehearsed): (Vec<_>, Vec<_>) = old
            .workloads
            .into_iter()
            .partition(|it| covered.contains(it));
        not_rehearsed.sort_by_key(|it| !it.has_volumes);
        let steps = rehearsal
            .as_ref()
            .map(|it| steps::all(new, it, old.ties.as_ref()));
        let sets = new.spec.migration.iter().flat_map(|it| &it.data_sets);
        let with_placeholders = sets
            .clone()
            .filter(|it| commands::have_placeholder(&it.commands));
        Self {
            estimate,
            volumes: old.volumes,
            ties: old.ties,
            steps: steps.unwrap_or_default(),
            rehearsal,
            rehearsed,
            not_rehearsed,
            unmatched,
            placeholders: with_placeholders.map(|it| it.name.clone()).collect(),
            has_commands: sets.count() > 0,
        }
    }

    /// Returns whether the move was rehearsed and every run passed.
    #[must_use]
    pub fn passed(&self) -> bool {
        self.rehearsal.as_ref().is_some_and(Rehearsal::passed)
    }

    /// Returns the workloads that have volumes but belong to no data set.
    pub fn uncovered(&self) -> impl Iterator<Item = &MovedWorkload> {
        self.not_rehearsed.iter().filter(|it| it.has_volumes)
    }
}
