//! Plans faults: selects their targets, and makes a step for each. This module does not depend on when a scenario
//! injects a fault.

mod clients;
mod machines;
mod name_servers;
mod network;
mod operator;
mod persistent;
mod pods;
mod provider;
mod sides;
mod targets;

pub(super) use sides::NetFaults;

use super::driver::{Mistake, OperatorCommand};
use super::interruptions::Interruption;
use super::name_servers::{DnsOutage, StoppedNameServers};
use super::shared::label;
use super::shared::machine_faults::MachineFault;
use super::view::WorldView;
use crate::cloud::{CloudFault, FaultScope};
use crate::fault::{Fault, FaultProcess, FaultTarget, FaultVerb};
use crate::ids::EndpointId;
use crate::kube::PodId;
use quorate_model::domains::OutageArea;
use quorate_model::random::SeededRng;
use quorate_model::resource::ResourceId;
use sides::LinkFault;

/// One action of a fault on one model.
pub(super) enum FaultStep {
    Cloud(FaultScope, CloudFault),
    Links(Box<LinkFault>),
    /// Isolates the machines at a location from all endpoints.
    CutOff(FaultTarget, OutageArea),
    /// A fault of a whole machine.
    Machine(FaultVerb, ResourceId),
    KillProcess(EndpointId, FaultProcess),
    Freeze(EndpointId, FaultProcess),
    /// A fault of a machine that keeps running, such as a slow disk.
    Persistent(EndpointId, MachineFault),
    KillPod(PodId),
    Dns(DnsOutage),
    StopNameServers(StoppedNameServers),
    CrashOrchestrator,
    Interrupt(Interruption),
    Mistake(Mistake),
    Command(OperatorCommand),
}

/// The steps of a fault, and its text for the timeline.
pub(super) struct FaultPlan {
    steps: Vec<FaultStep>,
    /// The machine of each step, if the timeline names the affected machines.
    machines: Vec<String>,
    text: String,
}

impl FaultPlan {
    fn new(steps: Vec<FaultStep>, text: String) -> Self {
        Self {
            steps,
            machines: Vec::new(),
            text,
        }
    }

    /// One step for each machine.
    fn on_each(
        machines: &[ResourceId],
        step: impl Fn(&ResourceId) -> FaultStep,
        text: String,
    ) -> Self {
        Self {
            steps: machines.iter().map(step).collect(),
            machines: machines.iter().map(label).collect(),
            text,
        }
    }

    pub(super) fn take_steps(&mut self) -> Vec<FaultStep> {
        std::mem::take(&mut self.steps)
    }

    /// The timeline entry, or `None` if no step had an effect. `had_effect` has one flag for each step.
    pub(super) fn label(self, had_effect: &[bool]) -> Option<String> {
        let machines = self.machines.into_iter().zip(had_effect);
        let affected: Vec<String> = machines.filter(|it| *it.1).map(|it| it.0).collect();
        had_effect.contains(&true).then(|| {
            if affected.is_empty() {
                self.text
            } else {
                format!("{}: {}", affected.join(", "), self.text)
            }
        })
    }
}

impl WorldView<'_> {
    /// Plans a fault for the current state. Returns `None`, or a plan without steps, if nothing matches the target.
    pub(super) fn plan_fault(&self, fault: &Fault, rng: &mut SeededRng) -> Option<FaultPlan> {
        match fault.verb {
            FaultVerb::ProviderOutage => self.plan_provider_outage(fault),
            FaultVerb::ApiThrottle
            | FaultVerb::ApiError
            | FaultVerb::LostReply
            | FaultVerb::ApiSlow
            | FaultVerb::ApiLoginRefused
            | FaultVerb::Quota
            | FaultVerb::StockOut => self.plan_api_fault(fault),
            FaultVerb::NodeKill
            | FaultVerb::NodeStop
            | FaultVerb::NodePause
            | FaultVerb::NodeReboot
            | FaultVerb::RebootRequired
            | FaultVerb::NodeDestroy => Some(self.plan_machine_fault(fault, rng)),
            FaultVerb::PodKill => self.plan_pod_kill(fault, rng),
            FaultVerb::ProcessKill | FaultVerb::ProcessPause => self.plan_process_fault(fault, rng),
            FaultVerb::DiskSlow
            | FaultVerb::CpuSlow
            | FaultVerb::CertificateExpire
            | FaultVerb::LoginRefused
            | FaultVerb::SshDown
            | FaultVerb::NoForwarding
            | FaultVerb::PodsPartition => self.plan_persistent_fault(fault, rng),
            FaultVerb::Partition | FaultVerb::Delay | FaultVerb::Loss => {
                self.plan_network_fault(fault, rng)
            }
            FaultVerb::DnsOutage => self.plan_dns_outage(fault),
            FaultVerb::ProcedureCrash | FaultVerb::ProcedureReboot => {
                let interruption = Interruption::new(fault, self.shared.seed.0);
                Some(FaultPlan::new(
                    vec![FaultStep::Interrupt(interruption)],
                    interruption.text(),
                ))
            }
            FaultVerb::DropPool
            | FaultVerb::WrongAccount
            | FaultVerb::Interrupt
            | FaultVerb::Apply
            | FaultVerb::OldState => self.plan_mistake(fault, rng),
            FaultVerb::OrchestratorCrash => {
                let steps = vec![FaultStep::CrashOrchestrator];
                Some(FaultPlan::new(steps, "orchestrator crashes".to_owned()))
            }
        }
    }
}
