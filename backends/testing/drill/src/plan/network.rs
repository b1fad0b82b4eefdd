//! Plans network faults: on which side packets are dropped or delayed.

use super::{EXPIRY_MARGIN, FaultContext, PlanError, PlannedFault, ids, labels, network_of};
use crate::action::{BlockedTraffic, DrillAction};
use crate::targets::DrillMachine;
use quorate_manifest::time::Span;
use quorate_model::random::SeededRng;
use quorate_world::fault::{Fault, FaultVerb};
use std::net::Ipv4Addr;

/// Plans a partition, delay or loss. If only one side is given, the other side is all other machines and clients.
pub(super) fn plan_network(
    fault: &Fault,
    context: &FaultContext<'_>,
    rng: &mut SeededRng,
) -> Result<PlannedFault, PlanError> {
    let [from, to] = fault.between.as_slice() else {
        let target = fault.target.clone().unwrap_or_default();
        let side = context.targets.pick(&target, context.leader, rng);
        if side.is_empty() {
            return Err(PlanError::NoTarget);
        }
        return plan_one_side(fault, &side, context);
    };
    let from = context.targets.pick(from, context.leader, rng);
    // A machine cannot be partitioned from itself, so the second side is picked from the other machines.
    let to = context
        .targets
        .pick_other_than(&from, to, context.leader, rng);
    if from.is_empty() || to.is_empty() {
        return Err(PlanError::NoTarget);
    }
    let actions: Vec<DrillAction> = match fault.verb {
        // Packets are dropped only on the first side, in one or both directions.
        FaultVerb::Partition => {
            let traffic = if fault.symmetric {
                BlockedTraffic::Both(addresses(&to))
            } else {
                BlockedTraffic::From(addresses(&to))
            };
            let blocks = from.iter().map(|m| block(m, traffic.clone(), context));
            blocks.collect()
        }
        // A machine can only delay what it sends, so packets to the first side are delayed on the second.
        _ => {
            let on_second_side = to
                .iter()
                .map(|m| delay(m, addresses(&from), fault, context));
            let on_first_side = from
                .iter()
                .map(|m| delay(m, addresses(&to), fault, context));
            let delays: Result<Vec<DrillAction>, PlanError> = if fault.symmetric {
                on_second_side.chain(on_first_side).collect()
            } else {
                on_second_side.collect()
            };
            delays?
        }
    };
    let relation = if fault.symmetric {
        "and"
    } else {
        "receives nothing from"
    };
    Ok(PlannedFault {
        label: format!(
            "{} {} {relation} {}",
            label_prefix(fault),
            labels(&from),
            labels(&to)
        ),
        actions,
        unreachable: Vec::new(),
    })
}

fn plan_one_side(
    fault: &Fault,
    side: &[&DrillMachine],
    context: &FaultContext<'_>,
) -> Result<PlannedFault, PlanError> {
    let is_partition = fault.verb == FaultVerb::Partition;
    let actions: Result<Vec<DrillAction>, PlanError> = side
        .iter()
        .map(|machine| {
            if is_partition {
                Ok(block(machine, BlockedTraffic::Everything, context))
            } else {
                delay(machine, Vec::new(), fault, context)
            }
        })
        .collect();
    Ok(PlannedFault {
        label: format!(
            "{} {} and all other machines",
            label_prefix(fault),
            labels(side)
        ),
        actions: actions?,
        unreachable: if is_partition { ids(side) } else { Vec::new() },
    })
}

fn label_prefix(fault: &Fault) -> &'static str {
    match fault.verb {
        FaultVerb::Partition if fault.symmetric => "partition between",
        FaultVerb::Partition => "one-way partition:",
        FaultVerb::Delay => "delay between",
        _ => "packet loss between",
    }
}

pub(super) fn block(
    machine: &DrillMachine,
    traffic: BlockedTraffic,
    context: &FaultContext<'_>,
) -> DrillAction {
    DrillAction::Block {
        at: network_of(machine),
        key: context.key.clone(),
        traffic,
        expires_after: Span(context.duration.0 + EXPIRY_MARGIN.0),
    }
}

fn delay(
    machine: &DrillMachine,
    destinations: Vec<Ipv4Addr>,
    fault: &Fault,
    context: &FaultContext<'_>,
) -> Result<DrillAction, PlanError> {
    let own_address = machine.private.or(machine.public);
    let own_address = own_address.ok_or_else(|| PlanError::NoAddress(machine.label.clone()))?;
    let ms = |d: Option<quorate_manifest::units::Duration>| d.map_or(0, |d| d.0.as_ms());
    let netem = match fault.verb {
        // netem takes the mean delay and the maximum deviation in either direction.
        FaultVerb::Delay => {
            let (added_us, jitter_us) = (ms(fault.add) * 1_000, ms(fault.jitter) * 500);
            format!("delay {}us {jitter_us}us", added_us + jitter_us)
        }
        _ => format!(
            "loss {}%",
            fault.share.map_or(100.0, |share| share.fraction() * 100.0)
        ),
    };
    Ok(DrillAction::Delay {
        at: network_of(machine),
        key: context.key.clone(),
        own_address,
        destinations,
        netem,
        expires_after: Span(context.duration.0 + EXPIRY_MARGIN.0),
    })
}

/// Returns the machines' public and private addresses, which the mesh's tunnels also use.
fn addresses(machines: &[&DrillMachine]) -> Vec<Ipv4Addr> {
    let mut addresses: Vec<Ipv4Addr> = machines
        .iter()
        .flat_map(|machine| [machine.public, machine.private])
        .flatten()
        .collect();
    addresses.sort_unstable();
    addresses.dedup();
    addresses
}
