//! The side that a machine has in a fault of the network which began before the machine was created.

use crate::net::{EndpointPlace, NetFaultId};
use crate::scenario::{FaultTarget, TargetPick};
use crate::world::SimWorld;
use quorate_engine::resource::ResourceId;
use std::collections::BTreeMap;

/// Who is on the two sides of a fault of the network.
#[derive(Debug, Clone)]
pub(crate) enum FaultSides {
    /// Machines of the first target do not hear those of the second; without a second one, all others.
    Between(FaultTarget, Option<FaultTarget>),
    /// Machines at this place reach nobody, not even each other.
    Outage(FaultTarget),
}

impl SimWorld {
    /// For each fault that is on: whether the links that it hits lead from a new machine, and to it.
    pub(in crate::world) fn sides_of_new_machine(
        &self,
        machine: &ResourceId,
        place: &EndpointPlace,
    ) -> BTreeMap<NetFaultId, [bool; 2]> {
        // A name and a pick mean machines that existed: a replacement is another machine.
        let is_meant = |target: &FaultTarget| {
            target.pick == TargetPick::All
                && target.name.is_none()
                && self.is_described_by(target, machine, place)
        };
        let sides = |sides: &FaultSides| match sides {
            FaultSides::Between(first, _) if is_meant(first) => [false, true],
            FaultSides::Between(_, second) => [second.as_ref().is_none_or(is_meant), false],
            FaultSides::Outage(at) => [is_meant(at), true],
        };
        let faults = self.shared.net_fault_sides.iter();
        faults.map(|(id, known)| (*id, sides(known))).collect()
    }
}

#[cfg(test)]
mod tests {
    use crate::world::mesh::tests::built;
    use quorate_engine::random::Seed;
    use quorate_engine::resource::ResourceId;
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
