//! The items of a month other than traffic: machines, addresses, DNS zones. The `disks` module adds the disks.

use super::{PriceGroup, PriceLine, UnknownPrice};
use crate::data::{
    BilledItem, Currency, MONTH_HOURS, MachinePrice, OtherPrice, PlanningData, variant_name,
};
use crate::design::Design;
use quorate_manifest::manifest::{Manifest, NodePool, ProviderKind, Role};
use quorate_manifest::units::MoneyCurrency;
use std::collections::{BTreeMap, BTreeSet};

/// A bill under construction: its lines so far, and the items without a price.
pub(super) struct MonthlyBill<'a> {
    pub(super) manifest: &'a Manifest,
    pub(super) data: &'a PlanningData,
    pub(super) lines: Vec<PriceLine>,
    pub(super) unknown: BTreeSet<UnknownPrice>,
}

/// The machines of each pool in a month, in machine-months.
pub(super) type PoolSizes = BTreeMap<String, f64>;

/// Returns the machine-months of each pool. Autoscaled pools for which `bursting` is true have their maximum size for
/// `hours` hours, and the size that their workloads need for the rest of the month.
pub(super) fn pool_sizes(
    design: &Design,
    bursting: impl Fn(&NodePool) -> bool,
    hours: f64,
) -> PoolSizes {
    let size = |at: usize, pool: &NodePool| {
        let fixed = pool.count.unwrap_or(0).max(pool.hosts.len() as u32);
        let Some(bounds) = pool.autoscale else {
            return f64::from(fixed);
        };
        let share = if bursting(pool) {
            hours / MONTH_HOURS
        } else {
            0.0
        };
        let normal_size = design.pool_size(at);
        f64::from(normal_size) + f64::from(bounds.max.saturating_sub(normal_size)) * share
    };
    let pools = design.manifest.spec.node_pools.iter().enumerate();
    pools
        .map(|(at, pool)| (pool.name.clone(), size(at, pool)))
        .collect()
}

/// The name of a pool's machines in the price tables.
fn priced_type(pool: &NodePool) -> String {
    // Existing machines have no type, so a price row may use the name of their pool instead.
    let name = pool.machine_type.as_deref().unwrap_or(&pool.name);
    match &pool.gpus {
        // The name includes the GPUs, because the price of the machine type alone would leave out most of the cost.
        Some(gpus) => format!("{name}+{}x-{}", gpus.count, gpus.kind),
        None => name.to_owned(),
    }
}

/// The monthly price of one machine, if the manifest states it.
fn stated_price(pool: &NodePool) -> Option<(f64, Currency)> {
    let price = pool.monthly_price?;
    let currency = match price.currency {
        MoneyCurrency::Eur => Currency::Eur,
        MoneyCurrency::Usd => Currency::Usd,
    };
    Some((f64::from(price.cents) / 100.0, currency))
}

/// Returns the currency if a provider is the user's own hardware and all its pools set `monthlyPrice`. That price is
/// assumed to include traffic.
pub(super) fn flat_rate_currency(
    manifest: &Manifest,
    provider: &str,
    kind: ProviderKind,
) -> Option<Currency> {
    let pools = manifest
        .spec
        .node_pools
        .iter()
        .filter(|pool| pool.provider == provider);
    let prices: Vec<_> = pools.map(stated_price).collect::<Option<_>>()?;
    prices
        .first()
        .filter(|_| is_own_hardware(kind))
        .map(|price| price.1)
}

