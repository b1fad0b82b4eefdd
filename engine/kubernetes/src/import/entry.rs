//! An entry of `workloads` with the name of an object: it adds what the object does not say.

use super::found::entry_path;
use super::source::ImportSource;
use quorate_manifest::diagnostic::Finding;
use quorate_manifest::manifest::{Resources, Workload};

/// Replaces an entry by the workload of its object, with what the entry adds.
pub(super) fn add_to(
    entry: &mut Workload,
    read: Workload,
    source: &ImportSource<'_>,
    found: &mut Vec<Finding>,
) {
    let (Some(object), Some(at)) = (&read.object, source.entry) else {
        return;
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
    for (field, _) in said.into_iter().filter(|(_, is_said)| *is_said) {
        let message = format!(
            "`{field}` of `{}` is already defined by its object ({object})",
            entry.name
        );
        let finding = Finding::error("said-by-object", &entry_path(at).field(field), message);
        found.push(finding.fix("remove it here, and change the object instead"));
    }
    *entry = Workload {
        data: read.data.and(entry.data).or(read.data),
        traffic: entry.traffic.take(),
        needs: std::mem::take(&mut entry.needs),
        operator: entry.operator.take(),
        min_available: entry.min_available.or(read.min_available),
        call_size: entry.call_size,
        growth: entry.growth,
        ..read
    };
}
