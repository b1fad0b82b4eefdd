//! The price of a design: a normal month, a month with a failover, and the items that have no price.
//!
//! Totals are lower bounds: items without a price are listed, and never counted as zero. Discounts, taxes, support and
//! staff are not included. Reading order: `flows` (the traffic), `tariff` (its price), `disks`, `bill` (everything
//! else), `month` (a normal month, and one without a provider), `side_by_side` (a month of two designs), `unpriced`
//! (what can be concluded despite unknown prices), `missing` (their names), `section`.

mod agents;
mod bill;
mod copy;
mod databases;
mod disks;
mod existing;
mod flows;
mod missing;
mod month;
mod not_included;
mod replication;
mod requests;
mod section;
mod side_by_side;
mod tariff;
mod totals;
mod traffic;
mod unpriced;
mod zone;

pub(crate) use copy::{copy_price, egress_rate};
pub use disks::{PoolDisk, pool_disks};
pub(crate) use existing::{cloud_of, existing_month};
pub(crate) use missing::missing_in_either;
pub use missing::missing_sentence;
pub(crate) use month::normal_month;
pub(crate) use not_included::not_included;
pub(crate) use section::price_cell;
pub use tariff::TierStep;
pub use traffic::TrafficPurpose;

use crate::data::{AgedRow, Currency, DataDate, PlanningData, STALE_DAYS, UsedRow};
use crate::design::Design;
use crate::routing::preferring_same_provider;
use quorate_manifest::manifest::NodePool;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use std::collections::{BTreeMap, BTreeSet};

/// Options of a price calculation.
#[derive(Debug, Clone, PartialEq)]
pub struct PriceOptions {
    /// The currency for the sum of several currencies.
    pub currency: Currency,
    /// The hours for which the provider is lost in the failover month. `None` uses the assumption `failover.hours`.
    pub failover_hours: Option<f64>,
    /// Today's date, for listing rows of the price tables that are older than 180 days. With `None`, none are listed.
    pub today: Option<DataDate>,
}

impl Default for PriceOptions {
    fn default() -> Self {
        Self {
            currency: Currency::Eur,
            failover_hours: None,
            today: None,
        }
    }
}

impl PriceOptions {
    /// The default options, with the currency that the user has chosen.
    #[must_use]
    pub fn of(data: &PlanningData) -> Self {
        Self {
            currency: data.terms.currency,
            ..Self::default()
        }
    }
}

/// The price of a design.
#[derive(Debug, Clone, PartialEq, Serialize, JsonSchema)]
#[schemars(rename = "Price")]
pub struct DesignPrice {
    /// The currency for the sum of several currencies.
    pub currency: Currency,
    /// A month of 730 hours in which nothing fails.
    pub normal: MonthPrice,
    /// The most expensive month, by known prices, in which one provider is lost; none if there is
    /// only one provider.
    pub failover: Option<FailoverMonth>,
    /// What `trafficDistribution: PreferSameProvider` would save in a normal month, by known prices. It is negative
    /// if the month would cost more, and null if the field is set already or does not apply.
    pub same_provider_saving: Option<f64>,
    /// Discounts for traffic to other providers that the user can ask for; not in the totals.
    pub regimes: Vec<String>,
    /// The rows that were used.
    pub used: Vec<UsedRow>,
    /// Those of them that are old or without a date.
    pub aged: Vec<AgedRow>,
    /// Some machines send their traffic through a NAT, which no total includes.
    #[serde(skip)]
    has_private_pools: bool,
}

/// A month in which a provider is lost for some hours.
#[derive(Debug, Clone, PartialEq, Serialize, JsonSchema)]
#[schemars(rename = "Failover")]
pub struct FailoverMonth {
    /// The provider's name.
    pub lost: String,
    /// The hours.
    pub hours: f64,
    /// The price of that month. The lost provider's machines cost the same as always.
    pub month: MonthPrice,
}

/// The price of a month.
#[derive(Debug, Clone, PartialEq, Default, Serialize, JsonSchema)]
#[schemars(rename = "Month")]
pub struct MonthPrice {
    /// Its items.
    pub lines: Vec<PriceLine>,
    /// The sums of known prices, by currency.
    pub totals: BTreeMap<Currency, f64>,
    /// All of them in one currency, by the exchange rate of the tables.
    #[serde(rename = "together")]
    pub total: f64,
    /// Items without a price.
    pub unknown: BTreeSet<UnknownPrice>,
}

/// An item of a bill.
#[derive(Debug, Clone, PartialEq, Serialize, JsonSchema)]
#[schemars(rename = "Line")]
pub struct PriceLine {
    /// Its group.
    pub group: PriceGroup,
    /// The provider's name.
    pub provider: String,
    /// Its description: `workers-aws: m6i.xlarge in eu-central-1`.
    pub what: String,
    /// The quantity.
    pub quantity: f64,
    /// The unit: `machine-months`, `GB`.
    pub unit: &'static str,
    /// Its price in the month; none: not known.
    pub amount: Option<f64>,
    /// The currency, if a price is known.
    pub currency: Option<Currency>,
    /// For traffic: its volume in each tier of the tariff.
    pub steps: Vec<TierStep>,
    /// The rows that were used.
    pub rows: Vec<UsedRow>,
    /// For traffic: its purpose.
    #[serde(skip)]
    pub(crate) purpose: Option<TrafficPurpose>,
}

