//! Machines that ask for a reboot, and the manifest's maintenance window. Simulated weeks begin with a Thursday, as
//! Unix time.

use super::SharedState;
use crate::ids::EndpointId;
use quorate_manifest::time::Time;
use quorate_model::call::MaintenanceReport;
use quorate_node_model::SimNode;

/// What the operating system of a machine waits for.
#[derive(Debug, Clone, Copy, Default)]
pub(crate) struct SimMaintenance {
    /// It asks for a reboot.
    pub(crate) is_due: bool,
    /// Its maintenance has begun, and not ended.
    has_begun: bool,
}

impl SimMaintenance {
    pub(crate) fn of(node: &SimNode) -> Self {
        Self {
            is_due: node.asks_for_reboot(),
            has_begun: node.is_in_maintenance(),
        }
    }
}

impl SharedState {
    /// When the maintenance window opens; none without a window, or while it is open.
    pub(crate) fn maintenance_opens(&self) -> Option<u64> {
        let window = &self.maintenance.as_ref()?.window;
        window.opens_s(self.date().since(Time::ZERO).as_secs())
    }

    /// Whether the maintenance of a machine is under way, or could begin now.
    pub(crate) fn maintains(&self) -> bool {
        let is_open = self.maintenance.is_some() && self.maintenance_opens().is_none();
        let machines = self.by_machine.values();
        let mut machines = machines.filter_map(|endpoint| self.powered_machine(*endpoint));
        machines.any(|machine| {
            let SimMaintenance { is_due, has_begun } = machine.maintenance;
            has_begun || (is_due && is_open)
        })
    }

    /// What a machine reports about its maintenance.
    pub(crate) fn maintenance_report(&self, endpoint: EndpointId) -> Option<MaintenanceReport> {
        let SimMaintenance { is_due, has_begun } = self.machine(endpoint)?.maintenance;
        ((is_due || has_begun) && self.maintenance.is_some()).then(|| MaintenanceReport {
            reboot: is_due,
            updates: 0,
            begun: has_begun,
            opens_s: self.maintenance_opens(),
        })
    }
}
