//! Warns about PersistentVolumeClaims that have neither a replica nor a recent backup, and about failed backups.

use super::notes::Notes;
use quorate_model::call::{BackupGap, BackupsView};
use std::collections::BTreeMap;

pub(super) fn add_notes(notes: &mut Notes, backups: &BackupsView) {
    for (why, subjects) in group_by_value(&backups.failures) {
        notes
            .warnings
            .push(format!("The last backup of {subjects} failed: {why}"));
    }
    for (gap, claims) in group_by_value(&backups.unprotected) {
        notes.warnings.push(format!(
            "No replica and no recent backup: {claims}. {}",
            advice(*gap)
        ));
    }
    if backups.lacks_etcd {
        let text = "etcd has no recent backup, which `quorate recover` needs. Run `quorate volume backup`.";
        notes.warnings.push(text.to_owned());
    }
    if !backups.changing.is_empty() {
        notes.warnings.push(format!(
            "Files changed during the last backup of {}. If that is a database, give its pod the annotation \
             quorate.dev/backup-before.",
            Vec::from_iter(backups.changing.iter().cloned()).join(", ")
        ));
    }
}

/// Groups the names by their value, and joins each group with commas.
fn group_by_value<T: Ord>(values: &BTreeMap<String, T>) -> impl Iterator<Item = (&T, String)> {
    let mut groups: BTreeMap<_, Vec<&str>> = BTreeMap::new();
    for (name, value) in values {
        groups.entry(value).or_default().push(name);
    }
    groups
        .into_iter()
        .map(|(value, names)| (value, names.join(", ")))
}

fn advice(gap: BackupGap) -> &'static str {
    match gap {
        BackupGap::NotConfigured => "Set spec.volumeBackups.",
        BackupGap::Missing => "No node reports a backup; run `quorate volume backup`.",
        BackupGap::Outdated => {
            "The last one is older than two intervals; run `quorate volume backup`."
        }
        BackupGap::Unsupported => {
            "Quorate cannot back up this kind of volume, and does not know of other tools' backups."
        }
        BackupGap::Database => "CloudNativePG has no completed Backup from the last 8 days.",
        BackupGap::Unknown => "CloudNativePG may have one, but its Backups cannot be read.",
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use serde_json::json;

    #[test]
    fn status_names_each_unprotected_claim_and_each_failure() {
        let view = json!({
            "unprotected": {"a/one": "not-configured", "a/two": "not-configured"},
            "failures": {"a/three": "the disk is full", "etcd": "the disk is full"},
        });
        let mut notes = Notes::default();
        add_notes(&mut notes, &serde_json::from_value(view).unwrap());
        assert_eq!(
            notes.warnings,
            [
                "The last backup of a/three, etcd failed: the disk is full",
                "No replica and no recent backup: a/one, a/two. Set spec.volumeBackups.",
            ]
        );
    }
}
