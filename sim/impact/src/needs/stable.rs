//! Stable workload names for baseline files: they stay the same when a pod, a node or a revision is replaced.

use super::groups::Groups;
use crate::model::{Model, ModelWorkload};
use quorate_kubernetes::OwnerKind;
use quorate_placement::label;
use std::collections::BTreeMap;

/// The length of the suffix that the API server appends to a `generateName`.
const SUFFIX_LEN: usize = 5;

/// The minimum number of digits of the timestamp in the name of a CronJob's Job.
const TIME_DIGITS: usize = 8;

/// Maps the title of each workload to the stable name that replaces it.
///
/// A baseline entry for one workload of a group applies to the whole group, because earlier releases evaluated each
/// workload alone. A group that the user declares inherits no entries.
pub(super) fn subjects(model: &Model<'_>, groups: &Groups) -> BTreeMap<String, String> {
    let all = model.workloads.iter().zip(&groups.of_workload);
    let all = all.filter_map(|(workload, group)| {
        let group = &groups.all[*group];
        let subject = match group.title() {
            title if title == workload.title => format!("{}*", stem(model, workload)?),
            title if group.declared.group.is_none() => title,
            _ => return None,
        };
        Some((workload.title.clone(), subject))
    });
    all.collect()
}

/// Returns the title without its changing suffix, if it has one.
fn stem<'w>(model: &Model<'_>, workload: &'w ModelWorkload<'_>) -> Option<&'w str> {
    let (title, pod) = (&workload.title, &model.pods[*workload.pods.first()?]);
    let template = &pod.object.spec.template;
    let is_bare = matches!(workload.kind, None | Some(OwnerKind::Node));
    let is_generated = match workload.object {
        Some(object) => object.has_generated_name,
        None => is_bare && pod.object.has_generated_name,
    };
    if is_generated && workload.name.name.len() > SUFFIX_LEN {
        return title.get(..title.len() - SUFFIX_LEN);
    }
    let unnumbered = title.trim_end_matches(|it: char| it.is_ascii_digit());
    let is_revision = match workload.kind {
        Some(OwnerKind::ReplicationController) => {
            template.labels.contains_key("deploymentconfig")
                || workload.object.is_some_and(|it| it.owner.is_some())
        }
        Some(OwnerKind::Job) => title.len() - unnumbered.len() >= TIME_DIGITS,
        _ => false,
    };
    let is_for_node = is_bare || template.node_selector.contains_key(label::HOSTNAME);
    let stem = if is_revision {
        Some(unnumbered)
    } else {
        title
            .strip_suffix(&model.nodes[pod.node].placement.name)
            .filter(|_| is_for_node)
    };
    stem.filter(|it| it.ends_with('-'))
}
