//! Converts a scenario's fault to an action on each machine, or to the reason why a drill cannot inject it. This module
//! performs no I/O. Targets and the sides of a partition follow the simulator's rules.

mod network;
mod processes;

use crate::action::{BlockedTraffic, DrillAction, HostProcess, MachineNetwork};
use crate::targets::{DrillMachine, DrillTargets};
use quorate_manifest::time::Span;
use quorate_model::random::SeededRng;
use quorate_model::resource::ResourceId;
use quorate_world::fault::{Fault, FaultTarget, FaultVerb};

/// Blocks, delays and pauses expire by themselves this long after they should have been undone.
const EXPIRY_MARGIN: Span = Span::from_secs(30);

/// Why a drill cannot inject a fault.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum PlanError {
    /// No machine matches the fault's target.
    #[error("no machine matches its target now")]
    NoTarget,
    /// The location of an outage has no machines.
    #[error("the cluster has no machines there")]
    EmptyLocation,
    /// The fault targets a workload.
    #[error("only a simulation can target a workload: use `quorate chaos`")]
    TargetsWorkload,
    /// The fault cannot be injected on real machines.
    #[error("this fault can only be simulated: use `quorate chaos`")]
    OnlySimulated,
    /// The fault affects a provider's API.
    #[error("it affects only an orchestrator, and a drill runs none; `quorate chaos` injects it")]
    ApiFault,
    /// The outage affects only a provider's API.
    #[error("an outage of its API affects only an orchestrator, and a drill runs none")]
    ApiOutage,
    /// The fault affects the orchestrator.
    #[error("a drill runs no orchestrator")]
    NoOrchestrator,
    /// The fault destroys a machine.
    #[error("it cannot be undone")]
    Irreversible,
    /// A drill cannot cut the power of the machine with this label.
    #[error("{0} is not a libvirt machine on this host, so a drill cannot power it off")]
    NoPowerCut(String),
    /// The machine with this label cannot be paused from this host.
    #[error("{0} is not a libvirt machine on this host, so a drill cannot pause it")]
    NoPause(String),
    /// The machine with this label has no address.
    #[error("the address of {0} is not known")]
    NoAddress(String),
    /// No name server process was specified.
    #[error("this fault needs the process ID of a name server: pass `--dns-pid PID`")]
    NoNameServer,
    /// The fault kills a name server.
    #[error("a drill does not kill a name server on this host, because it cannot restart it")]
    KillsNameServer,
}

/// The information that is available when a fault is due.
pub struct FaultContext<'a> {
    /// The machines of the cluster.
    pub targets: &'a DrillTargets,
    /// The leader of etcd, if there is one.
    pub leader: Option<&'a ResourceId>,
    /// Quorate's name server processes on this host.
    pub name_servers: &'a [HostProcess],
    /// How long the fault lasts.
    pub duration: Span,
    /// Identifies the fault on all machines. Consists of letters, digits and `_`.
    pub key: String,
}

/// A fault that can be injected.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct PlannedFault {
    /// The description for the timeline, in the simulator's wording.
    pub label: String,
    /// One action for each machine or process.
    pub actions: Vec<DrillAction>,
    /// The machines that cannot lead etcd during the fault, because they are off, paused or isolated.
    pub unreachable: Vec<ResourceId>,
}

/// Returns the name that a fault has in scenarios.
#[must_use]
pub fn fault_name(verb: FaultVerb) -> String {
    let text = serde_json::to_string(&verb).expect("a verb is plain data");
    text.trim_matches('"').to_owned()
}

/// Plans a fault.
///
/// # Errors
/// A drill cannot inject the fault. The reason goes into the report.
pub fn plan(
    fault: &Fault,
    context: &FaultContext<'_>,
    rng: &mut SeededRng,
) -> Result<PlannedFault, PlanError> {
    let mut targets = fault.between.iter().chain(&fault.target);
    if targets.any(|target| target.workload.is_some()) {
        return Err(PlanError::TargetsWorkload);
    }
    match fault.verb {
        FaultVerb::ProviderOutage => plan_outage(fault, context),
        FaultVerb::ApiThrottle
        | FaultVerb::ApiError
        | FaultVerb::LostReply
        | FaultVerb::ApiSlow
        | FaultVerb::Quota
        | FaultVerb::ApiLoginRefused
        | FaultVerb::StockOut => Err(PlanError::ApiFault),
        FaultVerb::NodeKill | FaultVerb::NodePause | FaultVerb::NodeReboot => {
            plan_machines(fault, context, rng)
        }
        FaultVerb::NodeDestroy => Err(PlanError::Irreversible),
        FaultVerb::ProcessKill | FaultVerb::ProcessPause => {
            processes::plan_process(fault, context, rng)
        }
        FaultVerb::Loss if fault.larger_than.is_some() => Err(PlanError::OnlySimulated),
        FaultVerb::Partition | FaultVerb::Delay | FaultVerb::Loss => {
            network::plan_network(fault, context, rng)
        }
        FaultVerb::DiskSlow
        | FaultVerb::CpuSlow
        | FaultVerb::CertificateExpire
        | FaultVerb::NoForwarding
        | FaultVerb::PodsPartition
        | FaultVerb::PodKill
        | FaultVerb::NodeStop
        | FaultVerb::LoginRefused
        | FaultVerb::SshDown
        | FaultVerb::RebootRequired => Err(PlanError::OnlySimulated),
        FaultVerb::DnsOutage => plan_dns(fault, context),
        FaultVerb::OrchestratorCrash
        | FaultVerb::ProcedureCrash
        | FaultVerb::ProcedureReboot
        | FaultVerb::DropPool
        | FaultVerb::WrongAccount
        | FaultVerb::Interrupt
        | FaultVerb::Apply
        | FaultVerb::OldState => Err(PlanError::NoOrchestrator),
    }
}

