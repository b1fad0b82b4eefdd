//! An entry of `workloads` with the name of an object: it adds what the object does not say.

use super::contradictions;
use super::found::entry_path;
use super::source::ImportSource;
use quorate_manifest::diagnostic::Finding;
use quorate_manifest::manifest::{DataSet, Resources, Workload};

/// Replaces an entry by the workload of its object, with what the entry adds.
pub(super) fn add_to(
    entry: &mut Workload,
    read: Workload,
    source: &ImportSource<'_>,
    found: &mut Vec<Finding>,
) {
    let Some(at) = source.entry else {
        return;
    };
    // Entries used to be the only description of a Cluster of CloudNativePG, so they may repeat it.
    let repeated = if source.is_postgres() {
        Vec::new()
    } else {
        repeated_fields(entry, at, &read, source)
    };
    let merged = merged(entry, read, source.is_postgres());
    if repeated.is_empty() {
        found.extend(contradictions::findings(entry, at, &merged))
    } else {
        found.extend(repeated)
    }
    *entry = merged;
}

/// `knows_replication`: the object shows how it replicates, and `read` has all of the entry that agrees with that.
fn merged(entry: &Workload, read: Workload, knows_replication: bool) -> Workload {
    let (replication, operator, least) = if knows_replication {
        (
            read.data.and_then(|it| it.replication),
            read.operator.clone(),
            read.needed_pods(&[]),
        )
    } else {
        (
            entry.data.and_then(|it| it.replication),
            entry.operator.clone(),
            0,
        )
    };
    let min_available = entry.min_available.filter(|it| least <= 1 || *it >= least);
    Workload {
        data: read.data.map(|own| DataSet {
            size: own.size,
            local: own.local,
            replication,
            ..entry.data.unwrap_or(own)
        }),
        traffic: entry.traffic.clone(),
        needs: entry.needs.clone(),
        operator,
        min_available: min_available.or(read.min_available),
        call_size: entry.call_size,
        growth: entry.growth,
        ..read
    }
}

fn repeated_fields(
    entry: &Workload,
    at: usize,
    read: &Workload,
    source: &ImportSource<'_>,
) -> Vec<Finding> {
    let Some(object) = &read.object else {
        return Vec::new();
    };
    let said = [
        (
            "replicas",
            entry.replicas != 1 && !source.leaves_replicas_open(),
        ),
        ("requests", entry.requests != Resources::default()),
        ("extendedResources", !entry.extended_resources.is_empty()),
        ("nodeSelector", !entry.node_selector.is_empty()),
        ("tolerations", !entry.tolerations.is_empty()),
        ("priority", entry.priority.is_some()),
        ("prefer", entry.prefer.is_some()),
        ("spread", entry.spread.is_some()),
        (
            "data",
            entry.data.is_some() && read.data.is_none() && object.unknown_rule.is_none(),
        ),
    ];
    let said = said.into_iter().filter(|(_, is_said)| *is_said);
    let findings = said.map(|(field, _)| {
        let message = format!(
            "`{field}` of `{}` is already defined by its object ({object})",
            entry.name
        );
        Finding::error("said-by-object", &entry_path(at).field(field), message)
            .fix("remove it here, and change the object instead")
    });
    findings.collect()
}
