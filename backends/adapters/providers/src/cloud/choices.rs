//! The types and zones that a new machine may have, in the order in which they are asked for.
//!
//! Asks no vendor.

use super::{CloudAdapter, VendorApi, number_in_pool};
use quorate_model::resource::{Resource, ResourceId, ResourceSpec};
use std::collections::BTreeMap;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

/// One way to make a machine.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) struct MachineChoice<'a> {
    pub(super) machine_type: &'a str,
    pub(super) zone: &'a str,
}

/// For each machine whose creation has not ended: how many of its choices were sold out. The next attempt
/// asks for the same one as the last, because vendors recognise a repetition only within a zone.
#[derive(Debug, Default)]
pub(super) struct SoldOutChoices(Mutex<BTreeMap<ResourceId, usize>>);

impl SoldOutChoices {
    fn known(&self) -> MutexGuard<'_, BTreeMap<ResourceId, usize>> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }

    pub(super) fn count(&self, machine: &ResourceId) -> usize {
        self.known().get(machine).copied().unwrap_or(0)
    }

    pub(super) fn note(&self, machine: &ResourceId, count: usize) {
        self.known().insert(machine.clone(), count);
    }

    pub(super) fn forget(&self, machine: &ResourceId) {
        self.known().remove(machine);
    }
}

/// All zones with one type, then with the next. The machines of a pool begin with different zones.
fn all_choices(machine: &Resource) -> Vec<MachineChoice<'_>> {
    let ResourceSpec::Machine {
        zone,
        machine_type,
        creation,
        ..
    } = &machine.spec
    else {
        panic!("{} is a machine", machine.id);
    };
    let mut zones: Vec<&String> = creation.zones.iter().collect();
    if zones.is_empty() {
        zones.push(zone);
    }
    let turn = number_in_pool(machine).saturating_sub(1) as usize % zones.len();
    zones.rotate_left(turn);
    let further = creation.further_types.iter();
    let further = further.filter(|other| *other != machine_type);
    let mut all = Vec::new();
    for machine_type in std::iter::once(machine_type).chain(further) {
        all.extend(
            zones
                .iter()
                .map(|zone| MachineChoice { machine_type, zone }),
        );
    }
    all
}

/// These machines, and each again with every further type that it may have.
pub(super) fn with_further_types(machines: &[Arc<Resource>]) -> Vec<Arc<Resource>> {
    let mut all = machines.to_vec();
    for machine in machines {
        let creation = machine.spec.creation().into_iter();
        for further in creation.flat_map(|it| &it.further_types) {
            let mut other = Resource::clone(machine);
            if let ResourceSpec::Machine { machine_type, .. } = &mut other.spec {
                machine_type.clone_from(further);
            }
            all.push(Arc::new(other));
        }
    }
    all
}

impl<V: VendorApi> CloudAdapter<V> {
    /// At least one. A type is left out where the vendor has said that it is not offered.
    pub(super) fn choices<'a>(&self, machine: &'a Resource) -> Vec<MachineChoice<'a>> {
        let all = all_choices(machine);
        let mut offered = all.clone();
        offered.retain(|choice| self.is_offered(machine, *choice));
        if offered.is_empty() { all } else { offered }
    }

    fn is_offered(&self, machine: &Resource, choice: MachineChoice<'_>) -> bool {
        let ResourceSpec::Machine { region, zone, .. } = &machine.spec else {
            panic!("{} is a machine", machine.id);
        };
        let known = self.offered_zones().get(region, choice.machine_type);
        let known = known.unwrap_or_default();
        let gives_way = || {
            let kind = self.instance.provider.kind;
            choice.zone == zone && super::has_planned_zone(kind, machine)
        };
        known.is_empty() || known.contains(choice.zone) || gives_way()
    }

    /// The zones of a machine's list that offer none of its types.
    pub(super) fn useless_zones<'a>(&self, machine: &'a Resource) -> Vec<&'a String> {
        let all = all_choices(machine);
        let offers = |zone: &String| {
            let mut here = all.iter().filter(|choice| choice.zone == zone);
            here.any(|choice| self.is_offered(machine, *choice))
        };
        let listed = machine.spec.creation().into_iter().flat_map(|it| &it.zones);
        listed.filter(|zone| !offers(zone)).collect()
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use quorate_model::resource::CreationOptions;

    #[test]
    fn every_zone_is_asked_before_the_next_type() {
        let machine = |creation| Resource {
            id: ResourceId::new("shop/w/2"),
            provider: "aws".to_owned(),
            spec: ResourceSpec::Machine {
                region: "here".to_owned(),
                zone: "here".to_owned(),
                machine_type: "small".to_owned(),
                image: "debian".to_owned(),
                spot: false,
                system_disk_gib: None,
                roles: Vec::new(),
                existing: None,
                creation,
            },
        };
        let options = CreationOptions {
            further_types: ["small", "large"].map(str::to_owned).into(),
            zones: ["a", "b"].map(str::to_owned).into(),
            ..CreationOptions::default()
        };
        let shown = |creation| -> Vec<String> {
            let machine = machine(creation);
            let all = all_choices(&machine).into_iter();
            all.map(|it| format!("{} {}", it.machine_type, it.zone))
                .collect()
        };
        assert_eq!(shown(CreationOptions::default()), ["small here"]);
        let expected = ["small b", "small a", "large b", "large a"];
        assert_eq!(shown(options), expected);
    }
}
