//! Finds problems with the desired resources, given the account's inventory and the vendor's offers.
//!
//! Makes no requests: `preflight.rs` collects the data.

use super::{FirewallRule, MachineTypeOffer, VendorApi};
use ipnet::Ipv4Net;
use quorate_adapter_contract::{PreflightProblem, labels};
use quorate_model::resource::{Kind, Resource, ResourceId, ResourceSpec};
use std::collections::{BTreeMap, BTreeSet};
use std::marker::PhantomData;
use std::sync::Arc;

/// The vendor's regions and machine types, and the objects in the account, whatever their owner.
pub(super) struct AccountInventory<V> {
    pub(super) regions: Vec<String>,
    /// `None` if the account may not list machine types.
    pub(super) types: Option<Vec<MachineTypeOffer>>,
    /// For each existing object, by kind and name: whether it belongs to this cluster.
    pub(super) names: BTreeMap<(Kind, String), bool>,
    /// Address ranges of networks, by name.
    pub(super) networks: BTreeMap<String, String>,
    /// The region of each machine of this cluster.
    pub(super) machine_regions: BTreeMap<ResourceId, String>,
    pub(super) vendor: PhantomData<V>,
}

pub(super) fn problem(what: String, fix: impl Into<String>) -> PreflightProblem {
    PreflightProblem {
        what,
        fix: fix.into(),
    }
}

impl<V: VendorApi> AccountInventory<V> {
    pub(super) fn owns(&self, resource: &Resource) -> bool {
        let name = labels::object_name(&resource.id);
        self.names.get(&(resource.spec.kind(), name)) == Some(&true)
    }

    fn machine_type(&self, name: &str) -> Option<&MachineTypeOffer> {
        self.types.iter().flatten().find(|it| it.name == name)
    }

    pub(super) fn architecture(&self, resource: &Resource) -> Option<String> {
        let ResourceSpec::Machine { machine_type, .. } = &resource.spec else {
            return None;
        };
        self.machine_type(machine_type)?.architecture.clone()
    }

    pub(super) fn problems_of(&self, resource: &Resource) -> Vec<PreflightProblem> {
        let (id, kind) = (&resource.id, resource.spec.kind());
        let vendor = V::DIALECT.vendor;
        if let ResourceSpec::RecordSet { .. } = resource.spec {
            let what = format!("{id}: Quorate cannot manage DNS records at {vendor} yet");
            return vec![problem(what, "use a DNS provider of another type")];
        }
        if !kind.at_provider() {
            return Vec::new();
        }
        let name = labels::object_name(id);
        let mut problems = Vec::new();
        if self.names.get(&(kind, name.clone())) == Some(&false) {
            problems.push(problem(
                format!(
                    "{id}: the name `{name}` is taken by a {kind} that this cluster did not create"
                ),
                "rename the cluster, or rename or delete that resource; Quorate never changes it",
            ));
        }
        match &resource.spec {
            ResourceSpec::Network { region, cidr } => {
                problems.extend(self.region_problem(region));
                problems.extend(self.address_problem(resource, *cidr));
            }
            ResourceSpec::Firewall { roles, .. } => {
                let rule_sets = roles.iter().map(|it| FirewallRule::for_role(&it.ports));
                let mut rule_sets = rule_sets.chain([FirewallRule::for_all(&resource.spec)]);
                problems.extend(rule_sets.find_map(|rules| Self::rules_problem(id, &rules)));
            }
            ResourceSpec::Machine {
                region,
                machine_type,
                spot,
                existing,
                creation,
                ..
            } if !self.owns(resource) => {
                let fallback_types = &creation.further_types;
                match self.region_problem(region) {
                    Some(unknown) => problems.push(unknown),
                    None => {
                        problems.extend(self.type_problems(machine_type, fallback_types, region))
                    }
                }
                let no_spot = *spot && !V::SPOT;
                if no_spot || existing.is_some() {
                    let what = if no_spot {
                        "spot machines"
                    } else {
                        "existing hosts"
                    };
                    problems.push(problem(
                        format!("{id}: {vendor} has no {what}"),
                        "remove `spot`, or put hosts into a pool of a provider of type `static`",
                    ));
                }
            }
            _ => {}
        }
        problems
    }

    /// Reports regions that would have more machines than the vendor can attach to one network.
    pub(super) fn network_size_problems(&self, desired: &[Arc<Resource>]) -> Vec<PreflightProblem> {
        let mut regions = BTreeMap::<&str, BTreeSet<&ResourceId>>::new();
        let desired = desired.iter().filter_map(|resource| match &resource.spec {
            ResourceSpec::Machine { region, .. } => Some((&resource.id, region)),
            _ => None,
        });
        for (machine, region) in self.machine_regions.iter().chain(desired) {
            regions.entry(region).or_default().insert(machine);
        }
        let max = V::MACHINES_PER_NETWORK;
        let crowded = regions
            .into_iter()
            .filter(|(_, machines)| machines.len() > max);
        let vendor = V::DIALECT.vendor;
        let crowded = crowded.map(|(region, machines)| {
            problem(
                format!(
                    "region {region}: it would have {} machines, and {vendor} attaches at most \
                     {max} to a network",
                    machines.len()
                ),
                "move pools to another region, or to a second provider with the same credentials",
            )
        });
        crowded.collect()
    }

