//! Faults of machines and of the processes on them.

use super::AppliedFault;
use crate::scenario::{Fault, FaultProcess, FaultVerb};
use crate::world::{SimWorld, shared};
use quorate_engine::random::SeededRng;

impl SimWorld {
    pub(super) fn begin_machine_fault(
        &mut self,
        fault: &Fault,
        rng: &mut SeededRng,
    ) -> Option<AppliedFault> {
        let target = fault.target.clone().unwrap_or_default();
        let machines = self.pick_machines(&target, None, rng);
        let mut applied = AppliedFault::default();
        let mut hit = Vec::new();
        for machine in machines {
            let struck = self.with_cloud(|cloud, env| match fault.verb {
                FaultVerb::NodeKill => cloud.kill(env, &machine),
                FaultVerb::NodeStop => cloud.stop(env, &machine),
                FaultVerb::NodePause => cloud.pause(env, &machine),
                FaultVerb::NodeReboot => cloud.reboot(env, &machine),
                _ => cloud.destroy(env, &machine),
            });
            if !struck {
                continue;
            }
            hit.push(shared::label(&machine));
            match fault.verb {
                FaultVerb::NodeKill | FaultVerb::NodeStop => applied.down.push(machine),
                FaultVerb::NodePause => applied.paused.push(machine),
                _ => {}
            }
        }
        let what = match fault.verb {
            FaultVerb::NodeKill => "power cut",
            FaultVerb::NodeStop => "stopped",
            FaultVerb::NodePause => "paused",
            FaultVerb::NodeReboot => "reboots",
            _ => "destroyed",
        };
        applied.label = format!("{}: {what}", hit.join(", "));
        (!hit.is_empty()).then_some(applied)
    }

    /// Lets machines ask for a reboot.
    pub(super) fn require_reboots(
        &mut self,
        fault: &Fault,
        rng: &mut SeededRng,
    ) -> Option<AppliedFault> {
        let target = fault.target.clone().unwrap_or_default();
        let machines = self.pick_machines(&target, None, rng);
        for machine in &machines {
            self.require_reboot(machine);
        }
        let labels: Vec<String> = machines.iter().map(shared::label).collect();
        (!machines.is_empty()).then(|| AppliedFault {
            label: format!("{}: a reboot is required", labels.join(", ")),
            ..AppliedFault::default()
        })
    }

    pub(super) fn begin_process_fault(
        &mut self,
        fault: &Fault,
        rng: &mut SeededRng,
    ) -> Option<AppliedFault> {
        let process = fault.process?;
        if process == FaultProcess::NameServer {
            return self.stop_name_servers(fault);
        }
        let kills = fault.verb == FaultVerb::ProcessKill;
        let target = fault.target.clone().unwrap_or_default();
        let mut applied = AppliedFault::default();
        let mut hit = Vec::new();
        for machine in self.pick_machines(&target, Some(process), rng) {
            let endpoint = self.shared.find(&machine).expect("who is picked exists");
            if kills && self.kill_process(endpoint, process) {
                hit.push(shared::label(&machine));
            } else if !kills && self.freeze(endpoint, process) {
                hit.push(shared::label(&machine));
                applied.frozen.push((endpoint, process));
            }
        }
        let what = if kills { "killed" } else { "stands still" };
        applied.label = format!("{}: {} {what}", hit.join(", "), process.name());
        (!hit.is_empty()).then_some(applied)
    }
}