impl MonthlyBill<'_> {
    pub(super) fn kind(&self, provider: &str) -> ProviderKind {
        let providers = &self.manifest.spec.providers;
        let found = providers.iter().find(|one| one.name == provider);
        found.expect("the checked manifest has every provider").kind
    }

    pub(super) fn add_unknown(&mut self, what: String, fix: String) {
        self.unknown.insert(UnknownPrice::new(what, fix));
    }

    /// Adds all items for pools of these sizes, and the DNS zones.
    pub(super) fn add_fixed_items(&mut self, sizes: &PoolSizes) {
        let manifest = self.manifest;
        let pools = manifest.spec.node_pools.iter();
        let pools = pools.map(|pool| (pool, sizes[&pool.name]));
        let pools: Vec<_> = pools.filter(|(_, size)| *size > 0.0).collect();
        let mut addresses: BTreeMap<&str, f64> = BTreeMap::new();
        for &(pool, size) in &pools {
            self.add_machines(pool, size);
            if !pool.is_private() {
                *addresses.entry(&pool.provider).or_default() += size;
            }
        }
        self.add_disks(&pools);
        for (provider, count) in addresses {
            self.add_addresses(provider, count);
        }
        let zones: BTreeSet<(&str, &str)> = manifest
            .spec
            .dns
            .iter()
            .map(|dns| (dns.provider.as_str(), dns.zone.as_str()))
            .collect();
        for (provider, zone) in zones {
            self.add_zone(provider, zone);
        }
        self.lines.sort_by_key(|line| line.group);
    }

    fn add_machines(&mut self, pool: &NodePool, size: f64) {
        let kind = self.kind(&pool.provider);
        let region = pool.region.as_deref();
        let name = priced_type(pool);
        let row = self
            .data
            .machines
            .find(kind, region.unwrap_or(&pool.provider), &name);
        let manifest_price = stated_price(pool);
        let row = row.filter(|_| manifest_price.is_none());
        let price = row.and_then(|row| {
            if pool.spot {
                row.spot_monthly
            } else {
                Some(row.monthly)
            }
        });
        let price = price.or(manifest_price.map(|it| it.0));
        let origin = manifest_price.map_or("", |_| ", price assumed in the manifest");
        let location = region.map_or_else(String::new, |region| format!(" in {region}"));
        let spot = if pool.spot { ", spot" } else { "" };
        let what = format!("{}: {name}{location}{spot}{origin}", pool.name);
        if price.is_none() {
            let column = if pool.spot { "spot_price" } else { "price" };
            let word = variant_name(&kind);
            let region = region.map_or_else(String::new, |region| format!(" region {region},"));
            let prefix = match (&pool.machine_type, pool.spot) {
                (None, _) => "the machines of ",
                (Some(_), true) => "spot ",
                (Some(_), false) => "",
            };
            let fix = format!(
                "`{column}` in `machines.csv` with provider {word},{region} machine_type {name}"
            );
            let machine_type = format!("{prefix}{name}{location}");
            self.unknown
                .insert(UnknownPrice::machines(&pool.name, &what, machine_type, fix));
        }
        let has_role = |role| pool.roles.contains(&role);
        let group = if has_role(Role::ControlPlane) {
            PriceGroup::ControlPlane
        } else if has_role(Role::Worker) {
            PriceGroup::Workers
        } else if has_role(Role::LoadBalancer) {
            PriceGroup::LoadBalancers
        } else {
            PriceGroup::OtherMachines
        };
        let priced_row = row.filter(|_| price.is_some());
        self.lines.push(PriceLine {
            group,
            provider: pool.provider.clone(),
            what,
            quantity: size,
            unit: "machine-months",
            amount: price.map(|price| price * size),
            currency: priced_row
                .map(|row| row.currency)
                .or(manifest_price.map(|it| it.1)),
            steps: Vec::new(),
            purpose: None,
            rows: priced_row
                .map(MachinePrice::to_used_row)
                .into_iter()
                .collect(),
        });
    }

    fn add_item(
        &mut self,
        group: PriceGroup,
        provider: &str,
        what: String,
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
            purpose: None,
            rows: price.iter().map(OtherPrice::to_used_row).collect(),
        });
    }

    fn add_addresses(&mut self, provider: &str, count: f64) {
        let kind = self.kind(provider);
        if is_own_hardware(kind) {
            return;
        }
        let price = self
            .data
            .other_price(kind, BilledItem::Address, None, None)
            .cloned();
        if price.is_none() {
            self.add_unknown(
                format!("addresses at {provider}"),
                format!(
                    "a row of `prices.csv` with provider {}, item address",
                    variant_name(&kind)
                ),
            );
        }
        let what = "public IPv4 addresses, one for each machine".to_owned();
        let quantity = (count, "address-months");
        self.add_item(PriceGroup::Addresses, provider, what, quantity, price);
    }

    fn add_zone(&mut self, provider: &str, zone: &str) {
        let kind = self.kind(provider);
        // The user's own name servers run on machines that are already on the bill.
        if matches!(kind, ProviderKind::Builtin | ProviderKind::Rfc2136) {
            return;
        }
        let price = self
            .data
            .other_price(kind, BilledItem::Zone, None, None)
            .cloned();
        if price.is_none() {
            self.add_unknown(
                format!("zone {zone} at {provider}"),
                format!(
                    "a row of `prices.csv` with provider {}, item zone",
                    variant_name(&kind)
                ),
            );
        }
        self.add_item(
            PriceGroup::Zones,
            provider,
            zone.to_owned(),
            (1.0, "zone-months"),
            price,
        );
    }
}

/// Whether the provider is the user's own hardware, which has no monthly rent.
pub(super) fn is_own_hardware(kind: ProviderKind) -> bool {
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
