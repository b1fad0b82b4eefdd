//! The input data of a report: prices, published outages, and assumptions, each row with its source and date.
//!
//! The tables are compiled in, and rows in the user's files replace built-in rows. Every row has a date, and reports
//! warn about old rows. Reading order: `table` (the files, and rows as text), `read` (parsing a file, including
//! spreadsheet formats), `values` (rows as values), `machines` (built-in machine prices), `age`.

mod age;
mod calendar;
mod currency;
mod encoding;
mod file_names;
mod local_format;
mod machines;
mod read;
mod table;
mod tables;
mod terms;
mod time_zones;
mod values;
mod vendor;

pub(crate) use age::variant_name;
pub use age::{AgedRow, STALE_DAYS, UsedRow};
pub use currency::Currency;
pub use encoding::decode;
pub use file_names::{FileUse, table_names};
pub use machines::{MAIN_REGIONS, MachinePrices};
pub use table::{DataError, DataRow, DataTable};
pub use tables::{DataTables, RowChange};
pub use terms::ProviderTerms;
pub use vendor::{VendorList, vendor_rows};

use quorate_manifest::manifest::ProviderKind;
use quorate_model::catalog::normalize_name;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;

/// A day, or only a month or a year: `2026-08-03`, `2026-08`.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize, JsonSchema)]
#[serde(transparent)]
#[schemars(rename = "Date")]
pub struct DataDate(pub String);

/// The hours in a month as providers count them: 365 days of 24 hours, divided by 12.
pub const MONTH_HOURS: f64 = 730.0;

/// A GiB in GB (10⁹ bytes).
pub(crate) const GIB: f64 = 1.073_741_824;

/// The source of a row.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Serialize, JsonSchema)]
#[schemars(rename = "Source")]
pub struct DataSource {
    /// Addresses, or `repository@commit path`.
    pub source: String,
    /// When it was true; none: not known.
    pub date: Option<DataDate>,
    /// How reliable it is.
    pub evidence: SourceEvidence,
}

/// How reliable a row is.
#[derive(
    Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize, JsonSchema,
)]
#[serde(rename_all = "kebab-case")]
#[schemars(rename = "Evidence")]
pub enum SourceEvidence {
    /// Measured, by the user or by a command of this repository.
    Measured,
    /// Read in the named source.
    Read,
    /// A judgement, with its reason in the source.
    Judgement,
    /// From memory and not checked: replace it before a decision depends on it.
    #[serde(rename = "general knowledge")]
    GeneralKnowledge,
}

/// A parameter of an estimate, with its range.
#[derive(Debug, Clone, PartialEq, Serialize, JsonSchema)]
pub struct Assumption {
    /// Its name, also in files of `--data`: `node.failures`, `provider.outages.gcp`.
    pub key: String,
    /// Its value.
    pub value: f64,
    /// The 5th percentile; equal to `value` if it is exact.
    pub low: f64,
    /// The 95th percentile.
    pub high: f64,
    /// `per year`, `min`, `ms`.
    pub unit: String,
    /// Its meaning, in one line.
    pub meaning: String,
    /// Its source.
    pub source: DataSource,
}

/// A published outage.
#[derive(Debug, Clone, PartialEq, Serialize, JsonSchema)]
pub struct Incident {
    /// When it began.
    pub start: DataDate,
    /// Its length in minutes; none: not published.
    pub minutes: Option<f64>,
    /// `aws`, `gcp`, `cloudflare`.
    pub provider: String,
    /// `az`, `multi-az`, `region`, `multi-region`, `global`, `service`, `account`, `cross-provider`.
    pub scope_kind: String,
    /// The affected region or service.
    pub scope: String,
    /// `power`, `cooling`, `fire`, `kinetic`, `network`, `config`, `software`, `capacity`, `ddos`,
    /// `dependency`.
    pub fault_class: String,
    /// `none`, `minor`, `partial`, `major`, `full`.
    pub control_plane_impact: String,
    /// In the same words.
    pub data_plane_impact: String,
    /// Its source.
    pub source: DataSource,
}

/// The price of a machine type in a region.
#[derive(Debug, Clone, PartialEq, Serialize, JsonSchema)]
pub struct MachinePrice {
    /// The provider.
    pub provider: ProviderKind,
    /// The region; none: the same in all.
    pub region: Option<String>,
    /// The machine type.
    pub machine_type: String,
    /// For a month of 730 hours.
    pub monthly: f64,
    /// The same for a machine that the provider may take away (spot).
    pub spot_monthly: Option<f64>,
    /// The currency of both.
    pub currency: Currency,
    /// Its source.
    pub source: DataSource,
}

/// The price of outgoing traffic, in a tier of the month's volume.
#[derive(Debug, Clone, PartialEq, Serialize, JsonSchema)]
pub struct EgressPrice {
    /// The provider that sends it.
    pub provider: ProviderKind,
    /// The sending regions, as patterns with `;` between them (`us-east-1;eu-*`); none: all.
    pub from: Option<String>,
    /// The destination.
    pub to: EgressDestination,
    /// Only to this region of the provider.
    pub to_region: Option<String>,
    /// The tier begins at so many GB a month.
    pub tier_from_gb: f64,
    /// It ends there; none: it has no end.
    pub tier_to_gb: Option<f64>,
    /// Whose volume the tiers measure.
    pub tiers_per: TierMeter,
    /// For a GB (10⁹ bytes); none: not a list price, see the notes.
    pub per_gb: Option<f64>,
    /// Its currency.
    pub currency: Currency,
    /// Further conditions.
    pub notes: String,
    /// Its source.
    pub source: DataSource,
}

