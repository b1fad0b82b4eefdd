//! The listener and the workload that each population (a group of clients) uses.

use crate::ids::ListenerId;
use crate::kube::WorkloadId;

/// The listener and the workload of each population, by population number.
#[derive(Debug, Clone, Default)]
pub(super) struct Populations(Vec<(ListenerId, Option<WorkloadId>)>);

impl Populations {
    pub(super) fn add(&mut self, listener: ListenerId, workload: Option<WorkloadId>) {
        self.0.push((listener, workload));
    }

    pub(super) fn count(&self) -> u16 {
        self.0.len() as u16
    }

    pub(super) fn listener(&self, population: u16) -> ListenerId {
        self.0[usize::from(population)].0
    }

    pub(super) fn workload(&self, population: u16) -> Option<WorkloadId> {
        self.0.get(usize::from(population))?.1
    }
}
