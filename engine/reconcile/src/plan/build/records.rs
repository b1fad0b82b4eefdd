//! DNS records: names that replace others come first, and the old ones go when clients no longer
//! use them.
//!
//! A record set is identified by its provider and its whole name, so another zone or another
//! provider makes new record sets. Does not know who has to be told about them: clients about
//! another name, the registrar about other name servers.

use super::PlanBuilder;
use crate::plan::condition::MachineCondition;
use crate::plan::draft::{Milestone, StepRef};
use crate::plan::index::unreachable_provider;
use crate::plan::reasons::Deviation;
use quorate_manifest::time::Span;
use quorate_model::call::{ProviderResource, Verb};
use quorate_model::observation::ProviderView;
use quorate_model::resource::{Kind, Resource, ResourceId, ResourceSpec};
use std::net::Ipv4Addr;
use std::sync::Arc;

/// How long it takes until all name servers answer with a change. Large DNS services need up to a
/// minute (Route 53: "usually within 60 seconds"), and so may secondary name servers.
const PUBLICATION: Span = Span::from_secs(60);

/// How long an old load balancer stays at least. Of 8,524 resolvers, 8.74 % kept answers longer than their TTL
/// (PAM 2023). The study gives no single time; ten minutes is our assumption.
const EXTENDED_TTL: Span = Span::from_secs(600);

