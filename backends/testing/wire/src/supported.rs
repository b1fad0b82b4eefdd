//! Checks whether this world supports a scenario, and reports the parts that it does not support.

use crate::finding::unsupported;
use crate::hosts::WireHosts;
use quorate_chaos::scenario::{Clients, Scenario, ScenarioPhase, ScenarioStart};
use quorate_manifest::diagnostic::{Finding, Path};
use quorate_manifest::manifest::Manifest;
use quorate_world::fault::{Fault, FaultVerb, ProviderPlane, TargetPick};

/// Returns a finding, with its position, for each part of a scenario that this world does not support. Validate the
/// scenario first with [`quorate_chaos::run::validate`].
#[must_use]
pub fn find_unsupported(scenario: &Scenario, manifest: &Manifest) -> Vec<Finding> {
    let root = Path::root();
    let mut found = Vec::new();
    if scenario.start == ScenarioStart::Empty {
        let message = "`--world wire` has no orchestrator to build a cluster";
        found.push(unsupported(
            &root.field("start"),
            message,
            "use `start: built`",
        ));
    }
    if scenario.clients.is_empty() {
        let message = "`--world wire` measures client requests, but the scenario has no clients";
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

fn unsupported_clients(clients: &Clients, at: &Path) -> Option<Finding> {
    let (field, message, fix) = if clients.happy_eyeballs {
        (
            "happyEyeballs",
            "`--world wire` supports only IPv4",
            "remove the field",
        )
    } else if clients.near.is_some() {
        let message =
            "with `--world wire`, clients have the same round-trip time to all load balancers";
        ("near", message, "set that time in `rtt`")
    } else if clients.retries.is_some() {
        let message = "`--world wire` does not support retries";
        ("retries", message, "remove the field")
    } else {
        return None;
    };
    Some(unsupported(&at.field(field), message, fix))
}

fn unsupported_in_phase(phase: &ScenarioPhase, at: &Path, found: &mut Vec<Finding>) {
    if !phase.changes.is_empty() {
        let message = "`--world wire` has no orchestrator to make changes";
        found.push(unsupported(
            &at.field("changes"),
            message,
            "remove the changes",
        ));
    }
    if phase.unavailable_by_design {
        let message = "this field is about writes, but `--world wire` has no etcd";
        let at = at.field("unavailableByDesign");
        found.push(unsupported(&at, message, "remove the field"));
    }
    if phase.skip_quiet_time {
        let at = at.field("skipQuietTime");
        let message = "`--world wire` cannot skip time";
        found.push(unsupported(&at, message, "remove the field"));
    }
    for (number, fault) in phase.faults.iter().enumerate() {
        if let Some((message, fix)) = unsupported_fault(fault) {
            let at = at.field("faults").index(number);
            found.push(unsupported(&at, message, fix));
        }
    }
}

/// Returns why a fault is unsupported, and the remedy.
fn unsupported_fault(fault: &Fault) -> Option<(&'static str, &'static str)> {
    let reason = match fault.verb {
        FaultVerb::ProviderOutage | FaultVerb::DnsOutage
            if fault.planes == [ProviderPlane::Control] =>
        {
            "`--world wire` has no provider APIs"
        }
        FaultVerb::Partition if !fault.symmetric => {
            "`--world wire` does not support one-way partitions"
        }
        FaultVerb::Partition if !fault.between.is_empty() => {
            return Some((
                "`--world wire` has no link between load balancers and their backends",
                "name one side in `where` to partition it from all other machines",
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
                "`--world wire` does not simulate boot times",
                "use `node.kill`, and set its duration in `for`",
            ));
        }
        FaultVerb::ProcessKill | FaultVerb::ProcessPause => {
            "with `--world wire`, each machine has a single process"
        }
        FaultVerb::Delay | FaultVerb::Loss => {
            "`--world wire` has no TCP retransmission, so late or lost packets would break \
             connections"
        }
        FaultVerb::DiskSlow
        | FaultVerb::CpuSlow
        | FaultVerb::CertificateExpire
        | FaultVerb::PodKill
        | FaultVerb::NoForwarding
        | FaultVerb::PodsPartition => "`--world wire` has no etcd, no API servers and no pods",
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
        | FaultVerb::OrchestratorCrash => "`--world wire` has no orchestrator",
    };
    Some((reason, "remove the fault, or use `--world model`"))
}

fn unsupported_options(fault: &Fault) -> Option<(&'static str, &'static str)> {
    if fault.every.is_some() {
        return Some((
            "`--world wire` does not support repeating faults",
            "add a separate fault for each repetition",
        ));
    }
    if fault.when.is_some() {
        return Some((
            "`--world wire` has no orchestrator and no etcd to wait for",
            "set the time in `at`",
        ));
    }
    let mut targets = fault.between.iter().chain(&fault.target);
    if targets.any(|target| target.workload.is_some()) {
        return Some(("`--world wire` has no workloads", "remove `workload`"));
    }
    let target = fault.target.as_ref();
    let picks_leader = target.is_some_and(|target| target.pick == TargetPick::Leader);
    picks_leader.then_some((
        "`--world wire` has no etcd, so there is no leader",
        "use another `pick`",
    ))
}
