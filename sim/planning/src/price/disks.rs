//! The disks of a month, in the sizes and types in which they are created.

use super::bill::{MonthlyBill, is_own_hardware};
use super::{PriceGroup, PriceLine};
use crate::data::{BilledItem, GIB, OtherPrice, PlanningData, variant_name};
use quorate_manifest::manifest::{NodePool, ProviderKind};
use quorate_model::catalog::billed_disk_type;
use std::collections::BTreeMap;

/// A disk of each machine of a pool.
#[derive(Debug, Clone, PartialEq)]
pub struct PoolDisk {
    /// Whether this is the boot disk.
    pub boot: bool,
    /// The size, in 10⁹ bytes.
    pub gb: f64,
    /// The disk type's name in the vendor's price list, or `None` if all disks have the same price.
    pub disk_type: Option<String>,
}

/// The disks of each machine of a pool that are billed separately from the machine.
#[must_use]
pub fn pool_disks(kind: ProviderKind, pool: &NodePool, data: &PlanningData) -> Vec<PoolDisk> {
    if is_own_hardware(kind) {
        return Vec::new();
    }
    let machine_type = pool.machine_type.as_deref().unwrap_or_default();
    let disk = |boot, gb: f64| PoolDisk {
        boot,
        gb,
        // Rounding errors in the division must not add a GiB.
        disk_type: billed_disk_type(kind, machine_type, (gb / GIB - 1e-6).ceil() as u64),
    };
    let added = pool.disks.iter().map(|added| {
        if kind.adds_disks() {
            // The provider adapters round the size of a disk up to whole GiB.
            disk(false, kind.disk_gib(added.size) as f64 * GIB)
        } else {
            disk(false, added.size.0 as f64 / 1e9)
        }
    });
    let boot = boot_gb(kind, pool, data).map(|gb| disk(true, gb));
    boot.into_iter().chain(added).collect()
}

/// The size of a boot disk, or `None` if the machine's price includes it.
fn boot_gb(kind: ProviderKind, pool: &NodePool, data: &PlanningData) -> Option<f64> {
    let is_billed_separately = matches!(
        kind,
        ProviderKind::Aws
            | ProviderKind::Gcp
            | ProviderKind::Azure
            | ProviderKind::Oci
            | ProviderKind::Exoscale
            | ProviderKind::Verda
    );
    // With `systemDisk`, an OpenStack server boots from a volume instead of its flavor's disk.
    let is_volume =
        is_billed_separately || matches!(kind, ProviderKind::Openstack | ProviderKind::Ovh);
    if let Some(size) = pool.system_disk.filter(|_| is_volume) {
        return Some(kind.disk_gib(size) as f64 * GIB);
    }
    let size = is_billed_separately
        .then(|| data.assumption(&format!("disk.boot.{}", variant_name(&kind))))?;
    Some(size.value * if size.unit == "GiB" { GIB } else { 1.0 })
}

/// Disks that are one item of the bill.
struct DiskItem<'a> {
    kind: ProviderKind,
    region: &'a str,
    disk_type: Option<String>,
    /// The item's name in the list of unpriced items.
    unpriced_name: String,
    disk_months: f64,
    gb_months: f64,
}

impl MonthlyBill<'_> {
    /// Adds the disks of these pools. Each pool comes with its machine-months.
    pub(super) fn add_disks(&mut self, pools: &[(&NodePool, f64)]) {
        let mut items = BTreeMap::<(bool, &str, String), DiskItem<'_>>::new();
        for &(pool, months) in pools {
            let kind = self.kind(&pool.provider);
            let region = pool.region.as_deref().unwrap_or_default();
            for disk in pool_disks(kind, pool, self.data) {
                let type_note = disk.disk_type.as_ref().map(|name| format!(" ({name})"));
                let (name, type_note) = (&pool.name, type_note.unwrap_or_default());
                let (what, unpriced_name) = if disk.boot {
                    (
                        format!("boot disks{type_note} in {region}, one for each machine"),
                        format!("boot disks{type_note} in {region}"),
                    )
                } else {
                    (
                        format!("{name}: additional disks{type_note}"),
                        format!("disks{type_note} of {name} in {region}"),
                    )
                };
                let item = items.entry((disk.boot, pool.provider.as_str(), what));
                let item = item.or_insert(DiskItem {
                    kind,
                    region,
                    disk_type: disk.disk_type,
                    unpriced_name,
                    disk_months: 0.0,
                    gb_months: 0.0,
                });
                item.disk_months += months;
                item.gb_months += disk.gb * months;
            }
        }
        for ((_, provider, what), item) in items {
            self.add_disk_line(provider, what, item);
        }
    }

    fn add_disk_line(&mut self, provider: &str, what: String, item: DiskItem<'_>) {
        let (kind, region, disk_type) = (item.kind, item.region, item.disk_type.as_deref());
        let data = self.data;
        let price_of =
            |disk_type| data.other_price(kind, BilledItem::Disk, disk_type, Some(region));
        // If a provider has disk types, a price row without a type can only come from the user, so it takes priority.
        let price = price_of(None).or_else(|| price_of(disk_type));
        if price.is_none() {
            let (word, name) = (variant_name(&kind), OtherPrice::disk_item(disk_type));
            let fix =
                format!("a row of `prices.csv` with provider {word}, region {region}, item {name}");
            self.add_unknown(item.unpriced_name, fix);
        }
        self.lines.push(PriceLine {
            group: PriceGroup::Disks,
            provider: provider.to_owned(),
            what,
            quantity: item.gb_months,
            unit: "GB-months",
            amount: price.map(|row| {
                if row.per_gb {
                    row.monthly * item.gb_months
                } else {
                    row.monthly * item.disk_months
                }
            }),
            currency: price.map(|row| row.currency),
            steps: Vec::new(),
            purpose: None,
            rows: price.map(OtherPrice::to_used_row).into_iter().collect(),
        });
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use quorate_manifest::units::Bytes;

    #[test]
    fn system_disk_is_billed_unless_the_machine_type_includes_it() {
        let pool = NodePool {
            machine_type: Some("Standard_D2s_v5".to_owned()),
            system_disk: Some(Bytes(100 << 30)),
            ..NodePool::default()
        };
        let data = PlanningData::built_in();
        let billed = |kind| pool_disks(kind, &pool, &data);
        let disk = |name: Option<&str>| PoolDisk {
            boot: true,
            gb: 100.0 * GIB,
            disk_type: name.map(str::to_owned),
        };
        assert_eq!(billed(ProviderKind::Azure), [disk(Some("P10"))]);
        assert_eq!(billed(ProviderKind::Ovh), [disk(None)]);
        assert!(billed(ProviderKind::Hetzner).is_empty());
    }
}