/// The destination of traffic.
#[derive(
    Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize, JsonSchema,
)]
#[serde(rename_all = "kebab-case")]
#[schemars(rename = "Destination")]
pub enum EgressDestination {
    /// The internet: clients, and other providers.
    Internet,
    /// Another zone of the region.
    Zone,
    /// Another region of the provider on the same continent.
    Region,
    /// Another region of the provider on another continent.
    Continent,
    /// Another provider, at a discount that the user has to ask for: never part of a total.
    OtherProvider,
}

/// Whose volume counts for the tiers of a price.
#[derive(
    Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize, JsonSchema,
)]
#[serde(rename_all = "kebab-case")]
#[schemars(rename = "Meter")]
pub enum TierMeter {
    /// The volume of all machines of the account together.
    Account,
    /// The volume of each machine.
    Machine,
}

/// The price of something else that a provider bills.
#[derive(Debug, Clone, PartialEq, Serialize, JsonSchema)]
pub struct OtherPrice {
    /// The provider.
    pub provider: ProviderKind,
    /// The region; none: the same in all others.
    pub region: Option<String>,
    /// What it is for.
    pub item: BilledItem,
    /// The type of disk, by its name in the vendor's price list; none: any.
    pub disk_type: Option<String>,
    /// For a month of 730 hours: of one address, zone or disk, or of one GB (10⁹ bytes).
    pub monthly: f64,
    /// Whether it is the price of one GB.
    pub per_gb: bool,
    /// Its currency.
    pub currency: Currency,
    /// Its source.
    pub source: DataSource,
}

impl OtherPrice {
    /// The `item` cell for a disk type (`disk/P10`), or for any disk (`disk`).
    #[must_use]
    pub fn disk_item(disk_type: Option<&str>) -> String {
        disk_type.map_or_else(|| "disk".to_owned(), |name| format!("disk/{name}"))
    }
}

/// Billed items other than machines and traffic.
#[derive(
    Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize, JsonSchema,
)]
#[serde(rename_all = "kebab-case")]
#[schemars(rename = "Item")]
pub enum BilledItem {
    /// A public IPv4 address.
    Address,
    /// Block storage.
    Disk,
    /// A hosted zone of DNS.
    Zone,
    /// Object storage.
    Bucket,
    /// The minimum charge for object storage.
    BucketMinimum,
}

/// All tables, and the user's terms.
#[derive(Debug, Clone, PartialEq)]
pub struct PlanningData {
    /// Parameters of estimates, by key.
    pub assumptions: Vec<Assumption>,
    /// Published outages, by start.
    pub incidents: Vec<Incident>,
    /// Prices of machines.
    pub machines: MachinePrices,
    /// Prices of traffic.
    pub egress: Vec<EgressPrice>,
    /// Prices of addresses, disks, DNS zones and buckets.
    pub others: Vec<OtherPrice>,
    /// The value of one euro in each other currency, with the source.
    pub rates: BTreeMap<Currency, (f64, DataSource)>,
    /// The user's terms with providers.
    pub terms: ProviderTerms,
}

impl PlanningData {
    /// The built-in tables.
    ///
    /// # Panics
    /// If a built-in row is invalid.
    #[must_use]
    pub fn built_in() -> Self {
        DataTables::built_in().data()
    }

    /// Loads the built-in tables and the user's files, given by name and text. A user's row replaces the built-in row
    /// with the same key.
    ///
    /// # Errors
    /// Every error of every file, in order.
    pub fn with_files(files: &[(String, String)]) -> Result<Self, Vec<DataError>> {
        Ok(DataTables::with_files(files)?.data())
    }

    /// Returns the assumption with this key.
    ///
    /// # Panics
    /// If no assumption has this key. The user's files replace rows and never remove any.
    #[must_use]
    pub fn assumption(&self, key: &str) -> &Assumption {
        let found = self.assumptions.iter().find(|row| row.key == key);
        found.unwrap_or_else(|| panic!("the table of assumptions has a row `{key}`"))
    }

    /// Returns the price of an item, preferring the region's own price.
    #[must_use]
    pub fn other_price(
        &self,
        kind: ProviderKind,
        item: BilledItem,
        disk_type: Option<&str>,
        region: Option<&str>,
    ) -> Option<&OtherPrice> {
        let normalized = |text: Option<&str>| text.map(normalize_name);
        let (disk_type, region) = (normalized(disk_type), normalized(region));
        let rows = self.others.iter().filter(|row| {
            row.provider == kind
                && row.item == item
                && (row.region.is_none() || normalized(row.region.as_deref()) == region)
                && normalized(row.disk_type.as_deref()) == disk_type
        });
        rows.max_by_key(|row| row.region.is_some())
    }

    /// The value of one euro in a currency, if the tables have it.
    #[must_use]
    pub fn rate(&self, currency: Currency) -> Option<f64> {
        let listed = self.rates.get(&currency).map(|row| row.0);
        listed.or((currency == Currency::Eur).then_some(1.0))
    }

    /// Converts an amount to another currency, using the rates in the table.
    ///
    /// # Panics
    /// If one of the currencies has no rate.
    #[must_use]
    pub fn exchange(&self, amount: f64, from: Currency, to: Currency) -> f64 {
        if from == to {
            return amount;
        }
        let rate = |currency| self.rate(currency).expect("a currency in use has a rate");
        amount / rate(from) * rate(to)
    }
}

#[cfg(test)]
mod tests;
