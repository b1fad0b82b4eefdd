//! A workload is also down while a dependency that it calls for every response is down.

use super::SubjectFormula;
use crate::reliability::FailureFormula;
use quorate_manifest::manifest::{Workload, WorkloadNeed};

/// Adds each workload's dependencies to `own_formulas`, the formulas for when a workload has too few pods of its own.
pub(super) fn with_needs(
    workloads: &[Workload],
    own_formulas: &[SubjectFormula],
    no_quorum: Option<&FailureFormula>,
) -> Vec<SubjectFormula> {
    let down = |need: WorkloadNeed<'_>| match need {
        WorkloadNeed::Api | WorkloadNeed::Etcd => no_quorum.cloned(),
        WorkloadNeed::Workload(name) => {
            let called = own_formulas.iter().find(|subject| subject.name == name)?;
            Some(called.down.clone())
        }
    };
    let subjects = workloads
        .iter()
        .zip(own_formulas)
        .map(|(workload, subject)| {
            let mut subject = subject.clone();
            if !workload.needs.is_empty() {
                let needs = workload.all_needs(workloads).into_iter().filter_map(down);
                subject.down = FailureFormula::Any(needs.chain([subject.down]).collect());
            }
            subject
        });
    subjects.collect()
}
