//! Reports the failure tolerance of etcd and of the data, and ongoing storage operations.

use super::notes::Notes;
use quorate_manifest::text::list_names;
use quorate_manifest::text::plain;
use quorate_model::call::{DataView, VolumeSystem};
use quorate_model::observation::Observation;
use quorate_model::resource::ResourceId;
use quorate_reconcile::data_guard::{DataGuard, describe_volume};
use quorate_reconcile::plan::lost_volumes;
use quorate_reconcile::quorum::FailureTolerance;
use std::collections::{BTreeMap, BTreeSet};

/// Adds the notes on etcd, volumes, backups and databases. Adds nothing if the cluster was not observed.
pub(super) fn add_notes(notes: &mut Notes, observed: &Observation) {
    let Some((cluster, guard)) = observed.cluster().zip(DataGuard::observed(observed)) else {
        return;
    };
    let data = guard.data();
    let etcd = FailureTolerance::of(&cluster.members);
    if etcd.healthy < etcd.voters || etcd.spare_voters() < 0 {
        notes.problems.push(format!("etcd: {etcd}"));
    } else {
        notes.healthy.push(format!("etcd {etcd}"));
    }
    if let Some(tolerance) = guard.tolerance() {
        let line = format!("Data: {}", tolerance.describe());
        if tolerance.good < tolerance.desired || tolerance.writable < 0 {
            notes.problems.push(line);
        } else if data.unread.is_none() {
            notes.healthy.push(format!("data {tolerance}"));
            notes.details.push(line);
        }
    }
    if let Some(cause) = &data.unread {
        notes.problems.push(format!(
            "Data: unknown, the storage cannot be read: {cause}"
        ));
    }
    if let Some(cause) = &data.unusable {
        notes
            .problems
            .push(format!("The storage cannot provision volumes: {cause}"));
    }
    for node in data.nodes.iter().filter(|node| node.evacuating) {
        let remaining = guard.pending_evacuation(&node.machine);
        let remaining = remaining.unwrap_or_else(|| "all replicas have moved".to_owned());
        notes
            .warnings
            .push(format!("{} is being evacuated: {remaining}", node.machine));
    }
    for node in cluster.nodes.iter().filter(|it| !it.ready) {
        if let Some(claims) = data.writers.get(&node.machine) {
            let (machine, claims) = (&node.machine, list_names(claims));
            notes.problems.push(format!(
                "Volumes blocked on {machine}: {claims}. {}",
                fencing_message(observed, machine)
            ));
        }
    }
    notes.problems.extend(lost_volume_lines(observed));
    super::backups::add_notes(notes, &data.backups);
    super::databases::add_notes(notes, &guard);
    note_local_volumes(notes, data);
}

fn lost_volume_lines(observed: &Observation) -> impl Iterator<Item = String> {
    let lost = lost_volumes(observed).into_iter();
    lost.map(|it| format!("Lost local volumes on {}: {}.", it.resource, it.reason))
}

fn note_local_volumes(notes: &mut Notes, data: &DataView) {
    let mut local: BTreeMap<_, BTreeSet<String>> = BTreeMap::new();
    for volume in data
        .volumes
        .iter()
        .filter(|volume| volume.system == VolumeSystem::Local)
    {
        for replica in &volume.replicas {
            local
                .entry(&replica.machine)
                .or_default()
                .extend(describe_volume(volume));
        }
    }
    for (machine, volumes) in local {
        notes.details.push(format!(
            "Volumes stored only on {machine}: {}",
            list_names(&volumes)
        ));
    }
}

/// Explains which proof of fencing is needed before volumes can move from `machine`, whose node is not ready.
fn fencing_message(observed: &Observation, machine: &ResourceId) -> String {
    let next_step = "the next plan of `quorate run` or `apply` moves the volumes";
    let why = match observed.listed().find(|(_, it)| it.id == *machine) {
        _ if observed.responds(machine) => {
            "it is still running. Repair its kubelet or network, or power it off".to_owned()
        }
        Some((provider, it)) if it.powered_off => {
            return format!("{provider} confirms that the machine is off: {next_step}.");
        }
        Some((provider, _)) => format!("{provider} does not show it as off. Power it off there"),
        None if observed.is_off(machine) => return format!("The machine is gone: {next_step}."),
        None => "no provider reports its state. If you know that it is off, taint its Node with \
                 node.kubernetes.io/out-of-service=nodeshutdown:NoExecute until it is back"
            .to_owned(),
    };
    format!("They cannot move until the node is fenced: {why}.")
}

