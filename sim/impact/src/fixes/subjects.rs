//! Selects the subjects (workloads, Services and budgets) that get a fix, and their order.

use crate::result::{Assessment, Hit, LossVerdict};
use std::cmp::Reverse;
use std::collections::BTreeSet;

/// Returns one outage for each subject that does not survive a required loss, largest blast radius first.
///
/// `includes_shared` appends the subjects that recover in time but certainly take others down, as cluster DNS does.
pub(super) fn hits_to_fix(assessment: &Assessment, includes_shared: bool) -> Vec<&Hit> {
    let (mut failing, mut shared) = (Vec::new(), Vec::new());
    for loss in assessment.losses.iter().filter(|it| it.required) {
        for hit in &loss.hits {
            let (hosts, dependents) = loss.taken_down_by(&hit.subject);
            let reach = (hosts.len(), dependents.map_or(0, |it| it.count));
            let is_shared = hosts.iter().any(|it| !it.is_inferred)
                || dependents.is_some_and(|it| !it.certain.is_empty());
            match hit.verdict {
                LossVerdict::DoesNotSurvive => failing.push((reach, hit)),
                LossVerdict::Survives if includes_shared && is_shared => shared.push((reach, hit)),
                _ => {}
            }
        }
    }
    failing.sort_by_key(|it| Reverse(it.0));
    shared.sort_by_key(|it| Reverse(it.0));
    let mut seen = BTreeSet::new();
    let all = failing.into_iter().chain(shared).map(|it| it.1);
    all.filter(|it| seen.insert(&it.subject)).collect()
}
