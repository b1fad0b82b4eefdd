//! What a reader has to know besides the results: what the dump lacks, and what is assumed.

use crate::eviction::Eviction;
use crate::model::{Model, USUAL_START};
use quorate_kubernetes::Kind;
use quorate_report::count_text;

/// `a, b and 3 more`.
pub(crate) fn some_of<'a>(names: impl ExactSizeIterator<Item = &'a str>, shown: usize) -> String {
    let more = names.len().saturating_sub(shown);
    let text = names.take(shown).collect::<Vec<_>>().join(", ");
    if more == 0 {
        text
    } else {
        format!("{text} and {more} more")
    }
}

pub(crate) fn cautions(model: &Model<'_>, down_already: &[String]) -> Vec<String> {
    let mut all = Vec::new();
    let (objects, command) = (model.objects, Kind::dump_command());
    let missing = Kind::ALL.iter().filter(|it| !objects.kinds.contains(it));
    let missing: Vec<&str> = missing.map(|it| it.resource()).collect();
    // After the whole command, a kind is missing only because the cluster has no such object.
    if !missing.is_empty() && !model.is_whole() {
        let missing = missing.join(", ");
        all.push(format!(
            "The dump has no {missing}. If the cluster has some, use: {command}"
        ));
    }
    if !down_already.is_empty() {
        let names = some_of(down_already.iter().map(String::as_str), 5);
        all.push(format!(
            "Skipped because they already have no ready pod: {names}."
        ));
    }
    let nodes = objects
        .pods
        .values()
        .filter(|it| !it.has_ended)
        .filter_map(|it| it.node.as_ref());
    let elsewhere = nodes.filter(|it| !objects.nodes.contains_key(*it)).count();
    if elsewhere > 0 {
        all.push(format!(
            "Skipped {} on nodes that are not in the dump.",
            count_text(elsewhere, "pod")
        ));
    }
    all
}

pub(crate) fn assumptions(eviction: &Eviction, is_managed: bool) -> Vec<String> {
    let (noticed, toleration) = (eviction.noticed, eviction.toleration);
    let mut all = vec![
        "Lost nodes become unreachable at once. Nothing deletes their Node objects, and no \
         autoscaler adds nodes or pods."
            .to_owned(),
        format!(
            "Kubernetes uses its default timeouts. It detects a lost node after {noticed}; until \
             then, Services still send requests to its pods."
        ),
        format!(
            "Any lost node may be the last in its zone to be tainted. Its pods are then evicted \
             when their toleration expires, by default after {toleration}."
        ),
        format!(
            "A new pod needs the median startup time of its workload's pods. If the dump does \
             not show that time, it needs {USUAL_START} plus the initial delay of its probes."
        ),
        "A workload or a Service needs one ready pod, and a PodDisruptionBudget needs as many as \
         it specifies. Load, calls between workloads, quotas and CronJobs between their runs are \
         not evaluated."
            .to_owned(),
    ];
    all.extend(is_managed.then(|| {
        "The dump shows no control plane nodes, so the control plane is assumed to \
                 survive every failure."
            .to_owned()
    }));
    all
}