/// Returns a note for the end of `apply` if a volume is lost or is missing replicas.
pub(crate) fn degraded_note(observed: &Observation) -> String {
    let tolerance = DataGuard::observed(observed).and_then(|guard| guard.tolerance());
    let degraded = tolerance.filter(|tolerance| tolerance.good < tolerance.desired);
    let lost: String = lost_volume_lines(observed)
        .map(|it| plain(&it).to_string() + "\n\n")
        .collect();
    lost + &degraded.map_or_else(String::new, |tolerance| {
        let words = tolerance.describe();
        format!("Data: {}.\n  The storage rebuilds the missing replicas automatically; `quorate status` shows them.\n\n", plain(&words))
    })
}

#[cfg(test)]
mod tests {
    use super::*;
    use serde_json::json;

    #[test]
    fn status_says_which_proof_is_missing() {
        let machine = ResourceId::new("shop/w/1");
        let mut observed = Observation::default();
        assert!(fencing_message(&observed, &machine).contains("out-of-service"));
        for (off, words) in [
            (false, "htz does not show it as off"),
            (true, "htz confirms"),
        ] {
            let listed = json!([{"id": machine, "kind": "machine", "external": "1", "fingerprint": 0,
                                 "state": "stopped", "powered_off": off}]);
            observed.providers.insert(
                "htz".to_owned(),
                Ok(serde_json::from_value(listed).unwrap()),
            );
            assert!(fencing_message(&observed, &machine).contains(words));
        }
        observed
            .machines
            .insert(machine.clone(), Ok(Default::default()));
        assert!(fencing_message(&observed, &machine).contains("it is still running"));
    }

    #[test]
    fn status_shows_the_weakest_volume_and_local_ones() {
        let replica =
            |number, state| json!({"machine": format!("shop/w/{number}"), "state": state});
        let view = json!({
            "members": [{"machine": "shop/cp/1", "learner": false, "started": true, "healthy": true, "leader": true}],
            "nodes": [], "pending_pods": 0, "storage": null,
            "data": {
                "nodes": [{"machine": "shop/w/1", "evacuating": true}],
                "volumes": [
                    {"system": "local", "name": "pv", "claims": ["db/data-0"], "bytes": 0, "wanted": 1, "needed": 0,
                     "copies": [replica(2, "good")]},
                    {"system": "ceph", "name": "replicated", "claims": [], "bytes": 0, "wanted": 3, "needed": 2,
                     "copies": [replica(1, "good"), replica(2, "good"), replica(3, "unknown")]},
                ],
            },
        });
        let mut observed = Observation {
            cluster: Some(Ok(serde_json::from_value(view).unwrap())),
            ..Observation::default()
        };
        observed
            .history
            .prepared
            .insert(ResourceId::new("shop/w/2"));
        let notes_for = |observed: &Observation| {
            let mut notes = Notes::default();
            add_notes(&mut notes, observed);
            [notes.healthy, notes.problems, notes.warnings, notes.details].map(|it| it.concat())
        };
        assert_eq!(
            notes_for(&observed),
            [
                "etcd 1/1, tolerates 0",
                "Data: 2/3, tolerates 0 (the replicas of Ceph's pool replicated; the data survives the loss of 1 machine)",
                "shop/w/1 is being evacuated: replicas of Ceph's pool replicated have to move",
                "Volumes stored only on shop/w/2: db/data-0",
            ]
        );
        assert!(degraded_note(&observed).starts_with("Data: 2/3, tolerates 0"));
        assert_eq!(notes_for(&Observation::default()), [""; 4]);

        observed.history.created.insert(ResourceId::new("shop/w/2"));
        let lost = "on shop/w/2: the machine is gone, with the data of db/data-0";
        assert!(notes_for(&observed)[1].contains(lost) && degraded_note(&observed).contains(lost));
    }
}
