//! Machines that require a reboot, and the manifest's maintenance window. The simulated calendar starts on a Thursday,
//! as Unix time does.

use super::SharedState;
use crate::ids::EndpointId;
use quorate_manifest::time::Time;
use quorate_model::call::MaintenanceReport;
use quorate_node_model::SimNode;

/// The maintenance state of a machine's operating system.
#[derive(Debug, Clone, Copy, Default)]
pub(crate) struct SimMaintenance {
    /// Whether the machine requires a reboot.
    pub(crate) is_due: bool,
    /// Whether the machine's maintenance has started, and has not finished.
    is_in_progress: bool,
}

impl SimMaintenance {
    pub(crate) fn of(node: &SimNode) -> Self {
        Self {
            is_due: node.requires_reboot(),
            is_in_progress: node.is_in_maintenance(),
        }
    }
}

impl SharedState {
    /// When the maintenance window opens, in calendar seconds. `None` if there is no window, or while it is open.
    pub(crate) fn maintenance_opens(&self) -> Option<u64> {
        let window = &self.maintenance.as_ref()?.window;
        window.next_opening_s(self.date().since(Time::ZERO).as_secs())
    }

    /// Whether the maintenance of any machine is in progress, or could start now.
    pub(crate) fn is_maintaining(&self) -> bool {
        let is_open = self.maintenance.is_some() && self.maintenance_opens().is_none();
        let machines = self.by_machine.values();
        let mut machines = machines.filter_map(|endpoint| self.powered_machine(*endpoint));
        machines.any(|machine| {
            let SimMaintenance {
                is_due,
                is_in_progress,
            } = machine.maintenance;
            is_in_progress || (is_due && is_open)
        })
    }

    pub(crate) fn maintenance_report(&self, endpoint: EndpointId) -> Option<MaintenanceReport> {
        let SimMaintenance {
            is_due,
            is_in_progress,
        } = self.machine(endpoint)?.maintenance;
        ((is_due || is_in_progress) && self.maintenance.is_some()).then(|| MaintenanceReport {
            reboot: is_due,
            updates: 0,
            reboot_started: is_in_progress,
            opens_s: self.maintenance_opens(),
        })
    }
}
