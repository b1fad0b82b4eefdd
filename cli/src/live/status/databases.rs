//! Reports databases on local volumes that are missing an up-to-date replica.

use super::notes::Notes;
use quorate_reconcile::data_guard::DataGuard;

/// Adds a note for each such database: a problem if Quorate removed the replica, and otherwise a warning.
pub(super) fn add_notes(notes: &mut Notes, guard: &DataGuard<'_>) {
    for database in &guard.data().databases {
        let Some(reason) = database.why_incomplete(&|_| true) else {
            continue;
        };
        let mut retained = database.replicas.iter().filter(|it| it.retained.is_some());
        let reusable = retained
            .clone()
            .find_map(|it| database.next_to_roll_back(&it.machine));
        let Some(old) = reusable.or_else(|| retained.next()) else {
            notes.warnings.push(format!("Data: {reason}."));
            continue;
        };
        let advice = reusable.map_or(
            "",
            |_| " To use it again, put that machine back into the manifest and apply it.",
        );
        notes.problems.push(format!(
            "Data: {reason}. A volume of {} is retained on {}.{advice}",
            old.name, old.machine
        ));
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use serde_json::json;

    #[test]
    fn status_names_the_pod_and_the_retained_volume() {
        let replicas = json!([
            {"name": "kv-0", "machine": "shop/w/1", "volumes": [], "state": "current"},
            {"name": "kv-1", "machine": "shop/w/2", "volumes": [], "state": "retired", "retained": "returnable"},
        ]);
        let database = json!({
            "name": "default/kv", "wanted": 2, "needed": 1, "replicas": replicas, "pod_problem": "the pod kv-1 has crashed",
        });
        let view = json!({"members": [], "nodes": [], "pending_pods": 0, "storage": null, "data": {"databases": [database]}});
        let mut notes = Notes::default();
        add_notes(
            &mut notes,
            &DataGuard::of(&serde_json::from_value(view).unwrap()),
        );
        let expected = "Data: the database default/kv lacks a replica: the pod kv-1 has crashed. A volume of kv-1 is \
                        retained on shop/w/2. To use it again, put that machine back into the manifest and apply it.";
        assert_eq!(notes.problems, [expected]);
    }
}
