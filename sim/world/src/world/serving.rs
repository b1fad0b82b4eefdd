//! Serving settings for workloads whose pods have a throughput limit or dependencies.

use super::view::WorldView;
use crate::kube::WorkloadId;
use crate::serving::{ServingNeed, ServingSettings};
use quorate_manifest::manifest::{Workload, WorkloadNeed};
use quorate_manifest::time::Span;

impl WorldView<'_> {
    /// The serving settings of a workload, or `None` if its pods respond to each request immediately. All workloads
    /// must already be deployed.
    pub(super) fn serving_settings(
        &self,
        id: WorkloadId,
        workload: &Workload,
    ) -> Option<ServingSettings> {
        let per_pod = workload
            .traffic
            .as_ref()
            .and_then(|traffic| traffic.per_pod);
        let is_replicated = self.databases.get(id).is_some() || workload.quorum().is_some();
        if per_pod.is_none() && workload.needs.is_empty() && !is_replicated {
            return None;
        }
        let need = |need: WorkloadNeed<'_>| match need {
            WorkloadNeed::Api => Some(ServingNeed::Api),
            WorkloadNeed::Etcd => Some(ServingNeed::Etcd),
            WorkloadNeed::Workload(name) => {
                let id = self.kube.workload(name)?;
                Some(ServingNeed::Workload(id.0))
            }
        };
        Some(ServingSettings {
            // Rates are in thousandths per second.
            slot_time: per_pod.map(|rate| Span(1_000_000_000_000 / rate.0.max(1))),
            needs: workload.needs().filter_map(need).collect(),
        })
    }
}
