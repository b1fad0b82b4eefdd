//! Active network faults, and the side of each fault that a newly created machine belongs to.

use crate::fault::{FaultTarget, TargetPick};
use crate::net::{EndpointLocation, LinkEffect, NetEndpoint, NetFaultId};
use crate::world::events::WorldEvent;
use crate::world::shared::SharedState;
use crate::world::view::WorldView;
use quorate_model::resource::ResourceId;
use std::collections::{BTreeMap, BTreeSet};

/// The two sides of a network fault.
#[derive(Debug, Clone)]
pub(super) enum FaultSides {
    /// Affects packets from the second target (if `None`, from all other endpoints) to the first target.
    Between(FaultTarget, Option<FaultTarget>),
    /// Machines at this location reach no endpoint, not even each other.
    Outage(FaultTarget),
}

/// A fault on the links between two sets of endpoints, which are identified by name.
pub(in crate::world) struct LinkFault {
    pub(super) effect: LinkEffect,
    /// The first side. The fault affects the packets that it receives from `senders`.
    pub(super) receivers: BTreeSet<String>,
    pub(super) senders: BTreeSet<String>,
    pub(super) symmetric: bool,
    pub(super) sides: FaultSides,
}

/// The active network faults, each with its sides.
#[derive(Debug, Clone, Default)]
pub(in crate::world) struct NetFaults(BTreeMap<NetFaultId, FaultSides>);

impl NetFaults {
    /// Starts a fault. Returns `None` if it affects no link.
    pub(in crate::world) fn start(
        &mut self,
        shared: &mut SharedState,
        fault: LinkFault,
    ) -> Option<NetFaultId> {
        let receivers = |end: &NetEndpoint| fault.receivers.contains(&end.name);
        let senders = |end: &NetEndpoint| fault.senders.contains(&end.name);
        let (now, net) = (shared.now(), &mut shared.net);
        let (id, count) = net.inject_fault(now, fault.effect, senders, receivers, fault.symmetric);
        self.0.insert(id, fault.sides);
        (count > 0).then_some(id)
    }

    /// Isolates the machines at a location, even from each other.
    pub(in crate::world) fn cut_off(
        &mut self,
        shared: &mut SharedState,
        location: FaultTarget,
    ) -> NetFaultId {
        let inside = |endpoint: &NetEndpoint| is_inside(&location, endpoint);
        let (now, net) = (shared.now(), &mut shared.net);
        let (id, _) = net.inject_fault(now, LinkEffect::Cut, inside, |_| true, true);
        self.0.insert(id, FaultSides::Outage(location));
        id
    }

    /// Ends a fault. The affected mesh paths may need a handshake before they are usable again.
    pub(in crate::world) fn end(&mut self, shared: &mut SharedState, id: NetFaultId) {
        self.0.remove(&id);
        let now = shared.now();
        let usable_at = shared.net.end_fault(now, id);
        if usable_at > now {
            shared.queue.at(usable_at, WorldEvent::PathsChanged);
        }
    }

    /// For each active fault: whether a new machine is among its senders, and among its receivers.
    pub(in crate::world) fn sides_of_new_machine(
        &self,
        world: &WorldView<'_>,
        machine: &ResourceId,
        place: &EndpointLocation,
    ) -> BTreeMap<NetFaultId, [bool; 2]> {
        // A target with a name or a pick (such as `one`) selected existing machines, and not their replacements.
        let is_targeted = |target: &FaultTarget| {
            target.pick == TargetPick::All
                && target.name.is_none()
                && world.is_described_by(target, machine, place)
        };
        let sides = |sides: &FaultSides| match sides {
            FaultSides::Between(first, _) if is_targeted(first) => [false, true],
            FaultSides::Between(_, second) => [second.as_ref().is_none_or(is_targeted), false],
            FaultSides::Outage(at) => [is_targeted(at), true],
        };
        let faults = self.0.iter();
        faults.map(|(id, known)| (*id, sides(known))).collect()
    }
}

/// Whether an endpoint is at the provider, region and zone that a target names.
pub(super) fn is_inside(target: &FaultTarget, endpoint: &NetEndpoint) -> bool {
    let matches =
        |expected: &Option<String>, actual: &str| expected.as_ref().is_none_or(|it| it == actual);
    endpoint.location.as_ref().is_some_and(|place| {
        matches(&target.provider, &place.provider)
            && matches(&target.region, &place.region)
            && matches(&target.zone, &place.zone)
    })
}

#[cfg(test)]
mod tests {
    use crate::world::shared::mesh::tests::built;
    use quorate_model::random::Seed;
    use quorate_model::resource::ResourceId;
    use serde_json::{Value, json};

    /// Whether a replacement for `workers-htz/1` receives packets from `rack/1` and `workers-htz/2`.
    fn receives(fault: Value) -> [bool; 2] {
        let mut world = built();
        let fault = serde_json::from_value(fault).expect("a valid fault");
        let started = world.start_fault(&fault, &mut Seed(1).stream("fault", "test"));
        let started = started.expect("it has a target");
        let id = |name: &str| ResourceId::new(format!("shop/{name}"));
        let new = world.new_machine(&id("workers-htz/1"));
        let others = ["rack/1", "workers-htz/2"].map(|name| world.shared.find(&id(name)).unwrap());
        let heard = others.map(|other| world.shared.reaches(other, new));
        world.end_fault(started);
        assert!(others.iter().all(|other| world.shared.reaches(*other, new)));
        heard
    }

    #[test]
    fn new_machine_is_on_the_side_that_describes_it() {
        let cut = |target: Value| json!({"do": "net.partition", "where": target});
        let [rack, htz, aws] = ["rack", "htz", "aws"].map(|name| json!({"provider": name}));
        assert_eq!(receives(cut(rack.clone())), [false, true]);
        assert_eq!(receives(cut(htz.clone())), [false, true]);
        assert_eq!(
            receives(cut(json!({"name": "workers-htz/1"}))),
            [true, true]
        );
        let between = |other: &Value| json!({"do": "net.partition", "between": [rack, other]});
        assert_eq!(receives(between(&htz)), [false, true]);
        assert_eq!(receives(between(&aws)), [true, true]);
        let outage = |at: &Value| json!({"do": "provider.outage", "where": at});
        assert_eq!(receives(outage(&rack)), [false, true]);
        assert_eq!(receives(outage(&htz)), [false, false]);
    }
}
