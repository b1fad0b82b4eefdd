//! The machine types that suit a node group, with their allocatable resources and their prices.
//!
//! Only types with at least 2 CPUs and 4 GiB are considered, and neither burstable nor spot machines.

use super::demand::GroupDemand;
use crate::data::{BilledItem, Currency, OtherPrice, PlanningData};
use crate::price::pool_disks;
use quorate_impact::{GPU, NodeGroup};
use quorate_manifest::manifest::{Disk, Manifest, NodePool, ProviderKind, Taint, TaintEffect};
use quorate_manifest::units::Bytes;
use quorate_model::catalog;
use quorate_model::scheduling::{NodeSite, pool_node};
use quorate_placement::{self as placement, Node, ResourceList, label};

/// The space for the operating system and for images on a boot disk, in GiB.
const SYSTEM_GIB: u64 = 20;
/// The price of a GiB is derived from a disk of this size.
const SAMPLE_GIB: u64 = 128;

/// A machine type in a region.
#[derive(Debug)]
pub(super) struct MachineOffer {
    /// The index of its failure domain.
    pub(super) domain: usize,
    pub(super) kind: ProviderKind,
    pub(super) pool: NodePool,
    /// What the system and the DaemonSets leave for workloads.
    pub(super) room: ResourceList,
    /// The monthly price in euros, with the boot disk and the address.
    pub(super) price: f64,
    /// The monthly price of a GiB on an additional disk.
    pub(super) gib_price: f64,
}

