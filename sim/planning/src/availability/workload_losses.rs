//! Which losses leave a workload too few pods, as the failure table says.
//!
//! The formula of a workload counts places for pods. It does not know that pods of others may have
//! taken them, nor that no pod moves without a quorum of etcd. The failure table places every pod. A pod is in one
//! place at a time, so its worst case for each loss would count that pod many times.

use crate::design::Design;
use crate::failures::{FailureTable, WorkloadImpact};
use crate::reliability::FailureEventId;

/// For each workload, in the manifest's order: the domains whose loss alone leaves it fewer pods than
/// it needs. None: it never has enough.
#[must_use]
pub fn workload_losses(
    design: &Design,
    failures: &FailureTable,
) -> Vec<Option<Vec<FailureEventId>>> {
    let has_enough = |served: &WorkloadImpact| served.placed_typically >= served.needs;
    let whole = failures.whole.workloads.iter();
    let mut losses: Vec<_> = whole
        .map(|served| has_enough(served).then(Vec::new))
        .collect();
    for (at, domain) in design.domains.iter().enumerate() {
        let row = failures.row_of(domain).expect("every domain has a row");
        for (losses, served) in losses.iter_mut().zip(&row.impact.workloads) {
            if let Some(losses) = losses
                && !has_enough(served)
            {
                losses.push(FailureEventId(at));
            }
        }
    }
    losses
}
