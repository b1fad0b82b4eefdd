//! A human-readable outline of a migration's steps and their rollbacks.

use quorate_manifest::manifest::Manifest;
use serde::Serialize;

/// A step of a migration.
#[derive(Debug, Clone, PartialEq, Eq, Serialize)]
pub struct MigrationStep {
    /// The step's action.
    pub action: String,
    /// How to undo it.
    #[serde(rename = "way_back")]
    pub rollback: String,
}

/// The listeners that have an old cluster, as `BALANCER/LISTENER`.
pub(super) fn listeners(manifest: &Manifest) -> Vec<String> {
    let mut names = Vec::new();
    for balancer in &manifest.spec.load_balancers {
        let with_old_cluster = balancer
            .listeners
            .iter()
            .filter(|it| it.old_cluster.is_some());
        names.extend(with_old_cluster.map(|it| format!("{}/{}", balancer.name, it.name)));
    }
    names
}

/// The steps of a manifest's migration, in order. There are none without a data set or an old cluster.
#[must_use]
pub fn steps(manifest: &Manifest) -> Vec<MigrationStep> {
    let settings = manifest.spec.migration.clone().unwrap_or_default();
    let listeners = listeners(manifest).join(", ");
    let mut steps = Vec::new();
    let mut add = |action: String, rollback: &str| {
        steps.push(MigrationStep {
            action,
            rollback: rollback.to_owned(),
        })
    };
    if !listeners.is_empty() {
        add(
            format!("Point DNS at {listeners}. All traffic still goes to the old cluster."),
            "Point DNS back, and wait for its TTL.",
        );
    }
    for set in &settings.data_sets {
        let name = &set.name;
        add(
            format!("Check that the new cluster replicates {name}."),
            "Nothing has changed.",
        );
        add(
            format!("Stop writes to {name} in the old cluster, and wait for equal positions."),
            "If this fails, Quorate resumes writes in the old cluster.",
        );
        if set.commands.follow.is_some() {
            add(
                format!("Promote {name} in the new cluster, and make the old cluster its replica."),
                "Run `quorate traffic switchover --to old`.",
            );
        } else {
            add(
                format!("Promote {name} in the new cluster."),
                "There is none, because the data set has no `follow` command.",
            );
        }
    }
    if !listeners.is_empty() {
        let (interval, timeout) = (settings.interval, settings.drain_timeout);
        for percent in settings.shares(0, 100) {
            add(
                format!(
                    "Send {percent}% of new connections to the new cluster, and watch for {interval}."
                ),
                "Run `quorate traffic shift 0`. Quorate does that itself if health checks fail.",
            );
        }
        add(
            format!("Close the connections that the old cluster still has after {timeout}."),
            "Run `quorate traffic shift 0`.",
        );
    }
    steps
}
