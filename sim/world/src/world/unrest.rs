//! Decides whether the world is idle, so that time can be skipped.

use super::monitor::WorldMonitor;
use super::view::WorldView;

impl WorldView<'_> {
    /// Why the world is not idle: something is broken or in progress. `None` if all activity is periodic, apart from
    /// the orchestrator's work and the clients' requests.
    pub(super) fn why_not_idle(&self, monitor: &WorldMonitor) -> Option<&'static str> {
        let members = monitor.quorum().last();
        let leader = monitor.leader().last();
        let mut workloads = self.manifest.spec.workloads.iter();
        let lacks_pods = |name: &str| {
            let counts = self.kube.workload(name).map(|id| self.kube.counts(id));
            counts.is_some_and(|counts| counts.ready < counts.desired)
        };
        if members.is_some_and(|(_, voters, healthy)| healthy < voters) {
            Some("an etcd member is not healthy")
        } else if leader.is_some_and(|(_, leader)| leader.is_none()) {
            Some("etcd has no leader")
        } else if !self.kube.all_ready() {
            Some("a node is not ready")
        } else if workloads.any(|workload| lacks_pods(&workload.name)) {
            Some("a workload lacks pods")
        } else if !self.databases.are_all_in_sync() {
            Some("a database is repairing its replicas")
        } else if self.storage.bytes_to_copy() > 0 {
            Some("the storage is copying data")
        } else if self.shared.is_maintaining() {
            Some("a machine is waiting for its reboot, and the maintenance window is open")
        } else {
            None
        }
    }
}
