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
            "Without a ready pod already, and so left out: {names}."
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
            "Left out: {} on nodes that the dump lacks.",
            count_text(elsewhere, "pod")
        ));
    }
    all
}

pub(crate) fn assumptions(eviction: &Eviction, is_managed: bool) -> Vec<String> {
    let (noticed, toleration) = (eviction.noticed, eviction.toleration);
    let mut all = vec![
        "Lost nodes fall silent at once. Nothing deletes their Node objects, and no autoscaler adds nodes or pods.".to_owned(),
        format!("Kubernetes has its default timers. It notices a loss after {noticed}; until then Services send requests to lost pods, too."),
        format!("Any lost node may be the last that is tainted in its zone. Its pods then stay as long as they tolerate, by default {toleration}."),
        format!("A new pod starts as fast as the median pod of its workload did; if none shows that, in {USUAL_START} after the delay of its probes."),
        "A workload or a Service needs one ready pod, and a disruption budget what it demands. Load, calls between workloads, quotas and CronJobs between their runs are not judged.".to_owned(),
    ];
    all.extend(
        is_managed
            .then(|| "The dump shows no control plane, so that survives every loss.".to_owned()),
    );
    all
}