impl PlanBuilder<'_> {
    /// Creates and updates DNS records, after the load balancers that they lead to.
    pub(super) fn records(&mut self) {
        for resource in self.desired.resources() {
            let ResourceSpec::RecordSet { machines, .. } = &resource.spec else {
                continue;
            };
            let Some(verb) = self.record_verb(resource, machines) else {
                continue;
            };
            let why = match verb {
                Verb::Create => Deviation::Absent(None),
                _ => Deviation::Differs(None),
            };
            let step = self.draft.correction(verb, resource, why);
            let has_balancer = |id| self.observed.installed(id, Kind::LoadBalancer).is_some();
            // Without one that works, the old addresses are better than those of machines that have failed.
            let has_only_new = verb == Verb::Update && !machines.iter().any(has_balancer);
            let parts = machines.iter().flat_map(|it| self.parts_of_balancer(it));
            for balancer in parts.collect::<Vec<_>>() {
                if has_only_new {
                    self.after_creation(step, &balancer)
                } else {
                    self.after_attempt(step, &balancer)
                }
            }
        }
    }

    /// What a record set needs: creation, an update, or nothing.
    fn record_verb(&mut self, resource: &Arc<Resource>, machines: &[ResourceId]) -> Option<Verb> {
        match self.index.provider_view(&resource.provider, &resource.id) {
            ProviderView::Unreachable(error) => {
                let reason = unreachable_provider(&resource.provider, error);
                self.draft.block(&resource.id, reason);
                None
            }
            ProviderView::Absent => Some(Verb::Create),
            ProviderView::Listed(listed) => {
                if let Some(reason) = other_zone(&resource.spec, listed) {
                    self.draft.block(&resource.id, reason);
                    return None;
                }
                self.is_outdated(resource, machines, listed)
                    .then_some(Verb::Update)
            }
        }
    }

    fn is_outdated(
        &self,
        resource: &Resource,
        machines: &[ResourceId],
        listed: &ProviderResource,
    ) -> bool {
        let addresses = self.known_addresses(machines);
        let new = machines.iter().any(|machine| {
            matches!(
                self.condition(machine),
                MachineCondition::Missing | MachineCondition::Lost(_)
            )
        });
        // While a provider does not answer, the addresses of its machines are unknown. Then the
        // record stays as it is, and its health checks leave out dead addresses.
        let unknown = addresses.len() < machines.len();
        let differs = listed.fingerprint != resource.spec.fingerprint_with(&addresses);
        new || (differs && !unknown)
    }

    fn known_addresses(&self, machines: &[ResourceId]) -> Vec<(ResourceId, Ipv4Addr)> {
        let listed = self.observed.addresses();
        let node = |id: &ResourceId| self.desired.topology.node(id);
        let static_host = |id: &ResourceId| node(id)?.existing.as_ref()?.parse().ok();
        let address = |id: &ResourceId| listed.get(id).copied().or_else(|| static_host(id));
        machines
            .iter()
            .filter_map(|id| Some((id.clone(), address(id)?)))
            .collect()
    }

    /// Deletes record sets that are no longer desired: at once if no name is left, else a TTL after
    /// those that take their place exist. Until then clients may use an old name, or ask the old
    /// name servers. After a crash of the orchestrator the wait begins again, because neither the
    /// journal nor a provider says since when the new ones exist.
    pub(super) fn remove_old_records(&mut self) {
        let desired = self.desired.resources();
        let names: Vec<_> = desired
            .filter(|resource| resource.spec.kind() == Kind::RecordSet)
            .collect();
        let uncertain = names.iter().any(|name| {
            let view = self.index.provider_view(&name.provider, &name.id);
            matches!(view, ProviderView::Unreachable(_))
        });
        let created = names.iter().filter_map(|name| self.join_of(&name.id));
        let created: Vec<StepRef> = created.collect();
        for (provider, old) in self.old_records() {
            if uncertain {
                let why = "is kept until all DNS providers are reachable";
                self.draft.block(&old.id, why);
                continue;
            }
            if let Some(why) = self.still_asked(&provider, &old) {
                self.draft.block(&old.id, why);
                continue;
            }
            let mut before = None;
            if !names.is_empty() {
                let why = "clients use the old hostname or name servers for one more TTL";
                let ttl = self.ttl_of(&old);
                let wait = self.await_forgotten(&old.id, &provider, ttl, why);
                for step in &created {
                    self.draft.after(wait, *step);
                }
                before = Some(wait);
            }
            let target = (&old.id, old.kind, provider.as_str());
            let why = "not in the manifest";
            let delete = self.draft.step_without_spec(Verb::Delete, target, why);
            if let Some(wait) = before {
                self.draft.after(delete, wait);
            }
            self.draft.register(Milestone::Gone(old.id.clone()), delete);
        }
    }

    /// Why the record set of a name stays that has moved to another provider: clients are still led to
    /// the old one.
    fn still_asked(&self, provider: &str, old: &ProviderResource) -> Option<String> {
        let delegated = old.fields.get(ProviderResource::DELEGATED)? == "true";
        let zone = old.fields.get("zone")?;
        // The last part of its id.
        let name = old.id.as_str().rsplit('/').next()?;
        let mut desired = self.desired.resources();
        let moved = desired.any(|resource| match &resource.spec {
            ResourceSpec::RecordSet { name: new, .. } => new.eq_ignore_ascii_case(name),
            _ => false,
        });
        (delegated && moved).then(|| {
            format!(
                "is kept until {zone} is known to be delegated away from the name servers of \
                 {provider}: delegate the zone to the name servers of its new DNS provider"
            )
        })
    }

    /// Why a load balancer stays: the record set of a name that has moved may lead to it.
    pub(super) fn names_keep(&self, machine: &ResourceId) -> Option<&'static str> {
        self.observed.installed(machine, Kind::LoadBalancer)?;
        let old = self.old_records();
        let mut asked = old
            .iter()
            .map(|(provider, old)| self.still_asked(provider, old));
        let why = "is kept while the old name servers still send clients to it";
        asked.any(|asked| asked.is_some()).then_some(why)
    }

    /// Waits until resolvers have forgotten the address of a load balancer, after its records have changed or
    /// are deleted.
    pub(super) fn leave_dns(&mut self, machine: &ResourceId) -> Vec<StepRef> {
        let balancer = self.observed.installed(machine, Kind::LoadBalancer);
        if balancer.is_none() {
            return Vec::new();
        }
        let mut changes = Vec::new();
        for resource in self.desired.resources() {
            if let ResourceSpec::RecordSet { ttl_s, .. } = &resource.spec
                && let Some(change) = self.draft.creating_step(&resource.id)
            {
                let ttl = Span::from_secs(u64::from(*ttl_s));
                changes.push((resource.id.clone(), resource.provider.clone(), ttl, change));
            }
        }
        for (provider, old) in self.old_records() {
            let gone = Milestone::Gone(old.id.clone());
            if let Some(deletion) = self.draft.step_reaching(&gone) {
                changes.push((old.id.clone(), provider, self.ttl_of(&old), deletion));
            }
        }
        let mut waits = Vec::new();
        for (id, provider, ttl, change) in changes {
            let why = "resolvers cache the old response for one TTL, and some for ten minutes";
            let wait = self.await_forgotten(&id, &provider, ttl.max(EXTENDED_TTL), why);
            self.draft.after(wait, change);
            waits.push(wait);
        }
        waits
    }

    /// Waits until every resolver has forgotten what name servers answered before.
    fn await_forgotten(
        &mut self,
        id: &ResourceId,
        provider: &str,
        ttl: Span,
        why: &str,
    ) -> StepRef {
        let target = (id, Kind::RecordSet, provider);
        self.draft.pause(target, why, PUBLICATION + ttl)
    }

    /// Record sets that providers list and that are not desired, each with its provider.
    fn old_records(&self) -> Vec<(String, ProviderResource)> {
        let listed = self.observed.listed();
        let old = listed.filter(|(_, listed)| {
            listed.kind == Kind::RecordSet && self.desired.get(&listed.id).is_none()
        });
        old.map(|(provider, listed)| (provider.to_owned(), listed.clone()))
            .collect()
    }

    /// The TTL of an existing record set; if its provider does not show it, the longest of the
    /// manifest.
    fn ttl_of(&self, record: &ProviderResource) -> Span {
        let shown = record.fields.get("ttl_s");
        let shown = shown.and_then(|ttl| ttl.parse::<u32>().ok());
        let longest = || {
            let desired = self.desired.resources();
            let ttls = desired.filter_map(|resource| match &resource.spec {
                ResourceSpec::RecordSet { ttl_s, .. } => Some(*ttl_s),
                _ => None,
            });
            ttls.max().unwrap_or_default()
        };
        Span::from_secs(u64::from(shown.unwrap_or_else(longest)))
    }
}

/// Why a record set is left alone that exists in another zone than desired. None if the zone is
/// right, or the provider does not show it.
fn other_zone(spec: &ResourceSpec, listed: &ProviderResource) -> Option<String> {
    let ResourceSpec::RecordSet { zone, .. } = spec else {
        return None;
    };
    let current = listed.fields.get("zone")?;
    (!current.eq_ignore_ascii_case(zone)).then(|| {
        format!(
            "the DNS record is in the zone {current}, and cannot move to {zone} while clients \
             use it: add its DNS provider a second time under `providers`, and assign the record \
             to that entry"
        )
    })
}
