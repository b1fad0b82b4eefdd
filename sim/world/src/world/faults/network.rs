//! Network faults between machines: partitions, delays and packet loss.

use super::sides::{FaultSides, LinkFault};
use super::{FaultPlan, FaultStep};
use crate::fault::{Fault, FaultVerb};
use crate::net::LinkEffect;
use crate::world::view::WorldView;
use quorate_manifest::time::Span;
use quorate_model::random::SeededRng;
use quorate_model::resource::ResourceId;
use std::collections::BTreeSet;

impl WorldView<'_> {
    pub(super) fn plan_network_fault(
        &self,
        fault: &Fault,
        rng: &mut SeededRng,
    ) -> Option<FaultPlan> {
        let (side_a, side_b) = match fault.between.as_slice() {
            [first, second] => {
                // An endpoint always reaches itself, so the second side is picked from the others.
                let side_a = self.pick_machines(first, None, rng);
                let is_other = |machine: &ResourceId| side_a.binary_search(machine).is_err();
                let side_b = self.pick_machines_where(second, is_other, rng);
                let side_a = self.with_clients(first, self.endpoint_names(&side_a));
                let mut side_b = self.with_clients(second, self.endpoint_names(&side_b));
                side_b.retain(|name| !side_a.contains(name));
                (side_a, side_b)
            }
            _ => {
                // Only one side is given, so all remaining endpoints form the other side.
                let target = fault.target.as_ref()?;
                let targeted = self.pick_machines(target, None, rng);
                let targeted = self.with_clients(target, self.endpoint_names(&targeted));
                let all = self.shared.net.endpoints().map(|(_, e)| e.name.clone());
                let others = all.filter(|name| !targeted.contains(name)).collect();
                (targeted, others)
            }
        };
        if side_a.is_empty() || side_b.is_empty() {
            return None;
        }
        let effect = link_effect(fault);
        let symmetric = fault.symmetric;
        let mut sides = fault.between.iter().chain(&fault.target).cloned();
        let sides = FaultSides::Between(sides.next()?, fault.between.get(1).cloned());

        let names = |side: &BTreeSet<String>| side_label(side, &self.shared.net);
        let relation = match effect {
            _ if symmetric => "and",
            LinkEffect::Cut => "receives nothing from",
            LinkEffect::Delay { .. } | LinkEffect::Loss { .. } => "(inbound only) and",
        };
        let what = match effect {
            LinkEffect::Cut if symmetric => "partition between",
            LinkEffect::Cut => "one-way partition:",
            LinkEffect::Delay { .. } => "delay between",
            LinkEffect::Loss { larger_than: 0, .. } => "packet loss between",
            LinkEffect::Loss { .. } => "loss of large packets between",
        };
        let label = format!("{what} {} {relation} {}", names(&side_a), names(&side_b));
        let links = LinkFault {
            effect,
            receivers: side_a,
            senders: side_b,
            symmetric,
            sides,
        };
        Some(FaultPlan::new(
            vec![FaultStep::Links(Box::new(links))],
            label,
        ))
    }
}

fn link_effect(fault: &Fault) -> LinkEffect {
    let permille = fault.share.map_or(1_000, |it| (it.0 / 1_000).min(1_000)) as u32;
    let larger_than = fault.larger_than.unwrap_or(0);
    match fault.verb {
        FaultVerb::Delay => LinkEffect::Delay {
            add: fault.add.map_or(Span::ZERO, |add| add.0),
            jitter: fault.jitter.map_or(Span::ZERO, |jitter| jitter.0),
        },
        FaultVerb::Loss if permille < 1_000 || larger_than > 0 => LinkEffect::Loss {
            permille,
            larger_than,
        },
        _ => LinkEffect::Cut,
    }
}

/// Names a side by its machines, such as `control-htz/1`, or by their number.
fn side_label(side: &BTreeSet<String>, net: &crate::net::SimNet) -> String {
    let count = side.len();
    let total = net.endpoints().count();
    let short = |name: &String| {
        let name = name.split('#').next().unwrap_or(name);
        name.split_once('/')
            .map_or(name, |(_, rest)| rest)
            .to_owned()
    };
    if count * 2 > total {
        "all other machines".to_owned()
    } else if count <= 3 {
        side.iter().map(short).collect::<Vec<_>>().join(", ")
    } else {
        format!("{count} machines")
    }
}
