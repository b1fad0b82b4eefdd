//! From a fault of a scenario to an action on each machine, or to the reason why a drill cannot inject
//! it. Pure; targets and sides of a partition follow the rules of the simulator.

mod network;
mod processes;

use crate::action::{BlockedTraffic, DrillAction, HostProcess, MachineNetwork};
use crate::targets::{DrillMachine, DrillTargets};
use quorate_engine::random::SeededRng;
use quorate_engine::resource::ResourceId;
use quorate_engine::time::Span;
use quorate_sim::scenario::{Fault, FaultTarget, FaultVerb};

/// Blocks, delays and pauses end by themselves this long after they should have been undone.
const EXPIRY_MARGIN: Span = Span::from_secs(30);

const NO_TARGET: &str = "no machine matches its target now";

/// What is known when a fault is due.
pub struct FaultContext<'a> {
    /// The machines of the cluster.
    pub targets: &'a DrillTargets,
    /// The leader of etcd, if there is one.
    pub leader: Option<&'a ResourceId>,
    /// Name servers of ours on this host.
    pub name_servers: &'a [HostProcess],
    /// How long the fault lasts.
    pub duration: Span,
    /// Names this fault on all machines: letters, digits and `_`.
    pub key: String,
}

/// A fault that can be injected.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct PlannedFault {
    /// For the timeline, with the words of the simulator.
    pub label: String,
    /// One for each machine or process.
    pub actions: Vec<DrillAction>,
    /// Machines that cannot lead etcd while it lasts: they are off, paused or cut off.
    pub silenced: Vec<ResourceId>,
}

/// The name of a fault in scenarios.
#[must_use]
pub fn fault_name(verb: FaultVerb) -> String {
    let text = serde_json::to_string(&verb).expect("a verb is plain data");
    text.trim_matches('"').to_owned()
}

/// Plans a fault.
///
/// # Errors
/// Why a drill cannot inject it, for the report.
pub fn plan(
    fault: &Fault,
    context: &FaultContext<'_>,
    rng: &mut SeededRng,
) -> Result<PlannedFault, String> {
    let mut targets = fault.between.iter().chain(&fault.target);
    if targets.any(|target| target.workload.is_some()) {
        return Err("only the simulated world aims at a workload: `quorate chaos`".to_owned());
    }
    match fault.verb {
        FaultVerb::ProviderOutage => plan_outage(fault, context),
        FaultVerb::ApiThrottle
        | FaultVerb::ApiError
        | FaultVerb::LostReply
        | FaultVerb::ApiSlow
        | FaultVerb::Quota
        | FaultVerb::StockOut => Err(
            "it affects only an orchestrator, and a drill runs none; `quorate sim serve` \
             injects it"
                .to_owned(),
        ),
        FaultVerb::NodeKill | FaultVerb::NodePause | FaultVerb::NodeReboot => {
            plan_machines(fault, context, rng)
        }
        FaultVerb::NodeDestroy => Err("it cannot be undone".to_owned()),
        FaultVerb::ProcessKill | FaultVerb::ProcessPause => {
            processes::plan_process(fault, context, rng)
        }
        FaultVerb::Partition | FaultVerb::Delay | FaultVerb::Loss => {
            network::plan_network(fault, context, rng)
        }
        FaultVerb::DiskSlow
        | FaultVerb::CpuSlow
        | FaultVerb::CertificateExpire
        | FaultVerb::PodsPartition
        | FaultVerb::PodKill
        | FaultVerb::NodeStop
        | FaultVerb::RebootRequired => {
            Err("only the simulated world has it: `quorate chaos`".to_owned())
        }
        FaultVerb::DnsOutage => plan_dns(fault, context),
        FaultVerb::OrchestratorCrash => Err("a drill runs no orchestrator".to_owned()),
    }
}

fn plan_machines(
    fault: &Fault,
    context: &FaultContext<'_>,
    rng: &mut SeededRng,
) -> Result<PlannedFault, String> {
    let target = fault.target.clone().unwrap_or_default();
    let machines = context.targets.pick(&target, context.leader, rng);
    if machines.is_empty() {
        return Err(NO_TARGET.to_owned());
    }
    let action = |machine: &&DrillMachine| match (&machine.domain, fault.verb) {
        (Some(domain), FaultVerb::NodeKill) => Ok(DrillAction::PowerCut(domain.clone())),
        (Some(domain), FaultVerb::NodePause) => Ok(DrillAction::Pause(domain.clone())),
        (Some(domain), _) => Ok(DrillAction::Reset(domain.clone())),
        (None, FaultVerb::NodeReboot) => Ok(DrillAction::Reboot(machine.id.clone())),
        (None, _) => Err(format!(
            "{} is no machine of libvirt on this host, so a drill cannot {} it",
            machine.label,
            match fault.verb {
                FaultVerb::NodeKill => "cut the power of",
                _ => "pause",
            }
        )),
    };
    let actions = machines.iter().map(action).collect::<Result<_, _>>()?;
    let what = match fault.verb {
        FaultVerb::NodeKill => "power cut",
        FaultVerb::NodePause => "paused",
        _ => "reboots",
    };
    Ok(PlannedFault {
        label: format!("{}: {what}", labels(&machines)),
        actions,
        silenced: ids(&machines),
    })
}

fn plan_outage(fault: &Fault, context: &FaultContext<'_>) -> Result<PlannedFault, String> {
    let target = fault.target.clone().unwrap_or_default();
    concerns_data(fault)?;
    let place = FaultTarget {
        provider: target.provider.clone(),
        region: target.region.clone(),
        zone: target.zone.clone(),
        ..Default::default()
    };
    let machines = context.targets.matching(&place);
    if machines.is_empty() {
        return Err("the cluster has no machines there".to_owned());
    }
    let mut scope = target.provider.unwrap_or_default();
    for part in [target.region, target.zone].into_iter().flatten() {
        scope = format!("{scope}/{part}");
    }
    Ok(PlannedFault {
        label: format!("{scope} machines are cut off"),
        actions: machines
            .iter()
            .map(|machine| network::block(machine, BlockedTraffic::Everything, context))
            .collect(),
        silenced: ids(&machines),
    })
}

/// Whether an outage takes down more than the provider's API.
fn concerns_data(fault: &Fault) -> Result<(), String> {
    let (_, data) = fault.planes_down();
    let reason = "an outage of its API affects only an orchestrator, and a drill runs none";
    data.then_some(()).ok_or_else(|| reason.to_owned())
}

fn plan_dns(fault: &Fault, context: &FaultContext<'_>) -> Result<PlannedFault, String> {
    concerns_data(fault)?;
    if context.name_servers.is_empty() {
        return Err("it needs the process of a name server: `--dns-pid PID`".to_owned());
    }
    let provider = fault.target.as_ref().and_then(|t| t.provider.clone());
    Ok(PlannedFault {
        label: format!("{} answers no queries", provider.unwrap_or_default()),
        actions: context
            .name_servers
            .iter()
            .cloned()
            .map(DrillAction::PauseHostProcess)
            .collect(),
        silenced: Vec::new(),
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
    let all: Vec<&str> = machines
        .iter()
        .map(|machine| machine.label.as_str())
        .collect();
    all.join(", ")
}

fn ids(machines: &[&DrillMachine]) -> Vec<ResourceId> {
    machines.iter().map(|machine| machine.id.clone()).collect()
}

#[cfg(test)]
mod tests;
