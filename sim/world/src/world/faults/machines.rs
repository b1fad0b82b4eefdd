//! Faults of machines and of the processes on them.

use super::{FaultPlan, FaultStep};
use crate::fault::{Fault, FaultProcess, FaultVerb};
use crate::world::view::WorldView;
use quorate_model::random::SeededRng;
use quorate_model::resource::ResourceId;

impl WorldView<'_> {
    pub(super) fn plan_machine_fault(&self, fault: &Fault, rng: &mut SeededRng) -> FaultPlan {
        let target = fault.target.clone().unwrap_or_default();
        let machines = self.pick_machines(&target, None, rng);
        let what = match fault.verb {
            FaultVerb::NodeKill => "power cut",
            FaultVerb::NodeStop => "stopped",
            FaultVerb::NodePause => "paused",
            FaultVerb::NodeReboot => "reboots",
            FaultVerb::RebootRequired => "a reboot is required",
            _ => "destroyed",
        };
        let step = |machine: &ResourceId| FaultStep::Machine(fault.verb, machine.clone());
        FaultPlan::on_each(&machines, step, what.to_owned())
    }

    pub(super) fn plan_process_fault(
        &self,
        fault: &Fault,
        rng: &mut SeededRng,
    ) -> Option<FaultPlan> {
        let process = fault.process?;
        if process == FaultProcess::NameServer {
            return self.plan_name_server_stop(fault);
        }
        let kills = fault.verb == FaultVerb::ProcessKill;
        let target = fault.target.clone().unwrap_or_default();
        let machines = self.pick_machines(&target, Some(process), rng);
        let step = |machine: &ResourceId| {
            if kills {
                FaultStep::KillProcess(self.endpoint_of(machine), process)
            } else {
                FaultStep::Freeze(self.endpoint_of(machine), process)
            }
        };
        let what = if kills { "killed" } else { "paused" };
        Some(FaultPlan::on_each(
            &machines,
            step,
            format!("{} {what}", process.name()),
        ))
    }
}