fn plan_machines(
    fault: &Fault,
    context: &FaultContext<'_>,
    rng: &mut SeededRng,
) -> Result<PlannedFault, PlanError> {
    let target = fault.target.clone().unwrap_or_default();
    let machines = context.targets.pick(&target, context.leader, rng);
    if machines.is_empty() {
        return Err(PlanError::NoTarget);
    }
    let action = |machine: &&DrillMachine| match (&machine.domain, fault.verb) {
        (Some(domain), FaultVerb::NodeKill) => Ok(DrillAction::PowerCut(domain.clone())),
        (Some(domain), FaultVerb::NodePause) => Ok(DrillAction::Pause(domain.clone())),
        (Some(domain), _) => Ok(DrillAction::Reset(domain.clone())),
        (None, FaultVerb::NodeReboot) => Ok(DrillAction::Reboot(machine.id.clone())),
        (None, FaultVerb::NodeKill) => Err(PlanError::NoPowerCut(machine.label.clone())),
        (None, _) => Err(PlanError::NoPause(machine.label.clone())),
    };
    let actions = machines.iter().map(action).collect::<Result<_, _>>()?;
    let description = match fault.verb {
        FaultVerb::NodeKill => "power cut",
        FaultVerb::NodePause => "paused",
        _ => "reboots",
    };
    Ok(PlannedFault {
        label: format!("{}: {description}", labels(&machines)),
        actions,
        unreachable: ids(&machines),
    })
}

fn plan_outage(fault: &Fault, context: &FaultContext<'_>) -> Result<PlannedFault, PlanError> {
    let target = fault.target.clone().unwrap_or_default();
    require_data_plane(fault)?;
    let location = FaultTarget {
        provider: target.provider.clone(),
        region: target.region.clone(),
        zone: target.zone.clone(),
        ..Default::default()
    };
    let machines = context.targets.matching(&location);
    if machines.is_empty() {
        return Err(PlanError::EmptyLocation);
    }
    let mut scope = target.provider.unwrap_or_default();
    for part in [target.region, target.zone].into_iter().flatten() {
        scope = format!("{scope}/{part}");
    }
    Ok(PlannedFault {
        label: format!("{scope} machines are unreachable"),
        actions: machines
            .iter()
            .map(|machine| network::block(machine, BlockedTraffic::Everything, context))
            .collect(),
        unreachable: ids(&machines),
    })
}

/// Fails unless an outage takes down more than the provider's API.
fn require_data_plane(fault: &Fault) -> Result<(), PlanError> {
    let (_, data_plane_down) = fault.planes_down();
    data_plane_down.then_some(()).ok_or(PlanError::ApiOutage)
}

fn plan_dns(fault: &Fault, context: &FaultContext<'_>) -> Result<PlannedFault, PlanError> {
    require_data_plane(fault)?;
    if context.name_servers.is_empty() {
        return Err(PlanError::NoNameServer);
    }
    let provider = fault.target.as_ref().and_then(|t| t.provider.clone());
    Ok(PlannedFault {
        label: format!(
            "{} does not respond to queries",
            provider.unwrap_or_default()
        ),
        actions: context
            .name_servers
            .iter()
            .cloned()
            .map(DrillAction::PauseHostProcess)
            .collect(),
        unreachable: Vec::new(),
    })
}

fn network_of(machine: &DrillMachine) -> MachineNetwork {
    let container = machine.domain.clone().filter(|domain| domain.container);
    MachineNetwork {
        machine: machine.id.clone(),
        container,
    }
}

fn labels(machines: &[&DrillMachine]) -> String {
    let labels: Vec<&str> = machines
        .iter()
        .map(|machine| machine.label.as_str())
        .collect();
    labels.join(", ")
}

fn ids(machines: &[&DrillMachine]) -> Vec<ResourceId> {
    machines.iter().map(|machine| machine.id.clone()).collect()
}

#[cfg(test)]
mod tests;
