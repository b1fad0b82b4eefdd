//! Turns the record sets that the orchestrator has written into host names that clients resolve.
//!
//! Clients switch to the new record set when the manifest gives a load balancer another host name, or moves its host
//! name to another provider. A host name at several providers is served by each of them.

use super::listeners::Listeners;
use crate::ids::RecordId;
use crate::traffic::{DnsProbe, RecordSettings};
use quorate_manifest::manifest::{Dns, LbKind, Manifest};
use quorate_manifest::time::Span;
use quorate_model::dns_checks::{checked_listener, reads_rank};
use quorate_model::graph::{record_id, record_ids};
use quorate_model::resource::{Resource, ResourceId, ResourceSpec};
use std::collections::{BTreeMap, BTreeSet};

/// The record sets that exist.
#[derive(Debug, Clone, Default)]
pub(super) struct DnsRecords {
    /// The ID of each record set in the traffic model.
    records: BTreeMap<ResourceId, RecordId>,
    /// The record sets whose addresses only the orchestrator checks.
    checked_by_orchestrator: BTreeSet<RecordId>,
}

impl DnsRecords {
    pub(super) fn id_of(&self, id: &ResourceId) -> Option<RecordId> {
        self.records.get(id).copied()
    }

    pub(super) fn name(&self, record: RecordId) -> &str {
        let id = self.records.iter().find(|(_, number)| **number == record);
        let name = id.and_then(|(id, _)| id.as_str().rsplit('/').next());
        name.unwrap_or_default()
    }

    pub(super) fn is_checked_by_orchestrator(&self, record: RecordId) -> bool {
        self.checked_by_orchestrator.contains(&record)
    }

    pub(super) fn remove(&mut self, id: &ResourceId) -> Option<RecordId> {
        self.records.remove(id)
    }

    /// For each host name in the manifest, its record sets at all providers.
    pub(super) fn by_name(&self, manifest: &Manifest) -> Vec<Vec<RecordId>> {
        let desired: BTreeSet<_> = record_ids(manifest).collect();
        let mut by_name: BTreeMap<&str, Vec<RecordId>> = BTreeMap::new();
        for id in &desired {
            let name = id.as_str().rsplit('/').next().unwrap_or_default();
            by_name.entry(name).or_default().extend(self.id_of(id));
        }
        by_name.into_values().collect()
    }

    /// Every pair of an obsolete record set (no longer in the manifest) and a desired one, in that order.
    pub(super) fn successions(&self, manifest: &Manifest) -> Vec<(RecordId, RecordId)> {
        let desired: BTreeSet<_> = record_ids(manifest).collect();
        let records = self.records.iter();
        let (new, old): (Vec<_>, Vec<_>) = records.partition(|(id, _)| desired.contains(*id));
        let pairs = old
            .iter()
            .flat_map(|(_, old)| new.iter().map(|(_, new)| (**old, **new)));
        pairs.collect()
    }

    /// Records a written record set with its ID in the traffic model. Returns false if it was already known.
    pub(super) fn set(
        &mut self,
        manifest: &Manifest,
        resource: &Resource,
        record: RecordId,
    ) -> bool {
        let spec = &manifest.spec;
        let name = resource.id.as_str().rsplit('/').next().unwrap_or_default();
        let mut entries = spec.dns.iter().filter(|dns| {
            dns.provider == resource.provider && dns.full_names().any(|known| known == name)
        });
        if entries.any(|dns| spec.is_checked_by_orchestrator(dns)) {
            self.checked_by_orchestrator.insert(record)
        } else {
            self.checked_by_orchestrator.remove(&record)
        };
        self.records.insert(resource.id.clone(), record).is_none()
    }
}

/// The settings of a record set at the DNS provider with this number.
pub(super) fn record_settings(
    manifest: &Manifest,
    listeners: &mut Listeners,
    resource: &Resource,
    provider: u16,
) -> RecordSettings {
    let ResourceSpec::RecordSet { ttl_s, check, .. } = &resource.spec else {
        panic!("{} is a record set", resource.id)
    };
    let checks = manifest.spec.checks_addresses(&resource.provider);
    RecordSettings {
        provider,
        ttl: Span::from_secs(u64::from(*ttl_s)),
        check: check.filter(|_| checks),
        probe: probe_of(manifest, listeners, &resource.id),
        reads_rank: entry_of(manifest, &resource.id)
            .is_some_and(|it| reads_rank(&manifest.spec, it)),
        publish_delay: Span::ZERO, // the provider's own delay has already passed
        dual_stack: true,          // for dual-stack clients; others use only IPv4
    }
}

/// The entry of the manifest that a record set belongs to.
fn entry_of<'a>(manifest: &'a Manifest, record: &ResourceId) -> Option<&'a Dns> {
    let cluster = &manifest.metadata.name;
    manifest.spec.dns.iter().find(|dns| {
        dns.full_names()
            .any(|name| record_id(cluster, &dns.provider, &name) == *record)
    })
}

/// The health check of a record set: whether the listener that the real check uses has a live backend. If the DNS
/// provider itself checks an ingress, it only opens a TCP connection.
fn probe_of(manifest: &Manifest, listeners: &mut Listeners, record: &ResourceId) -> DnsProbe {
    let listener_name = entry_of(manifest, record).and_then(|dns| {
        let (balancer, listener) = checked_listener(&manifest.spec, dns)?;
        let by_provider = dns.health_check.is_some_and(|check| check.by_provider);
        (!by_provider || listener.kind == LbKind::Api)
            .then(|| format!("{}/{}", balancer.name, listener.name))
    });
    listener_name.map_or(DnsProbe::Handshake, |listener_name| DnsProbe::LiveBackend {
        listener: listeners.register(&listener_name),
    })
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::world::SimWorld;
    use crate::world::shared::mesh::tests::new_world;
    use quorate_reconcile::engine::Mode;
    use std::sync::Arc;

    #[test]
    fn a_providers_own_check_of_an_ingress_only_connects() {
        let mut world = new_world(1, Mode::Apply);
        let only_connects = |world: &mut SimWorld| {
            [
                "shop/dns.cf/api.shop.example.com",
                "shop/dns.cf/www.example.com",
            ]
            .map(|record| {
                probe_of(
                    &world.manifest,
                    &mut world.listeners,
                    &ResourceId::new(record),
                ) == DnsProbe::Handshake
            })
        };
        assert_eq!(only_connects(&mut world), [false, false]);
        for dns in &mut Arc::make_mut(&mut world.manifest).spec.dns {
            dns.health_check.as_mut().expect("checked").by_provider = true;
        }
        assert_eq!(only_connects(&mut world), [false, true]);
    }
}
