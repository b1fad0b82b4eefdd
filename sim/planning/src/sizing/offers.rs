//! The machines that a node group can have, with their allocatable resources and their prices.

use super::demand::GroupDemand;
use super::{hosts, machine_types};
use crate::data::{BilledItem, Currency, OtherPrice, PlanningData};
use crate::price::pool_disks;
use quorate_impact::NodeGroup;
use quorate_manifest::manifest::{Disk, Manifest, NodePool, ProviderKind};
use quorate_manifest::units::Bytes;
use quorate_model::catalog;
use quorate_model::scheduling::{NodeSite, allocatable, pool_node, pool_size};
use quorate_placement::{self as placement, Node, ResourceList, label};

/// The price of a GiB of disk space is derived from a disk of this size.
const SAMPLE_GIB: u64 = 128;

/// A machine type in a region, or a size of the existing hosts.
#[derive(Debug)]
pub(super) struct MachineOffer {
    /// The index of the failure domain that offers this machine.
    pub(super) domain: usize,
    pub(super) kind: ProviderKind,
    pub(super) pool: NodePool,
    /// The resources that remain for workloads after system reservations and DaemonSets.
    pub(super) allocatable: ResourceList,
    /// The monthly price in euros, with the boot disk and the address.
    pub(super) price: f64,
    /// The monthly price of a GiB on an additional disk.
    pub(super) gib_price: f64,
}

impl MachineOffer {
    /// Returns the number of machines if they are existing hosts.
    pub(super) fn fixed_count(&self) -> Option<u32> {
        Some(self.pool.hosts.len() as u32).filter(|it| *it > 0)
    }

    pub(super) fn zones(&self) -> Vec<&str> {
        let region = self.pool.region.as_deref().unwrap_or_default();
        match catalog::region(self.kind, region) {
            Some(known) if !known.zones.is_empty() => known.zones.clone(),
            _ => vec![region],
        }
    }

    pub(super) fn node(&self, manifest: &Manifest, machine: &str, zone: &str) -> Node {
        let region = self.pool.region.as_deref().unwrap_or_default();
        pool_node(
            manifest,
            &self.pool,
            &NodeSite {
                machine,
                region,
                zone,
                machine_type: None,
            },
        )
    }
}

/// Lists the offers. A type is omitted if another in the same region has as much capacity and costs no more.
pub(super) fn offers(
    manifest: &Manifest,
    group: &NodeGroup,
    demand: &GroupDemand,
    domains: &[Vec<NodePool>],
    data: &PlanningData,
) -> Vec<MachineOffer> {
    let mut offers: Vec<MachineOffer> = Vec::new();
    let templates = domains
        .iter()
        .enumerate()
        .flat_map(|(at, templates)| templates.iter().map(move |it| (at, it)));
    for (domain, template) in templates {
        let provider = manifest
            .spec
            .providers
            .iter()
            .find(|it| it.name == template.provider);
        let kind = provider.expect("the manifest has every provider").kind;
        let (region, region_start) = (template.region.as_deref().unwrap_or_default(), offers.len());
        let mut pools = if template.hosts.is_empty() {
            machine_types::pools(kind, template, group, demand, data)
        } else {
            hosts::sizes(template, group)
        };
        pools.sort_by(|a, b| a.0.total_cmp(&b.0));
        for (price, pool) in pools {
            let mut offer = MachineOffer {
                domain,
                kind,
                pool,
                allocatable: ResourceList::default(),
                price,
                gib_price: 0.0,
            };
            let node = offer.node(manifest, "offer", region);
            let is_as_large = |other: &MachineOffer| {
                demand
                    .resources
                    .keys()
                    .all(|it| other.allocatable.get(it) >= node.allocatable.get(it))
            };
            if node.labels[label::ARCH] == group.architecture()
                && !offers[region_start..].iter().any(is_as_large)
                && fits_daemon_sets(manifest, &offer.pool, &node)
            {
                offer.allocatable = node.allocatable;
                add_other_prices(&mut offer, data);
                offers.push(offer);
            }
        }
    }
    offers
}

/// Whether all DaemonSet pods fit on the node. A pod that does not fit uses no capacity, so without this check a small
/// machine would seem larger.
fn fits_daemon_sets(manifest: &Manifest, pool: &NodePool, node: &Node) -> bool {
    let mut cluster = placement::Cluster::default();
    let id = cluster.add_node(node.clone());
    let mut daemons = Vec::from_iter(&manifest.spec.daemon_sets);
    daemons.retain(|pod| {
        let template = cluster.add_template(placement::PodTemplate::clone(pod));
        cluster.is_eligible(template, id)
    });
    let total = allocatable(manifest, pool_size(manifest, pool, None));
    [ResourceList::CPU, ResourceList::MEMORY]
        .into_iter()
        .all(|resource| {
            let requests = daemons.iter().map(|it| it.requests.get(resource));
            requests.fold(node.allocatable.get(resource), u64::saturating_add)
                <= total.get(resource)
        })
}

/// Adds the prices of the public address and the boot disk to an offer, and sets its `gib_price`.
fn add_other_prices(offer: &mut MachineOffer, data: &PlanningData) {
    let (kind, mut pool) = (offer.kind, offer.pool.clone());
    pool.disks.extend(kind.adds_disks().then_some(Disk {
        size: Bytes(SAMPLE_GIB << 30),
    }));
    let region = pool.region.as_deref();
    let euros = |row: Option<&OtherPrice>, gb: f64| {
        row.map_or(0.0, |it| {
            data.exchange(it.monthly, it.currency, Currency::Eur) * if it.per_gb { gb } else { 1.0 }
        })
    };
    if !pool.is_private() {
        let address = data.other_price(kind, BilledItem::Address, None, region);
        offer.price += euros(address, 0.0);
    }
    for disk in pool_disks(kind, &pool, data) {
        let price = euros(
            data.other_price(kind, BilledItem::Disk, disk.disk_type.as_deref(), region),
            disk.gb,
        );
        if disk.boot {
            offer.price += price
        } else {
            offer.gib_price = price / SAMPLE_GIB as f64
        }
    }
}
