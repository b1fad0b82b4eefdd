//! A cluster, a pool or a DNS provider that has another name in the manifest than in the world. Such a manifest is refused: it
//! would replace machines that nobody has meant to replace.

use super::FixedSetting;
use crate::graph::{Desired, record_ids};
use crate::observation::{HostAddresses, Observation};
use crate::resource::ResourceId;
use crate::topology::{Topology, TopologyInputs};
use quorate_manifest::manifest::{Manifest, NodePool};
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

/// The refusal if a manifest has another name than the living cluster.
pub(super) fn renamed_cluster(living: &str, wanted: &Manifest) -> Option<FixedSetting> {
    let wanted = &wanted.metadata.name;
    (living != wanted).then(|| FixedSetting {
        field: "metadata.name",
        living: living.to_owned(),
        wanted: wanted.clone(),
        way_out: Some(format!(
            "to keep the cluster, write `previousName: {living}` under `metadata`; for a second cluster, use \
             another state"
        )),
    })
}

/// Pools without machines that describe the very machines of a pool which the manifest no longer has.
pub(super) fn renamed_pools(observed: &Observation, wanted: &Manifest) -> Vec<FixedSetting> {
    let pools = &wanted.spec.node_pools;
    let living: BTreeSet<&str> = observed
        .history
        .prepared
        .iter()
        .map(ResourceId::pool)
        .collect();
    let is_gone = |name: &&str| pools.iter().all(|pool| pool.name != *name);
    if !living.iter().any(is_gone) {
        return Vec::new();
    }
    let Ok(topology) = Topology::resolve(&Arc::new(wanted.clone()), &TopologyInputs::default())
    else {
        return Vec::new();
    };
    let desired = Desired::of(Arc::new(topology));
    let hosts = HostAddresses::of(&observed.history);
    let mut renamed: BTreeMap<&str, &NodePool> = BTreeMap::new();
    for node in &desired.topology.nodes {
        let pool = &pools[node.pool];
        if living.contains(pool.name.as_str()) {
            continue;
        }
        let spec = desired.with_fingerprint(&node.id).map(|(_, spec)| spec);
        let listed = observed.listed();
        let equal = listed.filter(|(at, it)| *at == pool.provider && Some(it.fingerprint) == spec);
        let host = node
            .existing
            .as_ref()
            .and_then(|it| hosts.other_at(&node.id, it));
        let same = equal.map(|(_, machine)| &machine.id).chain(host);
        if let Some(previous) = same.map(ResourceId::pool).find(is_gone) {
            renamed.entry(previous).or_insert(pool);
        }
    }
    renamed.into_iter().map(renamed_pool).collect()
}

fn renamed_pool((previous, pool): (&str, &NodePool)) -> FixedSetting {
    let name = &pool.name;
    let otherwise = if pool.hosts.is_empty() {
        format!("to replace them, keep the pool {previous} with `count: 0` until they are gone")
    } else {
        "to reset them, first apply the manifest without them".to_owned()
    };
    FixedSetting {
        field: "the name of a pool",
        living: previous.to_owned(),
        wanted: name.clone(),
        way_out: Some(format!(
            "to keep its machines, write `previousName: {previous}` in the pool {name}; {otherwise}"
        )),
    }
}

/// Providers of names that the manifest no longer has, while it gives these names to another one. Their records
/// could be neither changed nor deleted.
pub(super) fn renamed_name_providers(
    observed: &Observation,
    wanted: &Manifest,
) -> Vec<FixedSetting> {
    let created = &observed.history.created;
    let is_gone = |name: &str| wanted.spec.providers.iter().all(|it| it.name != name);
    let mut renamed = BTreeMap::new();
    for record in record_ids(wanted).filter(|id| !created.contains(id)) {
        let Some((provider, name)) = record_parts(&record) else {
            continue;
        };
        let mut old = created.iter().filter_map(record_parts);
        let previous = old.find(|(at, old)| *old == name && is_gone(at));
        renamed.extend(previous.map(|(previous, _)| (previous, provider.to_owned())));
    }
    let refusal = |(previous, name): (&str, String)| FixedSetting {
        field: "the name of a DNS provider",
        living: previous.to_owned(),
        way_out: Some(format!(
            "if it is the same provider, give {name} `previousName: {previous}`; otherwise keep \
             {previous} under `providers` until its records are deleted"
        )),
        wanted: name,
    };
    renamed.into_iter().map(refusal).collect()
}

/// The provider and the name of a record set.
fn record_parts(id: &ResourceId) -> Option<(&str, &str)> {
    id.as_str().split_once("/dns.")?.1.split_once('/')
}
