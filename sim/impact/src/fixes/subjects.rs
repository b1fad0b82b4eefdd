//! Selects the subjects (workloads, Services and budgets) that get a fix, and their order.

use crate::result::{Assessment, Hit, LossVerdict};
use std::cmp::Reverse;
use std::collections::BTreeSet;

/// Returns one outage for each subject that does not survive a required loss, largest blast radius first.
///
/// `includes_dependencies` appends the subjects that recover in time but certainly take others down, as cluster DNS
/// does.
pub(super) fn hits_to_fix(assessment: &Assessment, includes_dependencies: bool) -> Vec<&Hit> {
    let (mut failing, mut dependencies) = (Vec::new(), Vec::new());
    for loss in assessment.losses.iter().filter(|it| it.required) {
        for hit in &loss.hits {
            let (hosts, dependents) = loss.taken_down_by(&hit.subject);
            let blast_radius = (hosts.len(), dependents.map_or(0, |it| it.count));
            let has_dependents = hosts.iter().any(|it| !it.is_inferred)
                || dependents.is_some_and(|it| !it.certain.is_empty());
            match hit.verdict {
                LossVerdict::DoesNotSurvive => failing.push((blast_radius, hit)),
                LossVerdict::Survives if includes_dependencies && has_dependents => {
                    dependencies.push((blast_radius, hit))
                }
                _ => {}
            }
        }
    }
    failing.sort_by_key(|it| Reverse(it.0));
    dependencies.sort_by_key(|it| Reverse(it.0));
    let mut seen = BTreeSet::new();
    let all = failing.into_iter().chain(dependencies).map(|it| it.1);
    all.filter(|it| seen.insert(&it.subject)).collect()
}
