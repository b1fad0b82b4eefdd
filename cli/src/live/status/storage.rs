//! Reports risks of the replicated storage that the number of replicas does not reveal.

use super::notes::Notes;
use quorate_manifest::manifest::{Domain, Role};
use quorate_manifest::text::list_names;
use quorate_model::call::{DataView, VolumeReplicaState, VolumeSystem};
use quorate_model::storage::MONITOR_COOLDOWN;
use quorate_model::topology::Topology;
use quorate_operations::restore::storage_warning;
use std::collections::BTreeSet;

/// Adds the storage warnings. Adds nothing without replicated storage.
pub(super) fn add_notes(notes: &mut Notes, topology: &Topology, data: &DataView) {
    notes
        .warnings
        .extend(monitor_placement_warning(topology, data));
    let (pools, claims) = (
        &data.details.single_replica_pools,
        &data.details.shared_claims,
    );
    if !pools.is_empty() {
        notes.warnings.push(format!(
            "Ceph pools with one replica: {}. Rook cannot update or upgrade their OSDs. Give each \
             pool more replicas, or delete its CephBlockPool and StorageClass if nothing uses them.",
            list_names(pools)
        ));
    }
    if !claims.is_empty() {
        notes.warnings.push(format!(
            "ReadWriteMany volumes can lose writes in a network partition: {}. Longhorn starts a second \
             share manager without fencing the first one, even with `failover.volumes`.",
            list_names(claims)
        ));
    }
    let has_volumes = data
        .volumes
        .iter()
        .any(|it| it.system != VolumeSystem::Local);
    notes
        .details
        .extend(data.engine.filter(|_| has_volumes).map(storage_warning));
}

/// Warns if a provider, region or zone has a majority of Ceph's monitors although there are workers elsewhere.
fn monitor_placement_warning(topology: &Topology, data: &DataView) -> Option<String> {
    let mut volumes = data.volumes.iter();
    let monitors = volumes.find(|it| it.system == VolumeSystem::CephMonitors)?;
    let levels = [
        (Domain::Provider, "provider"),
        (Domain::Region, "region"),
        (Domain::Zone, "zone"),
    ];
    let (level, level_name) = levels.into_iter().find(|(level, _)| {
        let domains = topology.with_role(Role::Worker).map(|it| it.domain(*level));
        domains.collect::<BTreeSet<_>>().len() > 1
    })?;
    let members = monitors
        .replicas
        .iter()
        .filter(|it| it.state != VolumeReplicaState::Rebuilding);
    let domains: Vec<_> = members
        .map(|it| topology.node(&it.machine).map(|node| node.domain(level)))
        .collect();
    let count = |domain| domains.iter().flatten().filter(|it| *it == domain).count();
    let domain = domains
        .iter()
        .flatten()
        .find(|it| count(*it) >= monitors.needed as usize)?;
    let remedy = match &data.details.monitor_to_move {
        Some(machine) => format!("`quorate run` or `apply` moves the monitor on {machine}"),
        None => format!(
            "A monitor can move once all monitors have run for {} minutes, and a worker node is ready in a \
             failure domain of `storage.spread` that has no monitor",
            MONITOR_COOLDOWN.as_secs() / 60
        ),
    };
    Some(format!(
        "Ceph does not survive the loss of the {level_name} {domain}, which has {} of its {} monitors. {remedy}.",
        count(domain),
        domains.len()
    ))
}

#[cfg(test)]
mod tests {
    use super::*;
    use quorate_manifest::manifest::StorageEngine;
    use quorate_manifest::manifest::load;
    use quorate_model::topology::TopologyInputs;
    use serde_json::{Value, json};
    use std::sync::Arc;

    /// Returns the notes for six workers in three zones of one region, with monitors on the given workers.
    fn notes_for(monitors: [u32; 3], details: Value) -> Vec<String> {
        let text = include_str!("../../../../scenarios/manifests/ceph-zones.yaml");
        let mut manifest = load(text.as_bytes(), None).manifest.unwrap();
        manifest.spec.node_pools[1].count = Some(6);
        let topology = Topology::resolve(&Arc::new(manifest), &TopologyInputs::default()).unwrap();
        let replica =
            |number| json!({"machine": topology.id(&format!("workers/{number}")), "state": "good"});
        let data = json!({"engine": "rook-ceph", "details": details, "volumes": [
            {"system": "ceph-monitors", "name": "monitors", "claims": [], "bytes": 0, "wanted": 3,
             "needed": 2, "copies": monitors.map(replica)}]});
        let mut notes = Notes::default();
        add_notes(
            &mut notes,
            &topology,
            &serde_json::from_value(data).unwrap(),
        );
        [notes.warnings, notes.details].concat()
    }

    #[test]
    fn status_names_the_zone_with_a_majority_of_the_monitors() {
        let limit = storage_warning(StorageEngine::RookCeph);
        assert_eq!(notes_for([1, 2, 3], json!({})), [limit]);
        let crowded = notes_for([2, 3, 5], json!({"monitor_to_move": "shop/workers/5"}));
        assert_eq!(
            crowded[0],
            "Ceph does not survive the loss of the zone aws/eu-central-1/eu-central-1b, which has 2 of \
             its 3 monitors. `quorate run` or `apply` moves the monitor on shop/workers/5."
        );
    }

    #[test]
    fn status_names_pools_with_one_replica_and_shared_claims() {
        let details =
            json!({"single_replica_pools": ["replicated-az"], "shared_claims": ["web/files"]});
        let lines = notes_for([1, 2, 3], details);
        assert!(
            lines[0].contains("one replica: replicated-az."),
            "{lines:?}"
        );
        assert!(
            lines[1].contains("network partition: web/files."),
            "{lines:?}"
        );
        // With more replicas, or after its deletion, the pool is not in the view.
        assert!(lines[0].contains("more replicas, or delete"), "{lines:?}");
        let followed = json!({"shared_claims": ["web/files"]});
        assert_eq!(notes_for([1, 2, 3], followed), lines[1..]);
    }
}
