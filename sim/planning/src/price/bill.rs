//! The items of a month other than traffic: machines, disks, addresses, DNS zones.

use super::{PriceGroup, PriceLine, UnknownPrice};
use crate::data::{
    BilledItem, Currency, MONTH_HOURS, MachinePrice, OtherPrice, PlanningData, word,
};
use quorate_engine::manifest::{Manifest, NodePool, ProviderKind, Role};
use std::collections::{BTreeMap, BTreeSet};

/// The items that have been added so far.
pub(super) struct MonthlyBill<'a> {
    pub(super) manifest: &'a Manifest,
    pub(super) data: &'a PlanningData,
    pub(super) lines: Vec<PriceLine>,
    pub(super) unknown: BTreeSet<UnknownPrice>,
}

/// The machines of each pool in a month, in machine-months.
pub(super) type PoolSizes = BTreeMap<String, f64>;

/// Machines of each pool. Growing pools for which `bursting` is true have their largest size for so
/// many hours, and their smallest size for the rest.
pub(super) fn pool_sizes(
    manifest: &Manifest,
    bursting: impl Fn(&NodePool) -> bool,
    hours: f64,
) -> PoolSizes {
    let size = |pool: &NodePool| {
        let fixed = pool.count.unwrap_or(0).max(pool.hosts.len() as u32);
        let Some(bounds) = pool.autoscale else {
            return f64::from(fixed);
        };
        let share = if bursting(pool) {
            hours / MONTH_HOURS
        } else {
            0.0
        };
        f64::from(bounds.min) + f64::from(bounds.max - bounds.min) * share
    };
    let pools = manifest.spec.node_pools.iter();
    pools.map(|pool| (pool.name.clone(), size(pool))).collect()
}

