//! The outages of workloads in a run, across its phases.

use super::evidence::RunEvidence;
use quorate_manifest::time::{Span, Time};
use quorate_world::obstacle::ObstacleKind;
use std::collections::BTreeMap;

/// An uninterrupted period in which a workload was down.
pub(super) struct WorkloadOutage<'a> {
    pub(super) workload: &'a str,
    from: Time,
    to: Time,
    /// Whether the workload recovered within the measured phases.
    pub(super) is_over: bool,
}

impl WorkloadOutage<'_> {
    pub(super) fn length(&self) -> Span {
        self.to.since(self.from)
    }
}

impl RunEvidence {
    /// The outages that started in `[from, to)`. An outage that continues in the next phase counts as one.
    pub(super) fn workload_outages(&self, from: Time, to: Time) -> Vec<WorkloadOutage<'_>> {
        let mut by_workload = BTreeMap::<&str, Vec<WorkloadOutage<'_>>>::new();
        for episode in self.obstacles_within(from, to) {
            if let ObstacleKind::Pods(workload) = &episode.obstacle.kind {
                let outages = by_workload.entry(workload).or_default();
                let earlier = outages.pop_if(|it| it.to == episode.from);
                outages.push(WorkloadOutage {
                    workload,
                    from: earlier.map_or(episode.from, |it| it.from),
                    to: episode.to,
                    is_over: episode.is_over,
                });
            }
        }
        by_workload.into_values().flatten().collect()
    }
}
