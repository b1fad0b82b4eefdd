//! Starts and ends faults, by routing each step to the model that it affects.

use crate::cloud::CloudFaultId;
use crate::fault::{Fault, FaultProcess, FaultVerb};
use crate::ids::EndpointId;
use crate::net::NetFaultId;
use crate::timeline::TimelineTrack;
use crate::world::SimWorld;
use crate::world::driver::Mistake;
use crate::world::faults::FaultStep;
use crate::world::name_servers::{DnsOutage, StoppedNameServers};
use crate::world::outages::OrchestratorLoss;
use crate::world::shared::machine_faults::MachineFault;
use quorate_model::domains::OutageArea;
use quorate_model::random::SeededRng;
use quorate_model::resource::ResourceId;

/// An active fault, with the changes to undo when it ends.
#[derive(Debug, Clone, Default)]
pub struct AppliedFault {
    cloud_faults: Vec<CloudFaultId>,
    net_faults: Vec<NetFaultId>,
    outage: Option<OutageArea>,
    powered_off: Vec<ResourceId>,
    paused: Vec<ResourceId>,
    dns_outages: Vec<DnsOutage>,
    frozen: Vec<(EndpointId, FaultProcess)>,
    paused_name_servers: Vec<StoppedNameServers>,
    machine_faults: Vec<(EndpointId, MachineFault)>,
    interruption: Option<usize>,
    mistake: Option<Mistake>,
    /// The fault's targets and effect, for the timeline.
    pub label: String,
}

/// A fault could not start, because nothing matches its target.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[error("nothing matches the target of {verb:?}")]
pub struct FaultError {
    /// The kind of fault.
    pub verb: FaultVerb,
}

impl SimWorld {
    /// Starts a fault.
    ///
    /// # Errors
    /// If nothing matches its target.
    pub fn start_fault(
        &mut self,
        fault: &Fault,
        rng: &mut SeededRng,
    ) -> Result<AppliedFault, FaultError> {
        let error = FaultError { verb: fault.verb };
        let mut plan = self.view().plan_fault(fault, rng).ok_or(error.clone())?;
        let mut applied = AppliedFault::default();
        let steps = plan.take_steps().into_iter();
        let had_effect: Vec<bool> = steps
            .map(|step| self.apply_step(step, &mut applied))
            .collect();
        applied.label = plan.label(&had_effect).ok_or(error)?;
        self.shared
            .note(TimelineTrack::Fault, applied.label.clone());
        if let Some(area) = &applied.outage {
            self.start_outage(area.clone());
        }
        self.with_traffic(|traffic, env| traffic.mark(env));
        self.paths_changed();
        self.deliver_outbox();
        Ok(applied)
    }

    /// Ends a fault.
    pub fn end_fault(&mut self, applied: AppliedFault) {
        if let Some(index) = applied.interruption {
            self.nodes.interruptions.end(index);
        }
        let needs_undo = !applied.cloud_faults.is_empty()
            || !applied.net_faults.is_empty()
            || !applied.powered_off.is_empty()
            || !applied.paused.is_empty()
            || !applied.dns_outages.is_empty()
            || !applied.frozen.is_empty()
            || !applied.paused_name_servers.is_empty()
            || applied.mistake.is_some()
            || !applied.machine_faults.is_empty();
        if !needs_undo {
            return;
        }
        self.shared
            .note(TimelineTrack::Fault, format!("ended: {}", applied.label));
        if let Some(mistake) = &applied.mistake {
            self.operate(|operator| operator.correct_mistake(mistake));
        }
        for id in applied.cloud_faults {
            self.with_cloud(|cloud, env| cloud.end_fault(env, id));
        }
        for id in applied.net_faults {
            self.net_faults.end(&mut self.shared, id);
        }
        if let Some(area) = &applied.outage {
            let is_back = self.outages.end(&self.manifest, area);
            self.observer().observe_etcd();
            if is_back {
                self.driver.on_location_up(&mut self.shared);
            }
        }
        for machine in applied.powered_off {
            self.with_cloud(|cloud, env| cloud.start(env, &machine));
        }
        for machine in applied.paused {
            self.with_cloud(|cloud, env| cloud.resume(env, &machine));
        }
        for (endpoint, process) in applied.frozen {
            self.thaw(endpoint, process);
        }
        for pause in applied.paused_name_servers {
            if self.name_servers.end_pause(pause) {
                self.update_name_servers(pause.provider);
            }
        }
        for (endpoint, fault) in applied.machine_faults {
            self.shared.clear_machine_fault(endpoint, fault);
            self.update_polling();
        }
        for outage in applied.dns_outages {
            self.name_servers.end_outage(outage);
            self.update_name_servers(outage.provider);
        }
        self.paths_changed();
        self.deliver_outbox();
    }