    fn rules_problem(id: &ResourceId, rules: &BTreeSet<FirewallRule>) -> Option<PreflightProblem> {
        let count: usize = rules.iter().map(|rule| rule.peers.len()).sum();
        let (vendor, max) = (V::DIALECT.vendor, V::RULES_PER_FIREWALL);
        (count > max).then(|| {
            problem(
                format!("{id}: it needs {count} rules, and {vendor} allows at most {max}"),
                "combine ports into ranges, and addresses into CIDR blocks",
            )
        })
    }

    fn region_problem(&self, region: &str) -> Option<PreflightProblem> {
        let is_known = self.regions.iter().any(|name| name == region);
        (!is_known).then(|| {
            let vendor = V::DIALECT.vendor;
            problem(
                format!(
                    "region {region}: {vendor} has no such {}",
                    V::REGIONS.singular
                ),
                format!("use one of {}", self.regions.join(", ")),
            )
        })
    }

    fn address_problem(&self, resource: &Resource, cidr: Ipv4Net) -> Option<PreflightProblem> {
        let (id, name) = (&resource.id, labels::object_name(&resource.id));
        let current = self.networks.get(&name).filter(|_| self.owns(resource));
        if let Some(current) = current
            && *current != cidr.to_string()
        {
            return Some(problem(
                format!("{id}: its address range is {current} and cannot change to {cidr}"),
                format!(
                    "give the provider its old `networkCidr` ({current} per region), or remove \
                     the machines there first"
                ),
            ));
        }
        let is_private = cidr.network().is_private() && cidr.broadcast().is_private();
        let others = self.networks.iter().filter(|(other, _)| **other != name);
        let others: Vec<Ipv4Net> = others.filter_map(|(_, range)| range.parse().ok()).collect();
        let why = if is_private {
            V::cidr_problem(cidr, &others)?
        } else {
            "is not a private address range (RFC 1918)".to_owned()
        };
        let fix = "give the provider another `networkCidr`, within 10.0.0.0/8";
        Some(problem(format!("{id}: {cidr} {why}"), fix))
    }

    /// Checks that every type exists, and that at least one is available.
    fn type_problems(
        &self,
        preferred: &str,
        fallbacks: &[String],
        region: &str,
    ) -> Vec<PreflightProblem> {
        let types = std::iter::once(preferred).chain(fallbacks.iter().map(String::as_str));
        let checked: Vec<_> = types
            .map(|name| (name, self.type_problem(name, region)))
            .collect();
        let any_available = checked.iter().any(|(_, problem)| problem.is_none());
        let checked = checked.into_iter();
        let blocking =
            checked.filter(|(name, _)| !any_available || self.machine_type(name).is_none());
        blocking.filter_map(|(_, problem)| problem).collect()
    }

    /// Checks that the region offers the machine type.
    fn type_problem(&self, machine_type: &str, region: &str) -> Option<PreflightProblem> {
        let types = self.types.as_ref()?;
        let Some(offered) = self.machine_type(machine_type) else {
            let names: Vec<_> = types.iter().map(|it| it.name.as_str()).collect();
            let vendor = V::DIALECT.vendor;
            // Some vendors are queried only for the manifest's types.
            let fix = if names.is_empty() {
                format!("use a type that {vendor} offers in {region}")
            } else {
                format!("use one of {}", names.join(", "))
            };
            let what = format!("machine type {machine_type}: {vendor} has no such type");
            return Some(problem(what, fix));
        };
        let offering_regions = offered.regions.as_ref()?;
        if offering_regions.iter().any(|name| name == region) {
            return None;
        }
        let is_alternative = |other: &&MachineTypeOffer| {
            let mut regions = other.regions.iter().flatten();
            other.architecture == offered.architecture && regions.any(|name| name == region)
        };
        let alternatives: Vec<_> = self
            .types
            .iter()
            .flatten()
            .filter(is_alternative)
            .map(|it| &*it.name)
            .collect();
        let mut fix = if offering_regions.is_empty() {
            "choose another type: no region offers this one now".to_owned()
        } else {
            format!(
                "choose another type, or one of {}",
                offering_regions.join(", ")
            )
        };
        if !alternatives.is_empty() {
            fix = format!(
                "{fix}; available there, also for `machineTypes`: {}",
                alternatives.join(", ")
            );
        }
        let what = format!("machine type {machine_type}: not available in {region} now");
        Some(problem(what, fix))
    }
}
