//! Detects a cluster, pool or DNS provider whose name in the manifest differs from its existing name. Such a manifest
//! is refused, because it would replace machines unintentionally.

use super::FixedSetting;
use crate::graph::{Desired, record_ids};
use crate::observation::{HostAddresses, Observation};
use crate::resource::ResourceId;
use crate::topology::{Topology, TopologyInputs};
use quorate_manifest::manifest::{Manifest, NodePool};
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

/// Returns a refusal if the manifest's name differs from that of the running cluster.
pub(super) fn renamed_cluster(running: &str, desired: &Manifest) -> Option<FixedSetting> {
    let desired = &desired.metadata.name;
    (running != desired).then(|| FixedSetting {
        field: "metadata.name",
        running: running.to_owned(),
        desired: desired.clone(),
        remedy: Some(format!(
            "to keep the cluster, write `previousName: {running}` under `metadata`; for a second cluster, use \
             another state"
        )),
    })
}

/// Returns a refusal for each new pool that describes exactly the machines of a pool that the manifest has dropped.
pub(super) fn renamed_pools(observed: &Observation, manifest: &Manifest) -> Vec<FixedSetting> {
    let pools = &manifest.spec.node_pools;
    let running_pools: BTreeSet<&str> = observed
        .history
        .prepared
        .iter()
        .map(ResourceId::pool)
        .collect();
    let is_dropped = |name: &&str| pools.iter().all(|pool| pool.name != *name);
    if !running_pools.iter().any(is_dropped) {
        return Vec::new();
    }
    let Ok(topology) = Topology::resolve(&Arc::new(manifest.clone()), &TopologyInputs::default())
    else {
        return Vec::new();
    };
    let desired = Desired::of(Arc::new(topology));
    let hosts = HostAddresses::of(&observed.history);
    let mut renamed: BTreeMap<&str, &NodePool> = BTreeMap::new();
    for node in &desired.topology.nodes {
        let pool = &pools[node.pool];
        if running_pools.contains(pool.name.as_str()) {
            continue;
        }
        let fingerprint = desired
            .with_fingerprint(&node.id)
            .map(|(_, fingerprint)| fingerprint);
        let listed = observed.listed();
        let same_spec = listed
            .filter(|(owner, it)| *owner == pool.provider && Some(it.fingerprint) == fingerprint);
        let host = node
            .existing
            .as_ref()
            .and_then(|it| hosts.other_at(&node.id, it));
        let candidates = same_spec.map(|(_, machine)| &machine.id).chain(host);
        if let Some(previous) = candidates.map(ResourceId::pool).find(is_dropped) {
            renamed.entry(previous).or_insert(pool);
        }
    }
    renamed.into_iter().map(renamed_pool).collect()
}

fn renamed_pool((previous, pool): (&str, &NodePool)) -> FixedSetting {
    let name = &pool.name;
    let alternative = if pool.hosts.is_empty() {
        format!("to replace them, keep the pool {previous} with `count: 0` until they are gone")
    } else {
        "to reset them, first apply the manifest without them".to_owned()
    };
    FixedSetting {
        field: "the name of a pool",
        running: previous.to_owned(),
        desired: name.clone(),
        remedy: Some(format!(
            "to keep its machines, write `previousName: {previous}` in the pool {name}; {alternative}"
        )),
    }
}

/// Returns a refusal for each dropped DNS provider whose host names the manifest assigns to another provider. The old
/// provider's records could be neither changed nor deleted.
pub(super) fn renamed_dns_providers(
    observed: &Observation,
    manifest: &Manifest,
) -> Vec<FixedSetting> {
    let created = &observed.history.created;
    let is_dropped = |name: &str| manifest.spec.providers.iter().all(|it| it.name != name);
    let mut renamed = BTreeMap::new();
    for record in record_ids(manifest).filter(|id| !created.contains(id)) {
        let Some((provider, name)) = record_parts(&record) else {
            continue;
        };
        let mut old = created.iter().filter_map(record_parts);
        let previous = old.find(|(owner, old)| *old == name && is_dropped(owner));
        renamed.extend(previous.map(|(previous, _)| (previous, provider.to_owned())));
    }
    let refusal = |(previous, name): (&str, String)| FixedSetting {
        field: "the name of a DNS provider",
        running: previous.to_owned(),
        remedy: Some(format!(
            "if it is the same provider, give {name} `previousName: {previous}`; otherwise keep \
             {previous} under `providers` until its records are deleted"
        )),
        desired: name,
    };
    renamed.into_iter().map(refusal).collect()
}

/// Splits the id of a record set into its provider and its host name.
fn record_parts(id: &ResourceId) -> Option<(&str, &str)> {
    id.as_str().split_once("/dns.")?.1.split_once('/')
}
