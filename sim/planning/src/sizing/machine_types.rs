//! The machine types of a price list that suit a node group, each as a pool with the system disk that it needs.
//!
//! Only types with at least 2 CPUs and 4 GiB are considered, and neither burstable nor spot machines.

use super::demand::GroupDemand;
use crate::data::{Currency, PlanningData};
use quorate_impact::{GPU, NodeGroup};
use quorate_manifest::manifest::{NodePool, ProviderKind, Resources, Taint, TaintEffect};
use quorate_manifest::units::Bytes;
use quorate_model::catalog;
use quorate_placement::{self as placement, ResourceList};

/// The space for the operating system and for images on a boot disk, in GiB.
const SYSTEM_GIB: u64 = 20;
/// The largest boot disk that an image with a master boot record can use, in GiB.
const MAX_BOOT_GIB: u64 = 2_047;

/// Returns a pool of each suitable type, with the monthly price of one machine in euros.
pub(super) fn pools(
    kind: ProviderKind,
    template: &NodePool,
    group: &NodeGroup,
    demand: &GroupDemand,
    data: &PlanningData,
) -> Vec<(f64, NodePool)> {
    let region = template.region.as_deref().unwrap_or_default();
    let rows = data.machines.in_region(kind, region);
    let pools = rows.filter_map(|it| {
        let pool = pool_of(kind, &it.machine_type, template, group, demand)?;
        Some((data.exchange(it.monthly, it.currency, Currency::Eur), pool))
    });
    pools.collect()
}

/// The GiB that the pods of one machine need on its boot disk: their ephemeral storage, and their local volumes.
fn data_gib(size: Resources, demand: &GroupDemand) -> u64 {
    let scratch = demand.get(ResourceList::EPHEMERAL_STORAGE);
    let share = (size.cpu.0 as f64 / demand.get(ResourceList::CPU).total).min(1.0);
    let bytes = (scratch.total * share).max(scratch.largest) + demand.local_bytes;
    // The kubelet keeps a tenth of the disk free.
    ((bytes / 0.9) as u64) >> 30
}

/// Returns a pool of this type, unless the type is unsuitable.
fn pool_of(
    kind: ProviderKind,
    type_name: &str,
    template: &NodePool,
    group: &NodeGroup,
    demand: &GroupDemand,
) -> Option<NodePool> {
    let size = catalog::machine(kind, type_name)
        .filter(|it| it.cpu.0 >= 2_000 && it.memory.0 >= 4 << 30)?;
    let is_retired = catalog::successor(kind, type_name, template.region.as_deref()?).is_some();
    if is_retired || is_excluded(kind, type_name) || has_one_gpu(kind, type_name) != group.has_gpus
    {
        return None;
    }
    let needed_gib = data_gib(size, demand);
    let has_volumes = demand.local_bytes > 0.0;
    let max_gib = kind
        .included_disk(type_name)
        .map_or(MAX_BOOT_GIB, |it| it.0 >> 30);
    if has_volumes && needed_gib + SYSTEM_GIB > max_gib {
        return None;
    }
    let is_adjustable = matches!(
        kind,
        ProviderKind::Aws
            | ProviderKind::Gcp
            | ProviderKind::Azure
            | ProviderKind::Exoscale
            | ProviderKind::Oci
            | ProviderKind::Verda
    );
    // These providers do not offer a smaller boot volume.
    let min_gib = match kind {
        ProviderKind::Oci | ProviderKind::Verda => catalog::DEFAULT_BOOT_GIB,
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
        machine_type: Some(type_name.to_owned()),
        labels: group.labels.clone(),
        taints: taints.collect(),
        extended_resources: group
            .has_gpus
            .then(|| (GPU.to_owned(), 1))
            .into_iter()
            .collect(),
        system_disk: (is_adjustable && (has_volumes || needed_gib > SYSTEM_GIB)).then_some(Bytes(
            (needed_gib.max(SYSTEM_GIB) + SYSTEM_GIB).max(min_gib) << 30,
        )),
        ..template.clone()
    })
}

/// Whether a type is burstable, and so cannot sustain the CPU that pods request, or is a GPU type of DigitalOcean or
/// Exoscale, whose price lists do not say which regions have GPUs.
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
