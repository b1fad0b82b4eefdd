//! Record sets that the orchestrator has written become names that clients resolve.
//!
//! Clients follow when the manifest gives a load balancer another name, or its name to another
//! provider. A name at several providers is answered by each of them.

use super::SimWorld;
use crate::traffic::{DnsProbe, RecordSettings};
use quorate_engine::graph::record_ids;
use quorate_engine::manifest::{self, LbKind};
use quorate_engine::resource::{Resource, ResourceId, ResourceSpec};
use quorate_engine::time::Span;
use std::collections::{BTreeMap, BTreeSet};
use std::net::Ipv4Addr;

impl SimWorld {
    pub(super) fn records(&mut self, resource: &Resource, addresses: &[(ResourceId, Ipv4Addr)]) {
        let ResourceSpec::RecordSet { ttl_s, check, .. } = &resource.spec else {
            panic!("{} is a record set", resource.id)
        };
        let endpoints: Vec<u16> = addresses
            .iter()
            .filter_map(|(machine, _)| self.shared.find(machine))
            .collect();
        let checks = self.manifest.spec.checks_addresses(&resource.provider);
        let settings = RecordSettings {
            provider: self.dns_provider(&resource.provider),
            ttl: Span::from_secs(u64::from(*ttl_s)),
            check: check.filter(|_| checks),
            probe: self.probe_of(&resource.id),
            publish_delay: Span::ZERO, // the provider's own delay is over
            dual_stack: true,          // for clients that care; others use IPv4 alone
        };
        if let Some(record) = self.records.get(&resource.id).copied() {
            self.with_traffic(|traffic, env| {
                traffic.configure_record(env, record, settings);
                traffic.set_record(env, record, &endpoints);
            });
            return self.set_checker(resource, record);
        }
        let record =
            self.with_traffic(|traffic, env| traffic.add_record(env, settings, &endpoints));
        self.records.insert(resource.id.clone(), record);
        self.set_checker(resource, record);
        self.replace_old_names();
    }

    fn set_checker(&mut self, resource: &Resource, record: u16) {
        let spec = &self.manifest.spec;
        let name = resource.id.as_str().rsplit('/').next().unwrap_or_default();
        let mut entries = spec.dns.iter().filter(|dns| {
            dns.provider == resource.provider && dns.full_names().any(|known| known == name)
        });
        match entries.any(|dns| spec.is_checked_by_orchestrator(dns)) {
            true => self.shared.checked_by_orchestrator.insert(record),
            false => self.shared.checked_by_orchestrator.remove(&record),
        };
    }

    /// The health check of a record set: whether the load balancer has a live backend of its first
    /// role. A provider's own check of an ingress only connects.
    fn probe_of(&mut self, record: &ResourceId) -> DnsProbe {
        let spec = &self.manifest.spec;
        let name = record.as_str().rsplit('/').next().unwrap_or_default();
        let leads = |dns: &&manifest::Dns| dns.full_names().any(|known| known == name);
        let lb = spec.dns.iter().find(leads).and_then(|dns| {
            let lb = spec
                .load_balancers
                .iter()
                .find(|lb| lb.name == dns.load_balancer)?;
            let by_provider = dns.health_check.is_some_and(|check| check.by_provider);
            (!by_provider || lb.roles.iter().any(|role| role.kind == LbKind::Api)).then_some(lb)
        });
        let role = lb.and_then(|lb| Some(format!("{}/{}", lb.name, lb.roles.first()?.name)));
        role.map_or(DnsProbe::Handshake, |role| DnsProbe::LiveBackend {
            role: self.role_number(&role),
        })
    }

    /// Record sets of the manifest take the place of those that it no longer has.
    pub(super) fn replace_old_names(&mut self) {
        let wanted: BTreeSet<_> = record_ids(&self.manifest).collect();
        let records = self.records.iter();
        let records = records.map(|(id, record)| (wanted.contains(id), *record));
        let (new, old): (Vec<_>, Vec<_>) = records.partition(|(wanted, _)| *wanted);
        let mut by_name: BTreeMap<&str, Vec<u16>> = BTreeMap::new();
        for id in &wanted {
            let name = id.as_str().rsplit('/').next().unwrap_or_default();
            let records = by_name.entry(name).or_default();
            records.extend(self.records.get(id));
        }
        self.traffic.share_names(by_name.into_values().collect());
        self.with_traffic(|traffic, env| {
            for (_, old) in old {
                for (_, new) in &new {
                    traffic.replace_record(env, old, *new);
                }
            }
        });
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::world::mesh::tests::new_world;
    use quorate_engine::engine::Mode;
    use std::sync::Arc;

    #[test]
    fn a_providers_own_check_of_an_ingress_only_connects() {
        let mut world = new_world(1, Mode::Apply);
        let only_connects = |world: &mut SimWorld| {
            ["shop/cf/api.shop.example.com", "shop/cf/www.example.com"]
                .map(|record| world.probe_of(&ResourceId::new(record)) == DnsProbe::Handshake)
        };
        assert_eq!(only_connects(&mut world), [false, false]);
        for dns in &mut Arc::make_mut(&mut world.manifest).spec.dns {
            dns.health_check.as_mut().expect("checked").by_provider = true;
        }
        assert_eq!(only_connects(&mut world), [false, true]);
    }
}
