//! Local volumes whose machines no longer exist. Their pods cannot start until somebody restores or deletes the claims.

use super::BlockedResource;
use quorate_model::call::{ClusterView, VolumeSystem};
use quorate_model::observation::Observation;
use quorate_model::resource::ResourceId;
use std::collections::{BTreeMap, BTreeSet};

const REMEDY: &str = "delete each PersistentVolumeClaim and its pod to get an empty volume, then \
                      restore the data";

/// Returns the machines that have lost local volumes, each with the affected claims and a remedy.
#[must_use]
pub fn lost_volumes(observed: &Observation) -> Vec<BlockedResource> {
    let Some(cluster) = observed.cluster() else {
        return Vec::new();
    };
    let mut lost: BTreeMap<_, BTreeSet<&str>> = BTreeMap::new();
    let volumes = &cluster.data.volumes;
    // A volume whose node is not known has an entry for each node that it may be on.
    for entries in volumes.chunk_by(|a, b| a.name == b.name) {
        let ([volume], [replica]) = (entries, &entries[0].replicas[..]) else {
            continue;
        };
        if volume.system != VolumeSystem::Local || volume.claims.is_empty() {
            continue;
        }
        let is_gone = is_gone(observed, cluster, &replica.machine);
        if is_gone || cluster.data.stranded.contains(&volume.name) {
            let claims = lost.entry((&replica.machine, is_gone)).or_default();
            claims.extend(volume.claims.iter().map(String::as_str));
        }
    }
    let describe = |((machine, is_gone), claims): ((&ResourceId, bool), BTreeSet<&str>)| {
        let remedy = remedy(&claims, &cluster.data.backups.scheduled);
        let claims = Vec::from_iter(claims).join(", ");
        let reason = if is_gone {
            format!("the machine is gone, with the data of {claims}; {remedy}")
        } else {
            // A Node can also be registered again by a machine that still has its disk.
            format!(
                "the node was recreated, and the pods of {claims} do not start; if `kubectl \
                 describe pod` shows that the volume no longer exists, {remedy}"
            )
        };
        BlockedResource::new(machine.clone(), reason)
    };
    lost.into_iter().map(describe).collect()
}

fn remedy(claims: &BTreeSet<&str>, scheduled: &BTreeSet<String>) -> String {
    let (backed_up, others): (Vec<&str>, Vec<&str>) =
        claims.iter().partition(|it| scheduled.contains(**it));
    if backed_up.is_empty() {
        return REMEDY.to_owned();
    }
    let restore = format!(
        "run `quorate volume restore MANIFEST {} --in-place` after `quorate apply`",
        backed_up.join(" ")
    );
    if others.is_empty() {
        return restore;
    }
    format!("{restore}; for the others, {REMEDY}")
}

/// Whether a machine no longer exists. A machine that is only unreachable or powered off still has its disks.
fn is_gone(observed: &Observation, cluster: &ClusterView, machine: &ResourceId) -> bool {
    if observed.responds(machine)
        || observed.providers.values().any(Result::is_err)
        || observed.listed().any(|(_, it)| it.id == *machine)
    {
        return false;
    }
    let node = cluster.nodes.iter().find(|it| it.machine == *machine);
    if observed.history.created.contains(machine) {
        node.is_none_or(|it| !it.ready)
    } else {
        node.is_none() && is_managed(machine) && !observed.history.prepared.contains(machine)
    }
}

/// Nodes that Quorate does not manage have IDs that end in `/0`; nothing is known about their machines.
fn is_managed(machine: &ResourceId) -> bool {
    !machine.as_str().ends_with("/0")
}
