//! Faults of the network that are on, and the side that a machine has in one which began before the machine
//! was created.

use crate::fault::{FaultTarget, TargetPick};
use crate::net::{EndpointPlace, LinkEffect, NetEndpoint, NetFaultId};
use crate::world::events::WorldEvent;
use crate::world::shared::SharedState;
use crate::world::view::WorldView;
use quorate_model::resource::ResourceId;
use std::collections::{BTreeMap, BTreeSet};

/// Who is on the two sides of a fault of the network.
#[derive(Debug, Clone)]
pub(super) enum FaultSides {
    /// Machines of the first target do not hear those of the second; without a second one, all others.
    Between(FaultTarget, Option<FaultTarget>),
    /// Machines at this place reach nobody, not even each other.
    Outage(FaultTarget),
}

/// A fault of the links between two sets of endpoints, by their names.
pub(in crate::world) struct LinkFault {
    pub(super) effect: LinkEffect,
    /// The first side: it does not hear the second one.
    pub(super) deaf: BTreeSet<String>,
    pub(super) unheard: BTreeSet<String>,
    pub(super) symmetric: bool,
    pub(super) sides: FaultSides,
}

/// The faults of the network that are on, each with its sides.
#[derive(Debug, Clone, Default)]
pub(in crate::world) struct NetFaults(BTreeMap<NetFaultId, FaultSides>);

impl NetFaults {
    /// Begins a fault. `None` if it hits no link.
    pub(in crate::world) fn begin(
        &mut self,
        shared: &mut SharedState,
        fault: LinkFault,
    ) -> Option<NetFaultId> {
        let deaf = |end: &NetEndpoint| fault.deaf.contains(&end.name);
        let unheard = |end: &NetEndpoint| fault.unheard.contains(&end.name);
        let (now, net) = (shared.now(), &mut shared.net);
        let (id, count) = net.inject_fault(now, fault.effect, unheard, deaf, fault.symmetric);
        self.0.insert(id, fault.sides);
        (count > 0).then_some(id)
    }

    /// Cuts the machines at a place off. They do not even reach each other.
    pub(in crate::world) fn cut_off(
        &mut self,
        shared: &mut SharedState,
        place: FaultTarget,
    ) -> NetFaultId {
        let inside = |endpoint: &NetEndpoint| is_inside(&place, endpoint);
        let (now, net) = (shared.now(), &mut shared.net);
        let (id, _) = net.inject_fault(now, LinkEffect::Cut, inside, |_| true, true);
        self.0.insert(id, FaultSides::Outage(place));
        id
    }

    /// Ends a fault. Its paths may need a handshake first.
    pub(in crate::world) fn end(&mut self, shared: &mut SharedState, id: NetFaultId) {
        self.0.remove(&id);
        let now = shared.now();
        let usable = shared.net.end_fault(now, id);
        if usable > now {
            shared.queue.at(usable, WorldEvent::PathsChanged);
        }
    }

    /// For each fault that is on: whether the links that it hits lead from a new machine, and to it.
    pub(in crate::world) fn sides_of_new_machine(
        &self,
        world: &WorldView<'_>,
        machine: &ResourceId,
        place: &EndpointPlace,
    ) -> BTreeMap<NetFaultId, [bool; 2]> {
        // A name and a pick mean machines that existed: a replacement is another machine.
        let is_meant = |target: &FaultTarget| {
            target.pick == TargetPick::All
                && target.name.is_none()
                && world.is_described_by(target, machine, place)
        };
        let sides = |sides: &FaultSides| match sides {
            FaultSides::Between(first, _) if is_meant(first) => [false, true],
            FaultSides::Between(_, second) => [second.as_ref().is_none_or(is_meant), false],
            FaultSides::Outage(at) => [is_meant(at), true],
        };
        let faults = self.0.iter();
        faults.map(|(id, known)| (*id, sides(known))).collect()
    }
}

/// Whether an endpoint is at the provider, region and zone that a target names.
pub(super) fn is_inside(target: &FaultTarget, endpoint: &NetEndpoint) -> bool {
    let within = |wanted: &Option<String>, is: &str| wanted.as_ref().is_none_or(|it| it == is);
    endpoint.place.as_ref().is_some_and(|place| {
        within(&target.provider, &place.provider)
            && within(&target.region, &place.region)
            && within(&target.zone, &place.zone)
    })
}

#[cfg(test)]
mod tests {
    use crate::world::shared::mesh::tests::built;
    use quorate_model::random::Seed;
    use quorate_model::resource::ResourceId;
    use serde_json::{Value, json};

    /// Whether a machine in the place of `workers-htz/1` hears `rack/1` and `workers-htz/2`.
    fn hears(fault: Value) -> [bool; 2] {
        let mut world = built();
        let fault = serde_json::from_value(fault).expect("a valid fault");
        let begun = world.begin_fault(&fault, &mut Seed(1).stream("fault", "test"));
        let begun = begun.expect("it has a target");
        let id = |name: &str| ResourceId::new(format!("shop/{name}"));
        let new = world.new_machine(&id("workers-htz/1"));
        let others = ["rack/1", "workers-htz/2"].map(|name| world.shared.find(&id(name)).unwrap());
        let heard = others.map(|other| world.shared.reaches(other, new));
        world.end_fault(begun);
        assert!(others.iter().all(|other| world.shared.reaches(*other, new)));
        heard
    }

    #[test]
    fn new_machine_is_on_the_side_that_describes_it() {
        let cut = |target: Value| json!({"do": "net.partition", "where": target});
        let [rack, htz, aws] = ["rack", "htz", "aws"].map(|name| json!({"provider": name}));
        assert_eq!(hears(cut(rack.clone())), [false, true]);
        assert_eq!(hears(cut(htz.clone())), [false, true]);
        assert_eq!(hears(cut(json!({"name": "workers-htz/1"}))), [true, true]);
        let between = |other: &Value| json!({"do": "net.partition", "between": [rack, other]});
        assert_eq!(hears(between(&htz)), [false, true]);
        assert_eq!(hears(between(&aws)), [true, true]);
        let outage = |at: &Value| json!({"do": "provider.outage", "where": at});
        assert_eq!(hears(outage(&rack)), [false, true]);
        assert_eq!(hears(outage(&htz)), [false, false]);
    }
}
