//! The listeners of load balancers: their numbers in the traffic model, and the workload behind each.

use crate::ids::ListenerId;
use crate::kube::WorkloadId;

/// All listeners that were ever named, as `load_balancer/role`.
#[derive(Debug, Clone, Default)]
pub(super) struct Listeners {
    names: Vec<String>,
    workloads: Vec<Option<WorkloadId>>,
}

impl Listeners {
    /// The number of a role; a new role gets the next one.
    pub(super) fn number(&mut self, name: &str) -> ListenerId {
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

    pub(super) fn name(&self, role: ListenerId) -> &str {
        &self.names[usize::from(role)]
    }

    pub(super) fn workload(&self, role: ListenerId) -> Option<WorkloadId> {
        *self.workloads.get(usize::from(role))?
    }

    pub(super) fn set_workload(&mut self, name: &str, workload: WorkloadId) {
        let role = self.number(name);
        self.workloads[usize::from(role)] = Some(workload);
    }
}
