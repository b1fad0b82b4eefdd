//! Caches the zones that offer each machine type. If the manifest names no zone for a machine, the planner chooses one:
//! the planned zone. Another zone may replace a planned zone that does not offer the machine's type.
//!
//! This module sends no requests.

use quorate_adapter_contract::PreflightProblem;
use quorate_manifest::manifest::ProviderKind;
use quorate_model::catalog::ZoneSpread;
use quorate_model::resource::{Resource, ResourceSpec};
use std::collections::{BTreeMap, BTreeSet};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

/// Names of zones by region and machine type.
type ZonesByType = BTreeMap<(String, String), BTreeSet<String>>;

/// The zones that offer each machine type, as recorded by the vendor's module. Other types are assumed to be offered
/// everywhere.
#[derive(Debug, Default)]
pub struct OfferedZones(Mutex<ZonesByType>);

/// Returns the region, zone and type of a machine.
pub(crate) fn region_zone_type(machine: &Resource) -> [&str; 3] {
    match &machine.spec {
        ResourceSpec::Machine {
            region,
            zone,
            machine_type,
            ..
        } => [region, zone, machine_type],
        other => panic!("{} is a {}, and no machine", machine.id, other.kind()),
    }
}

pub(super) fn number_in_pool(machine: &Resource) -> u32 {
    let number = machine.id.as_str().rsplit('/').next();
    number.and_then(|number| number.parse().ok()).unwrap_or(1)
}

/// Returns whether the planner, not the manifest, chose a machine's zone. If a region's zones are unknown, the region's
/// name stands for any zone.
#[must_use]
pub fn has_planned_zone(kind: ProviderKind, machine: &Resource) -> bool {
    let [region, zone, machine_type] = region_zone_type(machine);
    let spread = ZoneSpread::of(kind, region, Some(machine_type));
    zone == region || spread.zone(number_in_pool(machine)) == Some(zone)
}

/// Returns the zone for a new machine: its spec's zone or, if that is a planned zone and not `available`, one of the
/// `available` zones. Falls back to the spec's zone if none is available.
#[must_use]
pub(super) fn choose_zone(
    kind: ProviderKind,
    machine: &Resource,
    available: &BTreeSet<String>,
) -> String {
    let [_, zone, _] = region_zone_type(machine);
    if available.contains(zone) || !has_planned_zone(kind, machine) {
        return zone.to_owned();
    }
    let offset = number_in_pool(machine).saturating_sub(1) as usize;
    let other = available.iter().nth(offset % available.len().max(1));
    other.map_or(zone, String::as_str).to_owned()
}

impl OfferedZones {
    fn lock(&self) -> MutexGuard<'_, ZonesByType> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Records the vendor's response. An empty set means that the zones are unknown.
    pub fn record(&self, region: &str, machine_type: &str, zones: BTreeSet<String>) {
        let key = (region.to_owned(), machine_type.to_owned());
        self.lock().insert(key, zones);
    }

    /// Returns the zones that offer a type, or `None` if the vendor has not been queried.
    #[must_use]
    pub fn get(&self, region: &str, machine_type: &str) -> Option<BTreeSet<String>> {
        let key = (region.to_owned(), machine_type.to_owned());
        self.lock().get(&key).cloned()
    }

    /// Reports machines whose type is not offered in the zone that the manifest names.
    pub(super) fn problems(
        &self,
        kind: ProviderKind,
        machines: &[Arc<Resource>],
    ) -> Vec<PreflightProblem> {
        let problem = |machine: &Arc<Resource>| {
            let [region, zone, machine_type] = region_zone_type(machine);
            let offered = self.get(region, machine_type).unwrap_or_default();
            if offered.is_empty() || offered.contains(zone) || has_planned_zone(kind, machine) {
                return None;
            }
            let offered: Vec<&str> = offered.iter().map(String::as_str).collect();
            let offered = offered.join(", ");
            Some(PreflightProblem {
                what: format!("machine type {machine_type}: not available in the zone {zone}"),
                fix: format!("specify another type, or no zone, or one of {offered}"),
            })
        };
        machines.iter().filter_map(problem).collect()
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use quorate_model::resource::ResourceId;

    #[test]
    fn only_a_planned_zone_is_replaced() {
        let machine = |id: &str, zone: &str| Resource {
            id: ResourceId::new(id),
            provider: "azure".to_owned(),
            spec: ResourceSpec::Machine {
                region: "westeurope".to_owned(),
                zone: zone.to_owned(),
                machine_type: "Standard_D2s_v5".to_owned(),
                image: "debian".to_owned(),
                spot: false,
                system_disk_gib: None,
                roles: Vec::new(),
                existing: None,
                creation: Default::default(),
            },
        };
        let offered = BTreeSet::from(["2", "3"].map(str::to_owned));
        let kind = ProviderKind::Azure;
        let zone = |id, zone| choose_zone(kind, &machine(id, zone), &offered);
        assert_eq!(zone("shop/w/1", "1"), "2");
        assert_eq!(zone("shop/w/4", "1"), "3");
        assert_eq!(zone("shop/w/2", "2"), "2");
        assert_eq!(zone("shop/w/3", "westeurope"), "2");
        // The manifest names this zone.
        assert_eq!(zone("shop/w/2", "1"), "1");
        let unknown = choose_zone(kind, &machine("shop/w/1", "1"), &BTreeSet::new());
        assert_eq!(unknown, "1");

        let machines = [("shop/w/1", "1"), ("shop/w/2", "1")];
        let machines = machines.map(|(id, zone)| Arc::new(machine(id, zone)));
        let zones = OfferedZones::default();
        assert_eq!(zones.problems(kind, &machines), []);
        zones.record("westeurope", "Standard_D2s_v5", offered);
        let problems = zones.problems(kind, &machines);
        assert_eq!(problems.len(), 1, "{problems:?}");
        assert!(problems[0].fix.ends_with("one of 2, 3"), "{problems:?}");
    }
}