impl MonthlyBill<'_> {
    fn kind(&self, provider: &str) -> ProviderKind {
        let providers = &self.manifest.spec.providers;
        let found = providers.iter().find(|one| one.name == provider);
        found.expect("the checked manifest has every provider").kind
    }

    fn unknown(&mut self, what: String, fix: String) {
        self.unknown.insert(UnknownPrice { what, fix });
    }

    /// Adds all items for pools of these sizes, and the DNS zones.
    pub(super) fn fixed(&mut self, sizes: &PoolSizes) {
        let manifest = self.manifest;
        let pools = || {
            manifest
                .spec
                .node_pools
                .iter()
                .map(|pool| (pool, sizes[&pool.name]))
        };
        for (pool, size) in pools().filter(|(_, size)| *size > 0.0) {
            self.machines(pool, size);
            self.disks(pool, size);
        }
        let mut addresses: BTreeMap<&str, f64> = BTreeMap::new();
        let mut boots: BTreeMap<(&str, &str), f64> = BTreeMap::new();
        for (pool, size) in pools().filter(|(_, size)| *size > 0.0) {
            *addresses.entry(&pool.provider).or_default() += size;
            let region = pool.region.as_deref().unwrap_or("");
            *boots.entry((&pool.provider, region)).or_default() += size;
        }
        for (place, count) in boots {
            self.boot_disks(place, count);
        }
        for (provider, count) in addresses {
            self.addresses(provider, count);
        }
        let zones: BTreeSet<(&str, &str)> = manifest
            .spec
            .dns
            .iter()
            .map(|dns| (dns.provider.as_str(), dns.zone.as_str()))
            .collect();
        for (provider, zone) in zones {
            self.zone(provider, zone);
        }
        self.lines.sort_by_key(|line| line.group);
    }

    fn machines(&mut self, pool: &NodePool, size: f64) {
        let kind = self.kind(&pool.provider);
        let region = pool.region.as_deref();
        // Existing machines have no type: a row of the tables may have the name of their pool.
        let name = pool.machine_type.as_deref().unwrap_or(&pool.name);
        let fits = |there: Option<&str>| match (there, region) {
            (None, _) => true,
            (Some(there), Some(here)) => there.eq_ignore_ascii_case(here),
            (Some(there), None) => there == pool.provider,
        };
        let mut rows: Vec<_> = self.data.machines.iter().collect();
        rows.retain(|row| row.provider == kind && row.machine_type.eq_ignore_ascii_case(name));
        rows.retain(|row| fits(row.region.as_deref()));
        let row = rows.into_iter().max_by_key(|row| row.region.is_some());
        let price = row.and_then(|row| match pool.spot {
            true => row.spot_monthly,
            false => Some(row.monthly),
        });
        let place = region.map_or_else(String::new, |region| format!(" in {region}"));
        let spot = if pool.spot { ", spot" } else { "" };
        let what = format!("{}: {name}{place}{spot}", pool.name);
        if price.is_none() {
            let column = if pool.spot { "spot_price" } else { "price" };
            let word = word(&kind);
            let region = region.map_or_else(String::new, |region| format!(" region {region},"));
            self.unknown(
                format!("machines of {what}"),
                format!(
                    "`{column}` in `machines.csv` with provider {word},{region} machine_type {name}"
                ),
            );
        }
        let role = |role| pool.roles.contains(&role);
        let group = if role(Role::ControlPlane) {
            PriceGroup::ControlPlane
        } else if role(Role::Worker) {
            PriceGroup::Workers
        } else if role(Role::LoadBalancer) {
            PriceGroup::LoadBalancers
        } else {
            PriceGroup::OtherMachines
        };
        let known = row.filter(|_| price.is_some());
        self.lines.push(PriceLine {
            group,
            provider: pool.provider.clone(),
            what,
            quantity: size,
            unit: "machine-months",
            amount: price.map(|price| price * size),
            currency: known.map(|row| row.currency),
            steps: Vec::new(),
            rows: known.map(MachinePrice::used).into_iter().collect(),
        });
    }

    /// The price of an item, the region's own if there is one.
    fn other(
        &self,
        kind: ProviderKind,
        item: BilledItem,
        region: Option<&str>,
    ) -> Option<OtherPrice> {
        let here = |row: &&OtherPrice| match (&row.region, region) {
            (None, _) => true,
            (Some(there), Some(here)) => there.eq_ignore_ascii_case(here),
            (Some(_), None) => false,
        };
        let rows = self.data.others.iter();
        let fit = rows
            .filter(|row| row.provider == kind && row.item == item)
            .filter(here);
        fit.max_by_key(|row| row.region.is_some()).cloned()
    }

    fn item(
        &mut self,
        group: PriceGroup,
        (provider, what): (&str, String),
        (quantity, unit): (f64, &'static str),
        price: Option<OtherPrice>,
    ) {
        self.lines.push(PriceLine {
            group,
            provider: provider.to_owned(),
            what,
            quantity,
            unit,
            amount: price.as_ref().map(|row| row.monthly * quantity),
            currency: price.as_ref().map(|row| row.currency),
            steps: Vec::new(),
            rows: price.iter().map(OtherPrice::used).collect(),
        });
    }

    fn disks(&mut self, pool: &NodePool, size: f64) {
        let kind = self.kind(&pool.provider);
        let bytes: u64 = pool.disks.iter().map(|disk| disk.size.0).sum();
        // The disks of existing machines belong to the user.
        if bytes == 0 || is_own_hardware(kind) {
            return;
        }
        let region = pool.region.as_deref().unwrap_or("");
        let unpriced = format!("disks of {} in {region}", pool.name);
        let price = self.disk_price(kind, region, &unpriced);
        let what = format!("{}: additional disks", pool.name);
        let gb = bytes as f64 / 1e9 * size;
        self.item(
            PriceGroup::Disks,
            (&pool.provider, what),
            (gb, "GB-months"),
            price,
        );
    }

    /// Adds boot disks where the provider bills them separately, in the size of its Debian image.
    fn boot_disks(&mut self, (provider, region): (&str, &str), count: f64) {
        let kind = self.kind(provider);
        let apart = matches!(
            kind,
            ProviderKind::Aws | ProviderKind::Gcp | ProviderKind::Azure | ProviderKind::Oci
        );
        if !apart {
            return;
        }
        let size = format!("disk.boot.{}", word(&kind));
        let gb = self.data.assumption(&size).value * count;
        let what = format!("boot disks in {region}, one for each machine");
        let price = self.disk_price(kind, region, &what);
        self.item(
            PriceGroup::Disks,
            (provider, what),
            (gb, "GB-months"),
            price,
        );
    }

    /// The price of a GB in a region. Without one, `what` is listed as unknown.
    fn disk_price(&mut self, kind: ProviderKind, region: &str, what: &str) -> Option<OtherPrice> {
        let price = self.other(kind, BilledItem::Disk, Some(region));
        if price.is_none() {
            let word = word(&kind);
            let row =
                format!("a row of `prices.csv` with provider {word}, region {region}, item disk");
            self.unknown(what.to_owned(), row);
        }
        price
    }

    fn addresses(&mut self, provider: &str, count: f64) {
        let kind = self.kind(provider);
        if is_own_hardware(kind) {
            return;
        }
        let price = self.other(kind, BilledItem::Address, None);
        if price.is_none() {
            self.unknown(
                format!("addresses at {provider}"),
                format!(
                    "a row of `prices.csv` with provider {}, item address",
                    word(&kind)
                ),
            );
        }
        let what = "public IPv4 addresses, one for each machine".to_owned();
        let quantity = (count, "address-months");
        self.item(PriceGroup::Addresses, (provider, what), quantity, price);
    }

    fn zone(&mut self, provider: &str, zone: &str) {
        let kind = self.kind(provider);
        // The user's own name servers run on machines that are on the bill already.
        if matches!(kind, ProviderKind::Builtin | ProviderKind::Rfc2136) {
            return;
        }
        let price = self.other(kind, BilledItem::Zone, None);
        if price.is_none() {
            self.unknown(
                format!("zone {zone} at {provider}"),
                format!(
                    "a row of `prices.csv` with provider {}, item zone",
                    word(&kind)
                ),
            );
        }
        self.item(
            PriceGroup::Zones,
            (provider, zone.to_owned()),
            (1.0, "zone-months"),
            price,
        );
    }
}

/// Hardware of the user's, without a monthly rent.
fn is_own_hardware(kind: ProviderKind) -> bool {
    matches!(kind, ProviderKind::Static | ProviderKind::Libvirt)
}

/// The sums of known prices, by currency.
pub(super) fn totals(lines: &[PriceLine]) -> BTreeMap<Currency, f64> {
    let mut totals = BTreeMap::new();
    for line in lines {
        if let (Some(amount), Some(currency)) = (line.amount, line.currency) {
            *totals.entry(currency).or_default() += amount;
        }
    }
    totals
}
