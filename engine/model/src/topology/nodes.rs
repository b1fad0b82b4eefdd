//! The nodes of a pool, with their numbers and locations.

use super::addresses::AddressAllocator;
use super::numbers::numbers;
use super::{MeshFull, Node, TopologyInputs};
use crate::catalog::{self, ZoneSpread};
use crate::resource::ResourceId;
use quorate_manifest::manifest::{Manifest, NodePool, Provider, Resources, StaticHost};
use std::collections::BTreeSet;

/// No region has more zones than this, so this many machine numbers cover all zones that a pool uses.
const ZONES_MAX: u32 = 12;

fn provider<'a>(manifest: &'a Manifest, name: &str) -> &'a Provider {
    let found = manifest
        .spec
        .providers
        .iter()
        .find(|provider| provider.name == name);
    found.unwrap_or_else(|| panic!("the validated manifest has provider `{name}`"))
}

/// Returns the manifest's existing hosts, each with its machine id and its pool.
pub fn static_hosts(
    manifest: &Manifest,
) -> impl Iterator<Item = (ResourceId, &NodePool, &StaticHost)> {
    let pools = manifest.spec.node_pools.iter();
    pools.flat_map(move |pool| {
        let hosts = pool.numbered_hosts();
        hosts.map(move |(number, host)| (machine_id(manifest, pool, number), pool, host))
    })
}

/// Returns the manifest's existing host with this machine id, if any.
#[must_use]
pub fn static_host<'a>(manifest: &'a Manifest, machine: &ResourceId) -> Option<&'a StaticHost> {
    let mut path = machine.as_str().split('/').skip(1);
    let (pool, number) = (path.next()?, path.next()?.parse::<u32>().ok()?);
    let pool = manifest.spec.node_pools.iter().find(|p| p.name == pool)?;
    let mut hosts = pool.numbered_hosts();
    hosts.find_map(|(it, host)| (it == number).then_some(host))
}

fn machine_id(manifest: &Manifest, pool: &NodePool, number: u32) -> ResourceId {
    ResourceId::new(format!("{}/{}/{number}", manifest.metadata.name, pool.name))
}

/// The id and location of a machine that could be added to a pool.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct FreeSite {
    /// The id that the machine gets.
    pub machine: ResourceId,
    /// Its number in the pool.
    pub number: u32,
    /// Its region.
    pub region: String,
    /// Its zone.
    pub zone: String,
}

/// Returns the next machine that a pool would get in each of its zones.
pub fn free_sites(
    manifest: &Manifest,
    pool_index: usize,
    is_taken: impl Fn(&ResourceId) -> bool,
) -> Vec<FreeSite> {
    let layout = PoolLayout::new(manifest, pool_index);
    let site = |number| FreeSite {
        machine: machine_id(manifest, layout.pool, number),
        number,
        region: layout.region.clone(),
        zone: layout.zone(number),
    };
    let zones: BTreeSet<_> = (1..=ZONES_MAX).map(|it| layout.zone(it)).collect();
    let free = |zone: String| {
        let mut sites = (1..).map(site);
        sites.find(|it| it.zone == zone && !is_taken(&it.machine))
    };
    zones.into_iter().filter_map(free).collect()
}

/// The properties that all nodes of a pool share.
pub(super) struct PoolLayout<'a> {
    manifest: &'a Manifest,
    pool_index: usize,
    pool: &'a NodePool,
    provider: &'a Provider,
    region: String,
    /// The spread of its nodes over zones, used if the pool names no zone.
    zones: ZoneSpread,
    capacity: Option<Resources>,
}

impl<'a> PoolLayout<'a> {
    pub(super) fn new(manifest: &'a Manifest, pool_index: usize) -> Self {
        let pool = &manifest.spec.node_pools[pool_index];
        let provider = provider(manifest, &pool.provider);
        let region = pool.region.clone().unwrap_or_else(|| provider.name.clone());
        let from_catalogue = || {
            let name = pool.machine_type.as_ref()?;
            catalog::machine(provider.kind, name)
        };
        Self {
            zones: ZoneSpread::of(provider.kind, &region, pool.machine_type.as_deref()),
            capacity: pool.capacity.or_else(from_catalogue),
            manifest,
            pool_index,
            pool,
            provider,
            region,
        }
    }

    /// Returns the numbers of the pool's nodes. Existing hosts have the numbers that the manifest gives them.
    pub(super) fn numbers(&self, inputs: &TopologyInputs) -> Vec<(u32, Option<&'a StaticHost>)> {
        let pool = self.pool;
        if !pool.hosts.is_empty() {
            let hosts = pool.numbered_hosts();
            return hosts.map(|(number, host)| (number, Some(host))).collect();
        }
        let size = inputs.size_of(pool) + inputs.surge.get(&pool.name).unwrap_or(&0);
        let prefix = format!("{}/{}/", self.manifest.metadata.name, pool.name);
        let numbers = numbers(&prefix, size, inputs, |number| self.spread_zone(number));
        numbers.into_iter().map(|number| (number, None)).collect()
    }

    /// Returns the zone that a machine number maps to, if the pool names no zone.
    fn spread_zone(&self, number: u32) -> Option<&'static str> {
        let is_automatic = self.pool.zone.is_none() && self.pool.zones.is_empty();
        self.zones.zone(number).filter(|_| is_automatic)
    }

    fn zone(&self, number: u32) -> String {
        let zone = self.pool.zone.as_deref().or(self.spread_zone(number));
        // With several zones, it is not known which one has capacity until the machine is created.
        let zone = zone.filter(|_| self.pool.zones.is_empty());
        zone.unwrap_or(&self.region).to_owned()
    }

    pub(super) fn node(
        &self,
        number: u32,
        host: Option<&StaticHost>,
        addresses: &mut AddressAllocator,
    ) -> Result<Node, MeshFull> {
        let Self { pool, provider, .. } = self;
        let id = machine_id(self.manifest, pool, number);
        Ok(Node {
            mesh_address: addresses.address(&id)?,
            id,
            pool: self.pool_index,
            number,
            provider: provider.name.clone(),
            provider_kind: provider.kind,
            zone: self.zone(number),
            region: self.region.clone(),
            roles: pool.roles.clone(),
            capacity: self.capacity,
            behind_nat: host.map_or(pool.is_private(), |host| host.behind_nat),
            existing: host.map(|host| host.address.clone()),
        })
    }
}