/// A group of items, in the order of a bill.
#[derive(
    Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize, JsonSchema,
)]
#[serde(rename_all = "kebab-case")]
#[schemars(rename = "Group")]
pub enum PriceGroup {
    /// Machines with an API server and a member of etcd.
    ControlPlane,
    /// Machines with workloads.
    Workers,
    /// Machines that are only load balancers.
    LoadBalancers,
    /// Machines that are only in the mesh.
    OtherMachines,
    /// Additional disks.
    Disks,
    /// Public addresses.
    Addresses,
    /// DNS zones.
    Zones,
    /// Outgoing traffic.
    Egress,
}

impl PriceGroup {
    /// All groups, in order.
    pub const ALL: [Self; 8] = [
        Self::ControlPlane,
        Self::Workers,
        Self::LoadBalancers,
        Self::OtherMachines,
        Self::Disks,
        Self::Addresses,
        Self::Zones,
        Self::Egress,
    ];

    /// The group's name in reports.
    #[must_use]
    pub fn word(self) -> &'static str {
        match self {
            Self::ControlPlane => "control plane",
            Self::Workers => "workers",
            Self::LoadBalancers => "load balancers",
            Self::OtherMachines => "other machines",
            Self::Disks => "disks",
            Self::Addresses => "addresses",
            Self::Zones => "DNS zones",
            Self::Egress => "egress",
        }
    }
}

/// An item without a price.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Serialize, JsonSchema)]
#[schemars(rename = "Unknown")]
pub struct UnknownPrice {
    /// The item.
    pub what: String,
    /// What the user can add to make it known.
    pub fix: String,
    /// For machines: their type and region.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub machine_type: Option<String>,
    /// The item without its details, for lists.
    #[serde(skip)]
    pub(crate) name: String,
    /// For machines: the description of their line of the bill.
    #[serde(skip)]
    line: Option<String>,
}

impl UnknownPrice {
    fn new(name: String, fix: String) -> Self {
        Self {
            what: name.clone(),
            fix,
            machine_type: None,
            name,
            line: None,
        }
    }

    /// The unknown price of the machines in one line of the bill. `owner` is their node pool, or their type if they
    /// have no pool.
    fn machines(owner: &str, line: &str, machine_type: String, fix: String) -> Self {
        Self {
            what: format!("machines of {line}"),
            machine_type: Some(machine_type),
            line: Some(line.to_owned()),
            ..Self::new(format!("machines of {owner}"), fix)
        }
    }
}

impl MonthPrice {
    /// The sum of a group's known prices at a provider, in one currency.
    #[must_use]
    pub fn group_total(
        &self,
        provider: &str,
        group: PriceGroup,
        data: &PlanningData,
        currency: Currency,
    ) -> f64 {
        let lines = self.lines.iter();
        let matching = lines.filter(|line| line.provider == provider && line.group == group);
        let amounts = matching.filter_map(|line| Some((line.amount?, line.currency?)));
        amounts
            .map(|(amount, from)| data.exchange(amount, from, currency))
            .sum()
    }
}

/// Calculates the price of a design.
#[must_use]
pub fn price(design: &Design, data: &PlanningData, options: &PriceOptions) -> DesignPrice {
    let hours = options
        .failover_hours
        .unwrap_or(data.assumption("failover.hours").value)
        .clamp(0.0, crate::data::MONTH_HOURS);
    let normal = normal_month(design, data, options.currency);
    let failover = month::most_expensive_failover(design, data, options.currency, hours);
    let mut used = BTreeSet::new();
    let months = [Some(&normal), failover.as_ref().map(|one| &one.month)];
    for line in months.iter().flatten().flat_map(|month| &month.lines) {
        used.extend(line.rows.iter().cloned());
    }
    let currencies = months.iter().flatten().flat_map(|it| it.totals.keys());
    for foreign in currencies.filter(|it| **it != options.currency) {
        used.extend(data.exchange_rate_row(*foreign));
        used.extend(data.exchange_rate_row(options.currency));
    }
    let stale_rows = options.today.as_ref().map_or_else(Vec::new, |today| {
        let old = used
            .iter()
            .filter_map(|row| row.older_than(STALE_DAYS, today));
        old.collect()
    });
    DesignPrice {
        currency: options.currency,
        same_provider_saving: preferring_same_provider(design)
            .map(|it| normal.total - normal_month(&it, data, options.currency).total),
        normal,
        failover,
        regimes: tariff::egress_discounts(design, data),
        used: used.into_iter().collect(),
        aged: stale_rows,
        has_private_pools: design
            .manifest
            .spec
            .node_pools
            .iter()
            .any(NodePool::is_private),
    }
}
