//! The listeners of load balancers: their IDs in the traffic model, and the workload behind each.

use crate::ids::ListenerId;
use crate::kube::WorkloadId;

/// All listeners that were ever registered, named `load_balancer/listener`.
#[derive(Debug, Clone, Default)]
pub(super) struct Listeners {
    names: Vec<String>,
    workloads: Vec<Option<WorkloadId>>,
}

impl Listeners {
    /// Returns a listener's ID, and registers the listener if it is new.
    pub(super) fn register(&mut self, name: &str) -> ListenerId {
        self.find(name).unwrap_or_else(|| {
            self.names.push(name.to_owned());
            self.workloads.push(None);
            ListenerId::at(self.names.len() - 1)
        })
    }

    pub(super) fn find(&self, name: &str) -> Option<ListenerId> {
        let at = self.names.iter().position(|known| known == name)?;
        Some(ListenerId::at(at))
    }

    pub(super) fn name(&self, listener: ListenerId) -> &str {
        &self.names[usize::from(listener)]
    }

    pub(super) fn workload(&self, listener: ListenerId) -> Option<WorkloadId> {
        *self.workloads.get(usize::from(listener))?
    }

    pub(super) fn set_workload(&mut self, name: &str, workload: WorkloadId) {
        let listener = self.register(name);
        self.workloads[usize::from(listener)] = Some(workload);
    }
}