    /// Applies a step, and records what has to be undone. Returns false if the step has no effect.
    fn apply_step(&mut self, step: FaultStep, applied: &mut AppliedFault) -> bool {
        match step {
            FaultStep::Cloud(scope, fault) => {
                let id = self.with_cloud(|cloud, env| cloud.inject_fault(env, scope, fault));
                applied.cloud_faults.push(id);
            }
            FaultStep::Links(fault) => {
                let Some(id) = self.net_faults.start(&mut self.shared, *fault) else {
                    return false;
                };
                applied.net_faults.push(id);
            }
            FaultStep::CutOff(location, area) => {
                let id = self.net_faults.cut_off(&mut self.shared, location);
                applied.net_faults.push(id);
                applied.outage = Some(area);
            }
            FaultStep::Machine(FaultVerb::RebootRequired, machine) => self.require_reboot(&machine),
            FaultStep::Machine(verb, machine) => {
                return self.apply_machine_fault(verb, machine, applied);
            }
            FaultStep::KillProcess(endpoint, process) => {
                return self.kill_process(endpoint, process);
            }
            FaultStep::Freeze(endpoint, process) => {
                if !self.freeze(endpoint, process) {
                    return false;
                }
                applied.frozen.push((endpoint, process));
            }
            FaultStep::Persistent(endpoint, fault) => {
                self.shared.set_machine_fault(endpoint, fault);
                self.update_polling();
                applied.machine_faults.push((endpoint, fault));
            }
            FaultStep::KillPod(pod) => {
                self.with_kube(|kube, env| kube.kill_pod(env, pod));
            }
            FaultStep::Dns(outage) => {
                self.name_servers.start_outage(outage);
                self.update_name_servers(outage.provider);
                applied.dns_outages.push(outage);
            }
            FaultStep::StopNameServers(stop) => {
                self.name_servers.stop_servers(&mut self.shared, stop);
                self.update_name_servers(stop.provider);
                if !stop.killed {
                    applied.paused_name_servers.push(stop);
                }
            }
            FaultStep::Interrupt(interruption) => {
                applied.interruption = Some(self.nodes.interruptions.start(interruption))
            }
            FaultStep::CrashOrchestrator => self.crash_orchestrator(),
            FaultStep::Mistake(mistake) => {
                applied.mistake = Some(mistake.clone());
                return self.operate(|operator| operator.make_mistake(mistake));
            }
            FaultStep::Command(command) => {
                return self.operate(|operator| operator.request_command(command));
            }
        }
        true
    }

    fn apply_machine_fault(
        &mut self,
        verb: FaultVerb,
        machine: ResourceId,
        applied: &mut AppliedFault,
    ) -> bool {
        let is_applied = self.with_cloud(|cloud, env| match verb {
            FaultVerb::NodeKill => cloud.kill(env, &machine),
            FaultVerb::NodeStop => cloud.stop(env, &machine),
            FaultVerb::NodePause => cloud.pause(env, &machine),
            FaultVerb::NodeReboot => cloud.reboot(env, &machine),
            _ => cloud.destroy(env, &machine),
        });
        match verb {
            FaultVerb::NodeKill | FaultVerb::NodeStop if is_applied => {
                applied.powered_off.push(machine)
            }
            FaultVerb::NodePause if is_applied => applied.paused.push(machine),
            _ => {}
        }
        is_applied
    }

    fn start_outage(&mut self, area: OutageArea) {
        let loss = self.outages.start(&self.manifest, area);
        self.observer().observe_etcd();
        match loss {
            Some(OrchestratorLoss::Stops) => {
                self.driver.on_location_down(&mut self.shared);
                self.stop_orchestrator();
            }
            Some(OrchestratorLoss::HandsOver) => {
                let text = "quorate run is down, and another process takes over";
                self.shared.note(TimelineTrack::Engine, text);
                self.crash_orchestrator();
            }
            None => {}
        }
    }

    /// Turns polling of backend health checks on or off. It is needed while results can change without an event.
    fn update_polling(&mut self) {
        let polls = self.shared.can_health_checks_fluctuate();
        self.with_traffic(|traffic, env| traffic.set_polling(env, polls));
    }

    /// Marks a machine as requiring a reboot, as after a kernel update.
    ///
    /// # Panics
    /// If there is no such machine.
    pub fn require_reboot(&mut self, machine: &ResourceId) {
        let endpoint = self.shared.find(machine).expect("it exists");
        self.with_node(endpoint, |node, _| node.require_reboot());
    }
}
