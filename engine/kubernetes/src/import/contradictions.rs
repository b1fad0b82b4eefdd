//! Finds the fields of a `workloads` entry that contradict its object.

use super::findings::entry_path;
use quorate_manifest::diagnostic::Finding;
use quorate_manifest::manifest::{DataSet, Resources, Spread, WhenUnsatisfiable, Workload};
use quorate_manifest::text::count_text;
use quorate_manifest::time::Span;

/// The name of a field of a `workloads` entry, and a phrase for what the object has instead, as in `has 1 replica`.
type Contradiction = (&'static str, String);

/// Returns a warning for each field of `workloads[at]` that its object overrides in the `merged` workload.
pub(super) fn findings(entry: &Workload, at: usize, merged: &Workload) -> Vec<Finding> {
    let Some(object) = &merged.object else {
        return Vec::new();
    };
    let data = entry.data.zip(merged.data);
    let in_data = data
        .into_iter()
        .flat_map(|(declared, actual)| data_contradictions(declared, actual));
    let all = pod_contradictions(entry, merged).into_iter().chain(in_data);
    let findings = all.map(|(field, instead)| {
        let path = field
            .split('.')
            .fold(entry_path(at), |path, it| path.field(it));
        let message = format!(
            "`{field}` of `{}` contradicts its object, which {instead} ({object})",
            entry.name
        );
        Finding::warning("contradicts-object", &path, message)
            .why("simulations and reports use the object")
            .fix("remove it here, or change the object")
    });
    findings.collect()
}

fn differing_fields<const N: usize>(all: [(&'static str, bool, String); N]) -> Vec<Contradiction> {
    let differing = all.into_iter().filter(|(_, differs, _)| *differs);
    differing
        .map(|(field, _, instead)| (field, instead))
        .collect()
}

fn pod_contradictions(entry: &Workload, merged: &Workload) -> Vec<Contradiction> {
    let Some(pod) = merged.object.as_ref().map(|it| &it.pod) else {
        return Vec::new();
    };
    let Resources { cpu, memory } = merged.requests;
    let mut extended = entry.extended_resources.iter();
    let is_strict = |it: Spread| it.when_unsatisfiable == WhenUnsatisfiable::DoNotSchedule;
    let is_as_wide = |declared: Spread| {
        let mut actual = merged.spread.into_iter();
        actual.any(|it| it.across >= declared.across && (is_strict(it) || !is_strict(declared)))
    };
    differing_fields([
        (
            "replicas",
            ![1, merged.replicas].contains(&entry.replicas),
            format!("has {}", count_text(merged.replicas as usize, "pod")),
        ),
        (
            "requests",
            ![Resources::default(), merged.requests].contains(&entry.requests),
            format!("requests {cpu} CPU and {memory} of memory"),
        ),
        (
            "extendedResources",
            extended.any(|(name, amount)| pod.requests.get(name) != *amount),
            "has other requests".to_owned(),
        ),
        (
            "nodeSelector",
            !entry.node_selector.is_empty() && entry.node_selector != pod.node_selector,
            "does not have this selector".to_owned(),
        ),
        (
            "tolerations",
            entry.tolerations.len() > pod.tolerations.len(),
            "has fewer tolerations".to_owned(),
        ),
        (
            "priority",
            entry.priority.is_some_and(|it| it != pod.priority),
            format!("has the priority {}", pod.priority),
        ),
        (
            "prefer",
            entry.prefer.is_some() && pod.preferred_nodes.is_empty(),
            "prefers no nodes".to_owned(),
        ),
        (
            "spread",
            entry.spread.is_some_and(|it| !is_as_wide(it)),
            "does not keep its pods that far apart".to_owned(),
        ),
        (
            "minAvailable",
            entry.min_available.is_some() && entry.min_available != merged.min_available,
            format!("accepts writes only with {} pods", merged.needed_pods(&[])),
        ),
    ])
}

fn data_contradictions(declared: DataSet, actual: DataSet) -> Vec<Contradiction> {
    let mut all = differing_fields([
        (
            "data.size",
            ![0, actual.size.0].contains(&declared.size.0),
            format!("has {} for each pod", actual.size),
        ),
        (
            "data.local",
            declared.local && !actual.local,
            "does not name the StorageClass of `localStorage`".to_owned(),
        ),
        (
            "data.replication",
            declared.replication.is_some() && actual.replication.is_none(),
            "has no standby".to_owned(),
        ),
    ]);
    if let Some((declared, actual)) = declared.replication.zip(actual.replication) {
        let mode = match actual.lag.0 {
            Span::ZERO => "synchronously",
            _ => "asynchronously",
        };
        let is_label_missing = declared.fast_failover && !actual.fast_failover;
        all.extend(differing_fields([
            (
                "data.replication.lag",
                declared.lag != actual.lag,
                format!("replicates {mode}"),
            ),
            (
                "data.replication.fastFailover",
                is_label_missing,
                "does not give its pods that label".to_owned(),
            ),
            (
                "data.replication.failover",
                !is_label_missing && declared.failover != actual.failover,
                format!("delays a failover by {}", actual.failover),
            ),
        ]));
    }
    all
}
