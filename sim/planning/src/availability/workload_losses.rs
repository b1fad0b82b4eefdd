//! The losses that leave a workload with too few pods, according to the failure table (one row per lost domain).
//!
//! A workload's failure formula counts slots for pods. It does not know that other pods may have taken these slots, or
//! that no pod moves without an etcd quorum. The failure table places every pod. A pod is on only one node at a time,
//! so using the table's worst case for each loss would count that pod many times.

use crate::design::Design;
use crate::failures::{FailureTable, WorkloadImpact};
use crate::reliability::FailureEventId;

/// For each workload, in manifest order, returns the domains whose loss alone leaves it with fewer pods than it needs.
/// `None` means that the workload never has enough.
#[must_use]
pub fn workload_losses(
    design: &Design,
    failures: &FailureTable,
) -> Vec<Option<Vec<FailureEventId>>> {
    let has_enough = |impact: &WorkloadImpact| impact.placed_typically >= impact.needs;
    let intact = failures.intact.workloads.iter();
    let mut losses: Vec<_> = intact
        .map(|impact| has_enough(impact).then(Vec::new))
        .collect();
    for (at, domain) in design.domains.iter().enumerate() {
        let row = failures.row_of(domain).expect("every domain has a row");
        for (losses, impact) in losses.iter_mut().zip(&row.impact.workloads) {
            if let Some(losses) = losses
                && !has_enough(impact)
            {
                losses.push(FailureEventId(at));
            }
        }
    }
    losses
}
