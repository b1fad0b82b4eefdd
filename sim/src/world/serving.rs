//! Requests to pods that have a limit or need something: from the traffic model to the pods, and back.

use super::SimWorld;
use crate::kube::WorkloadId;
use crate::serving::{ServingNeed, ServingSettings};
use crate::traffic::RequestId;
use quorate_engine::manifest::{Workload, WorkloadNeed};
use quorate_engine::time::Span;

impl SimWorld {
    /// Sets how the pods of a workload answer, if they do not simply answer each request at once. All
    /// workloads are deployed.
    pub(super) fn set_serving(&mut self, id: WorkloadId, workload: &Workload) {
        let per_pod = workload
            .traffic
            .as_ref()
            .and_then(|traffic| traffic.per_pod);
        let is_database = self.databases.get(id).is_some();
        if per_pod.is_none() && workload.needs.is_empty() && !is_database {
            return;
        }
        let need = |need: WorkloadNeed<'_>| match need {
            WorkloadNeed::Api => Some(ServingNeed::Api),
            WorkloadNeed::Etcd => Some(ServingNeed::Etcd),
            WorkloadNeed::Workload(name) => {
                let id = self.kube.workload(name)?;
                Some(ServingNeed::Workload(id.0))
            }
        };
        let settings = ServingSettings {
            // Rates are in thousandths per second.
            turn: per_pod.map(|each| Span(1_000_000_000_000 / each.0.max(1))),
            needs: workload.needs().filter_map(need).collect(),
        };
        self.serving.set_workload(id.0, settings);
    }

    /// A request has reached a node that leads to the workload.
    pub(super) fn serve(
        &mut self,
        (request, connection): (RequestId, u64),
        endpoint: u16,
        workload: WorkloadId,
    ) {
        let number = u64::from(request.slot) << 32 | u64::from(request.generation);
        self.with_serving(|serving, env| {
            serving.serve(env, (number, connection), endpoint, workload.0)
        });
    }
}
