//! The types and zones that a new machine may use, in the order in which they are tried.
//!
//! This module sends no requests.

use super::{CloudAdapter, VendorApi, number_in_pool};
use quorate_model::resource::{Resource, ResourceId, ResourceSpec};
use std::collections::BTreeMap;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

/// One combination of type and zone for a new machine.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) struct MachineChoice<'a> {
    pub(super) machine_type: &'a str,
    pub(super) zone: &'a str,
}

/// For each unfinished machine creation, how many of its choices were sold out. A retry then requests the same choice
/// as the previous attempt, because vendors recognize a repeated request only within a zone.
#[derive(Debug, Default)]
pub(super) struct SoldOutChoices(Mutex<BTreeMap<ResourceId, usize>>);

impl SoldOutChoices {
    fn lock(&self) -> MutexGuard<'_, BTreeMap<ResourceId, usize>> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }

    pub(super) fn count(&self, machine: &ResourceId) -> usize {
        self.lock().get(machine).copied().unwrap_or(0)
    }

    pub(super) fn set(&self, machine: &ResourceId, count: usize) {
        self.lock().insert(machine.clone(), count);
    }

    pub(super) fn forget(&self, machine: &ResourceId) {
        self.lock().remove(machine);
    }
}

/// Returns all zones with the first type, then with the next type. A pool's machines start with different zones.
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
    let offset = number_in_pool(machine).saturating_sub(1) as usize % zones.len();
    zones.rotate_left(offset);
    let fallback = creation.further_types.iter();
    let fallback = fallback.filter(|other| *other != machine_type);
    let mut choices = Vec::new();
    for machine_type in std::iter::once(machine_type).chain(fallback) {
        choices.extend(
            zones
                .iter()
                .map(|zone| MachineChoice { machine_type, zone }),
        );
    }
    choices
}

/// Returns these machines, and a copy of each for every fallback type that it may use.
pub(super) fn with_fallback_types(machines: &[Arc<Resource>]) -> Vec<Arc<Resource>> {
    let mut variants = machines.to_vec();
    for machine in machines {
        let creation = machine.spec.creation().into_iter();
        for fallback in creation.flat_map(|it| &it.further_types) {
            let mut variant = Resource::clone(machine);
            if let ResourceSpec::Machine { machine_type, .. } = &mut variant.spec {
                machine_type.clone_from(fallback);
            }
            variants.push(Arc::new(variant));
        }
    }
    variants
}

impl<V: VendorApi> CloudAdapter<V> {
    /// Returns at least one choice. Omits choices that the vendor has reported as not offered, unless that leaves none.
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
        let offering_zones = self.offered_zones().get(region, choice.machine_type);
        let offering_zones = offering_zones.unwrap_or_default();
        let can_change_zone = || {
            let kind = self.instance.provider.kind;
            choice.zone == zone && super::has_planned_zone(kind, machine)
        };
        offering_zones.is_empty() || offering_zones.contains(choice.zone) || can_change_zone()
    }

    /// Returns the zones in a machine's list that offer none of its types.
    pub(super) fn unusable_zones<'a>(&self, machine: &'a Resource) -> Vec<&'a String> {
        let all = all_choices(machine);
        let is_usable = |zone: &String| {
            let mut in_zone = all.iter().filter(|choice| choice.zone == zone);
            in_zone.any(|choice| self.is_offered(machine, *choice))
        };
        let listed = machine.spec.creation().into_iter().flat_map(|it| &it.zones);
        listed.filter(|zone| !is_usable(zone)).collect()
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use quorate_model::resource::CreationOptions;

    #[test]
    fn every_zone_is_tried_before_the_next_type() {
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
        let choices = |creation| -> Vec<String> {
            let machine = machine(creation);
            let all = all_choices(&machine).into_iter();
            all.map(|it| format!("{} {}", it.machine_type, it.zone))
                .collect()
        };
        assert_eq!(choices(CreationOptions::default()), ["small here"]);
        let expected = ["small b", "small a", "large b", "large a"];
        assert_eq!(choices(options), expected);
    }
}
