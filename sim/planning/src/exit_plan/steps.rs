//! All steps of a migration: those that Quorate performs, and the user's steps before and after them.

use quorate_chaos::rehearsal::{MigrationStep, Rehearsal, steps};
use quorate_kubernetes::ties::Ties;
use quorate_manifest::manifest::Manifest;
use quorate_manifest::text::count_text;

fn step(action: &str, rollback: &str) -> MigrationStep {
    MigrationStep {
        action: action.to_owned(),
        rollback: rollback.to_owned(),
    }
}

/// Returns the migration's steps in order. `ties` are the old cluster's dependencies on its cloud provider.
pub(super) fn all(
    manifest: &Manifest,
    rehearsal: &Rehearsal,
    ties: Option<&Ties>,
) -> Vec<MigrationStep> {
    let mut all = Vec::new();
    if let Some(count @ 1..) = ties.map(|it| it.ties.len()) {
        all.push(step(
            &format!("Resolve the {} to the old cloud.", count_text(count, "tie")),
            "Revert your changes.",
        ));
    }
    all.push(step(
        "Create the new cluster with `quorate apply`.",
        "Run `quorate destroy`.",
    ));
    // If traffic is shifted, the first step of the procedure moves DNS, which does not need the workloads yet.
    let mut procedure = steps(manifest).into_iter();
    let dns_steps = usize::from(!rehearsal.listeners.is_empty());
    all.extend(procedure.by_ref().take(dns_steps));
    for set in manifest.spec.migration.iter().flat_map(|it| &it.data_sets) {
        all.push(step(
            &format!(
                "Copy {} to the new cluster, and start its replication.",
                set.name
            ),
            "Stop the replication, and delete the copy.",
        ));
    }
    all.push(step(
        "Deploy the workloads in the new cluster. Suspend those that must not run twice.",
        "Delete them there.",
    ));
    all.extend(procedure);
    all.push(step(
        "Test a restore of the new cluster's backups. Then remove the old cluster from the manifest, and delete it.",
        "There is none.",
    ));
    all
}
