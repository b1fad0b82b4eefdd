//! Merges an imported object with the `workloads` entry of the same name, which adds what the object does not specify.

use super::contradictions;
use super::findings::entry_path;
use super::source::ImportSource;
use quorate_manifest::diagnostic::Finding;
use quorate_manifest::manifest::{DataSet, Resources, Workload};

/// Replaces an entry with the workload of its object, extended by the entry's fields.
pub(super) fn add_to(
    entry: &mut Workload,
    imported: Workload,
    source: &ImportSource<'_>,
    findings: &mut Vec<Finding>,
) {
    let Some(at) = source.entry else {
        return;
    };
    // An entry used to be the only way to describe a CloudNativePG Cluster, so it may repeat the object's fields.
    let repeated = if source.is_postgres() {
        Vec::new()
    } else {
        repeated_fields(entry, at, &imported, source)
    };
    let merged = merge(entry, imported, source.is_postgres());
    if repeated.is_empty() {
        findings.extend(contradictions::findings(entry, at, &merged))
    } else {
        findings.extend(repeated)
    }
    *entry = merged;
}

/// Combines an entry with its object's workload. For a CloudNativePG Cluster (`is_postgres`), the replication and the
/// operator come from `imported`, which already includes the entry's values where the object allows them.
fn merge(entry: &Workload, imported: Workload, is_postgres: bool) -> Workload {
    let (replication, operator, minimum) = if is_postgres {
        (
            imported.data.and_then(|it| it.replication),
            imported.operator.clone(),
            imported.needed_pods(&[]),
        )
    } else {
        (
            entry.data.and_then(|it| it.replication),
            entry.operator.clone(),
            0,
        )
    };
    let min_available = entry
        .min_available
        .filter(|it| minimum <= 1 || *it >= minimum);
    Workload {
        data: imported.data.map(|own| DataSet {
            size: own.size,
            local: own.local,
            replication,
            ..entry.data.unwrap_or(own)
        }),
        traffic: entry.traffic.clone(),
        needs: entry.needs.clone(),
        operator,
        min_available: min_available.or(imported.min_available),
        call_size: entry.call_size,
        growth: entry.growth,
        ..imported
    }
}

/// Returns an error for each field that the entry sets although only its object may define it.
fn repeated_fields(
    entry: &Workload,
    at: usize,
    imported: &Workload,
    source: &ImportSource<'_>,
) -> Vec<Finding> {
    let Some(object) = &imported.object else {
        return Vec::new();
    };
    let fields = [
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
            entry.data.is_some() && imported.data.is_none() && object.unknown_rule.is_none(),
        ),
    ];
    let fields = fields.into_iter().filter(|(_, is_set)| *is_set);
    let findings = fields.map(|(field, _)| {
        let message = format!(
            "`{field}` of `{}` is already defined by its object ({object})",
            entry.name
        );
        Finding::error("said-by-object", &entry_path(at).field(field), message)
            .fix("remove it here, and change the object instead")
    });
    findings.collect()
}
