//! Whether this world supports a scenario, and what is missing if not.

use crate::hosts::WireHosts;
use quorate_engine::diagnostic::{Finding, Path};
use quorate_engine::manifest::Manifest;
use quorate_sim::scenario::{
    Clients, Fault, FaultVerb, ProviderPlane, Scenario, ScenarioPhase, ScenarioStart, TargetPick,
};

/// The code of all findings.
const CODE: &str = "not-on-the-wire";

/// What a scenario needs and this world lacks, each with its place. Validate the scenario itself
/// before, by [`quorate_sim::run::validate`].
#[must_use]
pub fn find_unsupported(scenario: &Scenario, manifest: &Manifest) -> Vec<Finding> {
    let root = Path::root();
    let mut found = Vec::new();
    if scenario.start == ScenarioStart::Empty {
        let message = "the wire has no orchestrator that builds a cluster";
        found.push(unsupported(
            &root.field("start"),
            message,
            "use `start: built`",
        ));
    }
    if scenario.clients.is_empty() {
        let message = "the wire measures requests of clients, and the scenario has none";
        found.push(unsupported(&root.field("clients"), message, "add clients"));
    }
    for (index, clients) in scenario.clients.iter().enumerate() {
        let at = root.field("clients").index(index);
        found.extend(unsupported_clients(clients, &at));
    }
    for (index, phase) in scenario.phases.iter().enumerate() {
        unsupported_in_phase(phase, &root.field("phases").index(index), &mut found);
    }
    if found.is_empty()
        && let Err(finding) = WireHosts::new(scenario, manifest)
    {
        found.push(*finding);
    }
    found
}

pub(crate) fn unsupported(at: &Path, message: impl Into<String>, fix: &str) -> Finding {
    Finding::error(CODE, at, message).fix(fix)
}

fn unsupported_clients(clients: &Clients, at: &Path) -> Option<Finding> {
    let (field, message, fix) = if clients.happy_eyeballs {
        ("happyEyeballs", "the wire has IPv4 only", "leave it out")
    } else if clients.near.is_some() {
        let message = "on the wire clients are equally far from all load balancers";
        ("near", message, "give that distance in `rtt`")
    } else if clients.retries.is_some() {
        let message = "clients on the wire send each request once";
        ("retries", message, "leave it out")
    } else {
        return None;
    };
    Some(unsupported(&at.field(field), message, fix))
}

fn unsupported_in_phase(phase: &ScenarioPhase, at: &Path, found: &mut Vec<Finding>) {
    if !phase.changes.is_empty() {
        let message = "the wire has no orchestrator that makes changes";
        found.push(unsupported(&at.field("changes"), message, "leave them out"));
    }
    if phase.unavailable_by_design {
        let message = "it is about writes, which need etcd, and the wire has no etcd";
        let at = at.field("unavailableByDesign");
        found.push(unsupported(&at, message, "leave it out"));
    }
    if phase.skip_quiet_time {
        let at = at.field("skipQuietTime");
        let message = "the wire plays every second";
        found.push(unsupported(&at, message, "leave it out"));
    }
    for (number, fault) in phase.faults.iter().enumerate() {
        if let Some((message, fix)) = unsupported_fault(fault) {
            let at = at.field("faults").index(number);
            found.push(unsupported(&at, message, fix));
        }
    }
}

/// Why a fault is unsupported, and what to do.
fn unsupported_fault(fault: &Fault) -> Option<(&'static str, &'static str)> {
    let reason = match fault.verb {
        FaultVerb::ProviderOutage | FaultVerb::DnsOutage
            if fault.planes == [ProviderPlane::Control] =>
        {
            "the wire has no provider APIs"
        }
        FaultVerb::Partition if !fault.symmetric => {
            "partitions on the wire always work in both directions"
        }
        FaultVerb::Partition if !fault.between.is_empty() => {
            return Some((
                "the wire has no link between load balancers and their backends",
                "name one side in `where`: it is cut off from all other machines",
            ));
        }
        FaultVerb::ProviderOutage
        | FaultVerb::Partition
        | FaultVerb::NodeKill
        | FaultVerb::NodePause
        | FaultVerb::NodeDestroy
        | FaultVerb::DnsOutage => return unsupported_options(fault),
        FaultVerb::NodeReboot => {
            return Some((
                "the wire does not know how long a machine takes to boot",
                "use `node.kill`, and give its duration in `for`",
            ));
        }
        FaultVerb::ProcessKill | FaultVerb::ProcessPause => {
            "a machine on the wire has a single process"
        }
        FaultVerb::Delay | FaultVerb::Loss => {
            "TCP on the wire does not retransmit: late or lost packets would break connections"
        }
        FaultVerb::DiskSlow
        | FaultVerb::CpuSlow
        | FaultVerb::CertificateExpire
        | FaultVerb::PodKill
        | FaultVerb::PodsPartition => "the wire has no etcd, no API servers and no pods",
        FaultVerb::ApiThrottle
        | FaultVerb::ApiError
        | FaultVerb::ApiSlow
        | FaultVerb::LostReply
        | FaultVerb::Quota
        | FaultVerb::StockOut
        | FaultVerb::NodeStop
        | FaultVerb::RebootRequired
        | FaultVerb::ProcedureCrash
        | FaultVerb::ProcedureReboot
        | FaultVerb::ApiLoginRefused
        | FaultVerb::LoginRefused
        | FaultVerb::SshDown
        | FaultVerb::DropPool
        | FaultVerb::WrongAccount
        | FaultVerb::Interrupt
        | FaultVerb::Apply
        | FaultVerb::OldState
        | FaultVerb::OrchestratorCrash => "the wire has no orchestrator",
    };
    Some((reason, "leave it out, or run the scenario on the model"))
}

fn unsupported_options(fault: &Fault) -> Option<(&'static str, &'static str)> {
    if fault.every.is_some() {
        return Some((
            "faults on the wire do not repeat",
            "add the fault once for each time",
        ));
    }
    if fault.when.is_some() {
        return Some((
            "the wire has no orchestrator and no etcd to wait for",
            "give the time in `at`",
        ));
    }
    let mut targets = fault.between.iter().chain(&fault.target);
    if targets.any(|target| target.workload.is_some()) {
        return Some(("there are no workloads on the wire", "leave `workload` out"));
    }
    let target = fault.target.as_ref();
    let leader = target.is_some_and(|target| target.pick == TargetPick::Leader);
    leader.then_some(("the wire has no etcd, so no leader", "use another `pick`"))
}
