//! DNS records: new records are created first, and the ones they replace are deleted once clients no longer use them.
//!
//! A record set is identified by its provider and its full name, so a different zone or provider means new record sets.
//! The user has to tell clients about a new name, and the registrar about new name servers.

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

/// How long it takes until all name servers serve a change. Large DNS services need up to a minute (Route 53: "usually
/// within 60 seconds"), and so may secondary name servers.
const PROPAGATION_TIME: Span = Span::from_secs(60);

/// The minimum time that an old load balancer stays after its address is removed from DNS. Of 8,524 resolvers, 8.74 %
/// kept answers longer than their TTL (PAM 2023). The study gives no single time; ten minutes is our assumption.
const MIN_CACHE_WAIT: Span = Span::from_secs(600);

impl PlanBuilder<'_> {
    /// Creates and updates DNS records, after the load balancers that they point to.
    pub(super) fn plan_dns_records(&mut self) {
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
            // Until a new load balancer works, the old addresses are better than those of machines that have failed.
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

    /// Decides whether a record set needs to be created, updated or left unchanged.
    fn record_verb(&mut self, resource: &Arc<Resource>, machines: &[ResourceId]) -> Option<Verb> {
        match self.index.provider_view(&resource.provider, &resource.id) {
            ProviderView::Unreachable(error) => {
                let reason = unreachable_provider(&resource.provider, error);
                self.draft.block(&resource.id, reason);
                None
            }
            ProviderView::Absent => Some(Verb::Create),
            ProviderView::Listed(listed) => {
                if let Some(reason) = zone_mismatch(&resource.spec, listed) {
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
        let has_new_machine = machines.iter().any(|machine| {
            matches!(
                self.condition(machine),
                MachineCondition::Missing | MachineCondition::Lost(_)
            )
        });
        // While a provider is unreachable, the addresses of its machines are unknown. The record then stays as it is,
        // and its health checks exclude dead addresses.
        let unknown = addresses.len() < machines.len();
        let differs = listed.fingerprint != resource.spec.fingerprint_with(&addresses);
        has_new_machine || (differs && !unknown)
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

    /// Deletes record sets that are no longer desired: at once if no record is left, and otherwise one TTL after their
    /// replacements exist. Until then clients may use an old name, or query the old name servers. After a crash of the
    /// orchestrator the wait starts again, because neither the journal nor a provider says when the new records were
    /// created.
    pub(super) fn remove_old_records(&mut self) {
        let desired = self.desired.resources();
        let records: Vec<_> = desired
            .filter(|resource| resource.spec.kind() == Kind::RecordSet)
            .collect();
        let is_uncertain = records.iter().any(|record| {
            let view = self.index.provider_view(&record.provider, &record.id);
            matches!(view, ProviderView::Unreachable(_))
        });
        let created = records
            .iter()
            .filter_map(|record| self.create_step(&record.id));
        let created: Vec<StepRef> = created.collect();
        for (provider, old) in self.old_records() {
            if is_uncertain {
                let why = "is kept until all DNS providers are reachable";
                self.draft.block(&old.id, why);
                continue;
            }
            if let Some(why) = self.still_delegated(&provider, &old) {
                self.draft.block(&old.id, why);
                continue;
            }
            let mut expiry = None;
            if !records.is_empty() {
                let why = "clients use the old hostname or name servers for one more TTL";
                let ttl = self.ttl_of(&old);
                let wait = self.await_cache_expiry(&old.id, &provider, ttl, why);
                for step in &created {
                    self.draft.after(wait, *step);
                }
                expiry = Some(wait);
            }
            let target = (&old.id, old.kind, provider.as_str());
            let why = "not in the manifest";
            let delete = self.draft.step_without_spec(Verb::Delete, target, why);
            if let Some(wait) = expiry {
                self.draft.after(delete, wait);
            }
            self.draft.register(Milestone::Gone(old.id.clone()), delete);
        }
    }

    /// Why a record set is kept although its name has moved to another provider: the zone is still delegated to the old
    /// provider.
    fn still_delegated(&self, provider: &str, old: &ProviderResource) -> Option<String> {
        let delegated = old.fields.get(ProviderResource::DELEGATED)? == "true";
        let zone = old.fields.get("zone")?;
        // The name is the last segment of the ID.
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

    /// Why a load balancer is kept: the old record set of a name that has moved may still point to it.
    pub(super) fn kept_for_dns(&self, machine: &ResourceId) -> Option<&'static str> {
        self.observed.installed(machine, Kind::LoadBalancer)?;
        let old = self.old_records();
        let mut reasons = old
            .iter()
            .map(|(provider, old)| self.still_delegated(provider, old));
        let why = "is kept while the old name servers still send clients to it";
        reasons.any(|reason| reason.is_some()).then_some(why)
    }

    /// Waits until resolvers no longer cache the address of a load balancer, after its records have been changed or
    /// deleted.
    pub(super) fn remove_from_dns(&mut self, machine: &ResourceId) -> Vec<StepRef> {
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
            let wait = self.await_cache_expiry(&id, &provider, ttl.max(MIN_CACHE_WAIT), why);
            self.draft.after(wait, change);
            waits.push(wait);
        }
        waits
    }

    /// Waits until the previous DNS answer has expired from every resolver's cache.
    fn await_cache_expiry(
        &mut self,
        id: &ResourceId,
        provider: &str,
        ttl: Span,
        why: &str,
    ) -> StepRef {
        let target = (id, Kind::RecordSet, provider);
        self.draft.pause(target, why, PROPAGATION_TIME + ttl)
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

    /// The TTL of an existing record set. If its provider does not report it, this is the longest TTL in the manifest.
    fn ttl_of(&self, record: &ProviderResource) -> Span {
        let reported = record.fields.get("ttl_s");
        let reported = reported.and_then(|ttl| ttl.parse::<u32>().ok());
        let longest = || {
            let desired = self.desired.resources();
            let ttls = desired.filter_map(|resource| match &resource.spec {
                ResourceSpec::RecordSet { ttl_s, .. } => Some(*ttl_s),
                _ => None,
            });
            ttls.max().unwrap_or_default()
        };
        Span::from_secs(u64::from(reported.unwrap_or_else(longest)))
    }
}

/// Why a record set is blocked if it exists in a zone other than the desired one. `None` if the zone is correct, or the
/// provider does not report it.
fn zone_mismatch(spec: &ResourceSpec, listed: &ProviderResource) -> Option<String> {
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
