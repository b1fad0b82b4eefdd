//! The traffic of replicated storage: replicating writes, and rebuilding lost replicas.

use super::flows::{PodMachine, TrafficModel};
use super::traffic::{TrafficPurpose, TrafficVolumes};
use super::zone::ProviderZone;
use quorate_manifest::manifest::{DataSet, Domain, StorageEngine, Workload};
use quorate_model::resource::ResourceId;
use quorate_model::topology::Node;
use std::collections::BTreeMap;

/// Each zone's share of a set of workers.
type ZoneShares = BTreeMap<ProviderZone, f64>;

impl TrafficModel<'_> {
    /// The remaining nodes that can store a replica.
    fn storage_nodes(&self) -> Vec<&Node> {
        let remaining = self
            .design
            .storage_nodes()
            .filter(|at| self.lost.spares(*at));
        remaining.map(|at| &self.design.nodes()[at]).collect()
    }

    /// The domains that can store a replica, each with the share of its storage nodes in each zone.
    fn storage_domains(&self, spread: Domain) -> BTreeMap<String, ZoneShares> {
        let mut domains: BTreeMap<String, ZoneShares> = BTreeMap::new();
        for node in self.storage_nodes() {
            let zones = domains.entry(node.domain(spread)).or_default();
            *zones.entry(ProviderZone::of(node)).or_default() += 1.0;
        }
        for zones in domains.values_mut() {
            let nodes: f64 = zones.values().sum();
            zones.values_mut().for_each(|share| *share /= nodes);
        }
        domains
    }

    /// Adds the traffic that copies a workload's writes to the replicas of its volumes.
    pub(super) fn add_replication(
        &self,
        workload: &Workload,
        machines: &[PodMachine<'_>],
        pods: u32,
        flows: &mut TrafficVolumes,
    ) {
        let spec = &self.topology().manifest.spec;
        let (Some(data), Some(storage)) = (workload.data, spec.storage_of(workload)) else {
            return;
        };
        let Some(gb) = self.written_gb(workload, data, flows) else {
            return;
        };
        let gb = gb * times_stored(data, pods);
        let domains = self.storage_domains(storage.spread);
        let replicas = (storage.replicas as usize).min(domains.len());
        let other_replicas = replicas.saturating_sub(1) as f64;
        let count = domains.len() as f64;
        let all_shares = weighted_sum(domains.values().map(|zones| (zones, 1.0)));
        for (id, from_zone, share) in machines {
            let gb = gb * share;
            let own_domain = self.domain_of(id, storage.spread);
            let other_shares = subtract_shares(&all_shares, domains.get(&own_domain));
            match storage.engine {
                // One replica is beside the pod if its domain stores any, and the pod's node sends to all others.
                StorageEngine::Longhorn => {
                    let local = f64::from(domains.contains_key(&own_domain));
                    for (to_zone, share) in &other_shares {
                        let gb = gb * (replicas as f64 - local) * share / (count - local);
                        flows.add(
                            (*id, from_zone),
                            Some(to_zone),
                            TrafficPurpose::Replication,
                            gb,
                        );
                    }
                }
                // The pod writes to the primary replica, which sends to the others.
                StorageEngine::RookCeph => {
                    for (to_zone, share) in &other_shares {
                        let gb = gb * share / count;
                        flows.add(
                            (*id, from_zone),
                            Some(to_zone),
                            TrafficPurpose::Replication,
                            gb,
                        );
                    }
                }
            }
        }
        if storage.engine == StorageEngine::RookCeph {
            self.add_primary_traffic(
                &domains,
                &all_shares,
                gb * other_replicas,
                flows,
                storage.spread,
            );
        }
    }

    /// Adds the writes that Ceph's primaries send to the other replicas. Every domain has equally many primaries.
    fn add_primary_traffic(
        &self,
        domains: &BTreeMap<String, ZoneShares>,
        all_shares: &ZoneShares,
        gb: f64,
        flows: &mut TrafficVolumes,
        spread: Domain,
    ) {
        let primaries = self.storage_nodes();
        let count = domains.len() as f64;
        let mut sizes: BTreeMap<String, f64> = BTreeMap::new();
        for node in &primaries {
            *sizes.entry(node.domain(spread)).or_default() += 1.0;
        }
        for node in primaries {
            let (own_domain, zone) = (node.domain(spread), ProviderZone::of(node));
            let sent = gb / count / sizes[&own_domain];
            for (to_zone, share) in subtract_shares(all_shares, domains.get(&own_domain)) {
                let gb = sent * share / (count - 1.0);
                flows.add(
                    (node.id.as_str(), &zone),
                    Some(&to_zone),
                    TrafficPurpose::Replication,
                    gb,
                );
            }
        }
    }

    fn domain_of(&self, id: &str, spread: Domain) -> String {
        let found = self.topology().node(&ResourceId::new(id));
        found.expect("the id is a node's").domain(spread)
    }

    /// The GB that a workload writes to each replica, including the mesh's overhead.
    pub(super) fn written_gb(
        &self,
        workload: &Workload,
        data: DataSet,
        flows: &mut TrafficVolumes,
    ) -> Option<f64> {
        let Some(writes) = data.writes else {
            flows.add_unknown(
                format!("replication of `{}`", workload.name),
                "how much it writes",
                "`data.writes` in the manifest",
            );
            return None;
        };
        Some(self.mesh_gb(writes, data.bytes_per_write()))
    }

    /// The traffic for rebuilding lost replicas: on the remaining domains if there are enough of them for all replicas,
    /// or else on the lost domains when they return.
    pub(super) fn rebuild_traffic(&self, intact: &TrafficModel<'_>) -> TrafficVolumes {
        let mut flows = TrafficVolumes::default();
        let spec = &self.topology().manifest.spec;
        let Some(storage) = &spec.storage else {
            return flows;
        };
        let (left, before) = (
            self.storage_domains(storage.spread),
            intact.storage_domains(storage.spread),
        );
        let lost_count = before.len() - left.len();
        let replicas = (storage.replicas as usize).min(before.len());
        if lost_count == 0 || left.is_empty() {
            return flows;
        }
        let has_enough_domains = left.len() >= replicas;
        let lost_domains = before.iter().filter(|(name, _)| !left.contains_key(*name));
        let target = if has_enough_domains {
            weighted_sum(left.values().map(|zones| (zones, 1.0 / left.len() as f64)))
        } else {
            weighted_sum(lost_domains.map(|(_, zones)| (zones, 1.0 / lost_count as f64)))
        };
        let overhead = self.data.assumption("mesh.overhead").value;
        let senders = self.storage_nodes();
        for workload in &spec.workloads {
            let Some(data) = workload.data.filter(|it| !it.local) else {
                continue;
            };
            let bytes = data.size.0 as f64 * times_stored(data, workload.replicas);
            let share = replicas as f64 * lost_count as f64 / before.len() as f64;
            let gb = bytes * overhead * share / 1e9 / senders.len() as f64;
            for node in &senders {
                for (to_zone, share) in &target {
                    flows.add(
                        (node.id.as_str(), &ProviderZone::of(node)),
                        Some(to_zone),
                        TrafficPurpose::Rebuild,
                        gb * share,
                    );
                }
            }
        }
        flows
    }
}

/// The number of volumes that receive each write. Every pod of a database stores all of its data.
fn times_stored(data: DataSet, pods: u32) -> f64 {
    data.replication.map_or(1.0, |_| f64::from(pods))
}

fn weighted_sum<'a>(parts: impl Iterator<Item = (&'a ZoneShares, f64)>) -> ZoneShares {
    let mut all = ZoneShares::new();
    for (zones, weight) in parts {
        for (zone, share) in zones {
            *all.entry(zone.clone()).or_default() += share * weight;
        }
    }
    all
}

/// The shares of all domains, minus those of one domain.
fn subtract_shares(all: &ZoneShares, own: Option<&ZoneShares>) -> ZoneShares {
    let mut rest = all.clone();
    for (zone, share) in own.into_iter().flatten() {
        if let Some(left) = rest.get_mut(zone) {
            *left = (*left - share).max(0.0);
        }
    }
    rest.retain(|_, share| *share > 1e-12);
    rest
}