impl MachineOffer {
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

/// Lists the offers. A type is left out if one in the same region has as much room and costs no more.
pub(super) fn offers(
    manifest: &Manifest,
    group: &NodeGroup,
    demand: &GroupDemand,
    domains: &[Vec<NodePool>],
    data: &PlanningData,
) -> Vec<MachineOffer> {
    let mut offers: Vec<MachineOffer> = Vec::new();
    let sites = domains
        .iter()
        .enumerate()
        .flat_map(|(at, sites)| sites.iter().map(move |it| (at, it)));
    for (domain, site) in sites {
        let provider = manifest
            .spec
            .providers
            .iter()
            .find(|it| it.name == site.provider);
        let kind = provider.expect("the manifest has every provider").kind;
        let (region, first) = (site.region.as_deref().unwrap_or_default(), offers.len());
        let rows = data.machines.in_region(kind, region);
        let mut rows = Vec::from_iter(rows.map(|it| {
            (
                data.exchange(it.monthly, it.currency, Currency::Eur),
                &it.machine_type,
            )
        }));
        rows.sort_by(|a, b| a.0.total_cmp(&b.0));
        for (price, name) in rows {
            let Some(pool) = pool_of(kind, name, site, group, demand) else {
                continue;
            };
            let mut offer = MachineOffer {
                domain,
                kind,
                pool,
                room: ResourceList::default(),
                price,
                gib_price: 0.0,
            };
            let node = offer.node(manifest, "offer", region);
            let is_as_large = |other: &MachineOffer| {
                demand
                    .resources
                    .keys()
                    .all(|it| other.room.get(it) >= node.allocatable.get(it))
            };
            if node.labels[label::ARCH] == group.architecture()
                && !offers[first..].iter().any(is_as_large)
                && runs_daemons(manifest, kind, name, &node)
            {
                offer.room = node.allocatable;
                add_other_prices(&mut offer, data);
                offers.push(offer);
            }
        }
    }
    offers
}

/// A DaemonSet's pod that does not fit takes no room, so that a machine which is too small would seem to have more.
fn runs_daemons(manifest: &Manifest, kind: ProviderKind, name: &str, node: &Node) -> bool {
    let mut cluster = placement::Cluster::default();
    let id = cluster.add_node(node.clone());
    let mut daemons = Vec::from_iter(&manifest.spec.daemon_sets);
    daemons.retain(|pod| {
        let template = cluster.add_template(placement::PodTemplate::clone(pod));
        cluster.is_eligible(template, id)
    });
    let whole = quorate_model::scheduling::allocatable(manifest, catalog::machine(kind, name));
    [ResourceList::CPU, ResourceList::MEMORY]
        .into_iter()
        .all(|resource| {
            let requests = daemons.iter().map(|it| it.requests.get(resource));
            requests.fold(node.allocatable.get(resource), u64::saturating_add)
                <= whole.get(resource)
        })
}

/// Returns a pool of this type, unless the type is unsuitable.
fn pool_of(
    kind: ProviderKind,
    name: &str,
    site: &NodePool,
    group: &NodeGroup,
    demand: &GroupDemand,
) -> Option<NodePool> {
    let size =
        catalog::machine(kind, name).filter(|it| it.cpu.0 >= 2_000 && it.memory.0 >= 4 << 30)?;
    let is_retired = catalog::successor(kind, name, site.region.as_deref()?).is_some();
    if is_retired || is_excluded(kind, name) || has_one_gpu(kind, name) != group.has_gpus {
        return None;
    }
    let scratch = demand.get(ResourceList::EPHEMERAL_STORAGE);
    let share = (size.cpu.0 as f64 / demand.get(ResourceList::CPU).total).min(1.0);
    // The kubelet keeps a tenth of the disk free.
    let scratch_gib = (((scratch.total * share).max(scratch.largest) / 0.9) as u64) >> 30;
    let is_adjustable = matches!(
        kind,
        ProviderKind::Aws
            | ProviderKind::Gcp
            | ProviderKind::Azure
            | ProviderKind::Exoscale
            | ProviderKind::Oci
            | ProviderKind::Verda
    );
    // OCI has no smaller boot volume.
    let least_gib = match kind {
        ProviderKind::Oci => catalog::DEFAULT_BOOT_GIB,
        _ => 0,
    };
    let taints = group.taints.iter().map(|it| Taint {
        key: it.key.clone(),
        value: it.value.clone(),
        effect: match it.effect {
            placement::TaintEffect::NoSchedule => TaintEffect::NoSchedule,
            placement::TaintEffect::PreferNoSchedule => TaintEffect::PreferNoSchedule,
            placement::TaintEffect::NoExecute => TaintEffect::NoExecute,
        },
    });
    Some(NodePool {
        machine_type: Some(name.to_owned()),
        labels: group.labels.clone(),
        taints: taints.collect(),
        extended_resources: group
            .has_gpus
            .then(|| (GPU.to_owned(), 1))
            .into_iter()
            .collect(),
        system_disk: (is_adjustable && scratch_gib > SYSTEM_GIB)
            .then_some(Bytes((scratch_gib + SYSTEM_GIB).max(least_gib) << 30)),
        ..site.clone()
    })
}

/// Burstable types cannot sustain the CPU that pods request. The price lists do not say where DigitalOcean and
/// Exoscale have GPUs.
fn is_excluded(kind: ProviderKind, name: &str) -> bool {
    match kind {
        ProviderKind::Aws => name.starts_with('t') || name.contains("-flex"),
        ProviderKind::Azure => name.starts_with("Standard_B"),
        ProviderKind::Digitalocean | ProviderKind::Exoscale => name.starts_with("gpu"),
        _ => false,
    }
}

/// Whether a type of the built-in price lists has exactly one NVIDIA GPU.
fn has_one_gpu(kind: ProviderKind, name: &str) -> bool {
    match kind {
        ProviderKind::Aws => matches!(
            name.split_once('.'),
            Some((
                "g4dn" | "g5" | "g6" | "g6e",
                "xlarge" | "2xlarge" | "4xlarge" | "8xlarge"
            ))
        ),
        ProviderKind::Gcp => matches!(
            name.strip_prefix("g2-standard-"),
            Some("4" | "8" | "16" | "32")
        ),
        ProviderKind::Azure => matches!(
            name.strip_prefix("Standard_NC"),
            Some("4as_T4_v3" | "8as_T4_v3" | "16as_T4_v3" | "24ads_A100_v4" | "40ads_H100_v5")
        ),
        ProviderKind::Verda => name.starts_with('1'),
        ProviderKind::Cloudrift => matches!(name.rsplit_once('.'), Some((_, "1"))),
        _ => false,
    }
}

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
    offer.price += euros(
        data.other_price(kind, BilledItem::Address, None, region),
        0.0,
    );
    for disk in pool_disks(kind, &pool, data) {
        let price = euros(
            data.other_price(kind, BilledItem::Disk, disk.disk_type.as_deref(), region),
            disk.gb,
        );
        match disk.boot {
            true => offer.price += price,
            false => offer.gib_price = price / SAMPLE_GIB as f64,
        }
    }
}
