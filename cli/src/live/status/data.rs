//! The failure tolerance of etcd and of the data, and what the storage is doing.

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

/// Adds nothing if the cluster was not observed.
pub(super) fn note(notes: &mut Notes, seen: &Observation) {
    let Some((cluster, copies)) = seen.cluster().zip(DataGuard::observed(seen)) else {
        return;
    };
    let data = copies.data();
    let etcd = FailureTolerance::of(&cluster.members);
    if etcd.healthy < etcd.voters || etcd.spare_voters() < 0 {
        notes.problems.push(format!("etcd: {etcd}"));
    } else {
        notes.fine.push(format!("etcd {etcd}"));
    }
    if let Some(tolerance) = copies.tolerance() {
        let line = format!("Data: {}", tolerance.in_words());
        if tolerance.good < tolerance.wanted || tolerance.writable < 0 {
            notes.problems.push(line);
        } else if data.unread.is_none() {
            notes.fine.push(format!("data {tolerance}"));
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
        let left = copies.evacuation_left(&node.machine);
        let left = left.unwrap_or_else(|| "all replicas have moved".to_owned());
        notes
            .warnings
            .push(format!("{} is being evacuated: {left}", node.machine));
    }
    for node in cluster.nodes.iter().filter(|it| !it.ready) {
        if let Some(claims) = data.writers.get(&node.machine) {
            let (machine, claims) = (&node.machine, list_names(claims));
            notes.problems.push(format!(
                "Volumes blocked on {machine}: {claims}. {}",
                awaited_proof(seen, machine)
            ));
        }
    }
    notes.problems.extend(losses(seen));
    super::backups::note(notes, &data.backups);
    super::databases::note(notes, &copies);
    note_local_volumes(notes, data);
}

fn losses(seen: &Observation) -> impl Iterator<Item = String> {
    let lost = lost_volumes(seen).into_iter();
    lost.map(|it| format!("Lost local volumes on {}: {}.", it.resource, it.reason))
}

fn note_local_volumes(notes: &mut Notes, data: &DataView) {
    let mut local: BTreeMap<_, BTreeSet<String>> = BTreeMap::new();
    for volume in data
        .volumes
        .iter()
        .filter(|volume| volume.system == VolumeSystem::Local)
    {
        for copy in &volume.copies {
            local
                .entry(&copy.machine)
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

/// What the volumes on a node that is not ready wait for.
fn awaited_proof(seen: &Observation, machine: &ResourceId) -> String {
    let next = "the next plan of `quorate run` or `apply` moves the volumes";
    let why = match seen.listed().find(|(_, it)| it.id == *machine) {
        _ if seen.answers(machine) => {
            "it is still running. Repair its kubelet or network, or power it off".to_owned()
        }
        Some((provider, it)) if it.powered_off => {
            return format!("{provider} confirms that the machine is off: {next}.");
        }
        Some((provider, _)) => format!("{provider} does not show it as off. Power it off there"),
        None if seen.is_off(machine) => return format!("The machine is gone: {next}."),
        None => "no provider reports its state. If you know that it is off, taint its Node with \
                 node.kubernetes.io/out-of-service=nodeshutdown:NoExecute until it is back"
            .to_owned(),
    };
    format!("They cannot move until the node is fenced: {why}.")
}

/// A note for the end of `apply`, if a volume is lost or lacks copies.
pub(crate) fn degraded(seen: &Observation) -> String {
    let tolerance = DataGuard::observed(seen).and_then(|copies| copies.tolerance());
    let degraded = tolerance.filter(|tolerance| tolerance.good < tolerance.wanted);
    let lost: String = losses(seen)
        .map(|it| plain(&it).to_string() + "\n\n")
        .collect();
    lost + &degraded.map_or_else(String::new, |tolerance| {
        let words = tolerance.in_words();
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
        let mut seen = Observation::default();
        assert!(awaited_proof(&seen, &machine).contains("out-of-service"));
        for (off, words) in [
            (false, "htz does not show it as off"),
            (true, "htz confirms"),
        ] {
            let listed = json!([{"id": machine, "kind": "machine", "external": "1", "fingerprint": 0,
                                 "state": "stopped", "powered_off": off}]);
            seen.providers.insert(
                "htz".to_owned(),
                Ok(serde_json::from_value(listed).unwrap()),
            );
            assert!(awaited_proof(&seen, &machine).contains(words));
        }
        seen.machines
            .insert(machine.clone(), Ok(Default::default()));
        assert!(awaited_proof(&seen, &machine).contains("it is still running"));
    }

    #[test]
    fn status_shows_the_weakest_volume_and_local_ones() {
        let copy = |number, state| json!({"machine": format!("shop/w/{number}"), "state": state});
        let view = json!({
            "members": [{"machine": "shop/cp/1", "learner": false, "started": true, "healthy": true, "leader": true}],
            "nodes": [], "pending_pods": 0, "storage": null,
            "data": {
                "nodes": [{"machine": "shop/w/1", "evacuating": true}],
                "volumes": [
                    {"system": "local", "name": "pv", "claims": ["db/data-0"], "bytes": 0, "wanted": 1, "needed": 0,
                     "copies": [copy(2, "good")]},
                    {"system": "ceph", "name": "replicated", "claims": [], "bytes": 0, "wanted": 3, "needed": 2,
                     "copies": [copy(1, "good"), copy(2, "good"), copy(3, "unknown")]},
                ],
            },
        });
        let mut seen = Observation {
            cluster: Some(Ok(serde_json::from_value(view).unwrap())),
            ..Observation::default()
        };
        seen.history.prepared.insert(ResourceId::new("shop/w/2"));
        let said = |seen: &Observation| {
            let mut notes = Notes::default();
            note(&mut notes, seen);
            [notes.fine, notes.problems, notes.warnings, notes.details].map(|it| it.concat())
        };
        assert_eq!(
            said(&seen),
            [
                "etcd 1/1, tolerates 0",
                "Data: 2/3, tolerates 0 (the replicas of Ceph's pool replicated; the data survives the loss of 1 machine)",
                "shop/w/1 is being evacuated: replicas of Ceph's pool replicated have to move",
                "Volumes stored only on shop/w/2: db/data-0",
            ]
        );
        assert!(degraded(&seen).starts_with("Data: 2/3, tolerates 0"));
        assert_eq!(said(&Observation::default()), [""; 4]);

        seen.history.created.insert(ResourceId::new("shop/w/2"));
        let lost = "on shop/w/2: the machine is gone, with the data of db/data-0";
        assert!(said(&seen)[1].contains(lost) && degraded(&seen).contains(lost));
    }
}
