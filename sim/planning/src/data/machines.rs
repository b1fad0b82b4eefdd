//! Machine prices: the user's rows, with the built-in lists as a fallback.
//!
//! The lists have thousands of prices, but a design needs only a few regions, so each list is parsed on first use. This
//! crate's `data/README.md` describes the format of `machine_prices.txt`.

use super::{DataRow, DataTable, MachinePrice, values};
use quorate_manifest::manifest::ProviderKind;
use quorate_model::catalog::{self, normalize_name};
use std::collections::{BTreeMap, BTreeSet};
use std::sync::{LazyLock, OnceLock};

/// The regions whose lists have all common machine families. The lists of other regions have only small machines.
pub const MAIN_REGIONS: [(ProviderKind, &[&str]); 4] = [
    (
        ProviderKind::Aws,
        &[
            "ap-northeast-1",
            "ap-south-1",
            "ap-southeast-1",
            "ap-southeast-2",
            "eu-central-1",
            "eu-west-1",
            "eu-west-2",
            "eu-west-3",
            "us-east-1",
            "us-east-2",
            "us-west-2",
        ],
    ),
    (
        ProviderKind::Gcp,
        &[
            "asia-northeast1",
            "asia-south1",
            "asia-southeast1",
            "europe-north1",
            "europe-west1",
            "europe-west2",
            "europe-west3",
            "europe-west4",
            "europe-west9",
            "us-central1",
            "us-east1",
            "us-east4",
            "us-west1",
        ],
    ),
    (
        ProviderKind::Azure,
        &[
            "australiaeast",
            "centralus",
            "eastus",
            "eastus2",
            "francecentral",
            "germanywestcentral",
            "northeurope",
            "polandcentral",
            "southeastasia",
            "swedencentral",
            "uksouth",
            "westeurope",
            "westus2",
        ],
    ),
    (
        ProviderKind::Hetzner,
        &["ash", "fsn1", "hel1", "hil", "nbg1"],
    ),
];

/// The prices of one region from one source.
struct PriceList {
    provider: ProviderKind,
    /// Provider, region, unit of time, currency, date, evidence and source.
    heading: [&'static str; 7],
    lines: &'static str,
    prices: OnceLock<Vec<MachinePrice>>,
}

static LISTS: LazyLock<Vec<PriceList>> = LazyLock::new(|| {
    let lists = include_str!("../../data/machine_prices.txt").split("\n\n");
    lists.map(PriceList::parse).collect()
});

/// All built-in prices as rows of `machines.csv`, by key.
pub(super) static ROWS: LazyLock<BTreeMap<Vec<String>, DataRow>> = LazyLock::new(|| {
    let rows = LISTS.iter().flat_map(PriceList::rows);
    rows.map(|row| (row.key(DataTable::Machines), row))
        .collect()
});

impl PriceList {
    fn parse(text: &'static str) -> Self {
        let (heading, lines) = text.split_once('\n').expect("a list has prices");
        let heading: Vec<&str> = heading.split(',').collect();
        let provider = serde_json::from_value(heading[0].into());
        Self {
            provider: provider.expect("a list names a provider"),
            heading: heading.try_into().expect("a heading has seven cells"),
            lines,
            prices: OnceLock::new(),
        }
    }

    fn rows(&self) -> impl Iterator<Item = DataRow> {
        let [provider, region, per, currency, date, evidence, source] = self.heading;
        self.lines.lines().zip(1..).map(move |(text, line)| {
            let mut cells = text.split(',');
            let [name, price, spot] = [(); 3].map(|()| cells.next().unwrap_or_default());
            let cells = [
                provider, region, name, price, per, spot, currency, date, source, evidence,
            ];
            DataRow::new(&cells, &DataTable::Machines.file(), line)
        })
    }

    fn prices(&self) -> &[MachinePrice] {
        let read = || self.rows().map(|row| values::machine_price(&row)).collect();
        self.prices.get_or_init(read)
    }
}

/// The prices of machine types. The default value has no prices.
#[derive(Debug, Clone, PartialEq, Default)]
pub struct MachinePrices {
    pub(super) user_rows: Vec<MachinePrice>,
    /// Whether the built-in lists are also used.
    pub(super) built_in: bool,
}

impl MachinePrices {
    fn lists(&self) -> &'static [PriceList] {
        if self.built_in { &LISTS } else { &[] }
    }

    /// The prices that apply in a region, by priority: the user's rows for that region, the user's rows for all
    /// regions, and the built-in rows.
    fn by_priority(&self, kind: ProviderKind, region: &str) -> impl Iterator<Item = &MachinePrice> {
        let region = normalize_name(region);
        let user_rows = self.user_rows.iter().filter(|row| row.provider == kind);
        let is_in_region = |row: &&MachinePrice| {
            row.region
                .as_deref()
                .is_some_and(|it| normalize_name(it) == region)
        };
        let mut rows: Vec<&MachinePrice> = user_rows.clone().filter(is_in_region).collect();
        rows.extend(user_rows.filter(|row| row.region.is_none()));
        let site = catalog::region(kind, &region).map_or(region, |it| it.name.to_owned());
        let lists = self.lists().iter().filter(move |list| {
            list.provider == kind && (list.heading[1].is_empty() || list.heading[1] == site)
        });
        rows.into_iter().chain(lists.flat_map(PriceList::prices))
    }

    /// The price of a machine type in a region. Ignores case.
    #[must_use]
    pub fn find(&self, kind: ProviderKind, region: &str, name: &str) -> Option<&MachinePrice> {
        let mut rows = self.by_priority(kind, region);
        rows.find(|row| row.machine_type.eq_ignore_ascii_case(name))
    }

    /// The price of each type in a region.
    pub fn in_region(
        &self,
        kind: ProviderKind,
        region: &str,
    ) -> impl Iterator<Item = &MachinePrice> {
        let mut seen = BTreeSet::new();
        let rows = self.by_priority(kind, region);
        rows.filter(move |row| seen.insert(row.machine_type.to_ascii_lowercase()))
    }

    /// Whether a region is one of [`MAIN_REGIONS`], or the user has prices for it.
    #[must_use]
    pub fn covers(&self, kind: ProviderKind, region: &str) -> bool {
        let is_main = |(provider, regions): &(ProviderKind, &[&str])| {
            *provider == kind && regions.contains(&region)
        };
        let is_user_price = |row: &MachinePrice| {
            row.provider == kind && row.region.as_deref().is_none_or(|it| it == region)
        };
        (self.built_in && MAIN_REGIONS.iter().any(is_main))
            || self.user_rows.iter().any(is_user_price)
    }

    /// All rows, except built-in rows that the user has replaced. This parses every list.
    pub fn all(&self) -> impl Iterator<Item = &MachinePrice> {
        let key = |row: &MachinePrice| {
            let region = row.region.as_deref().map(str::to_ascii_lowercase);
            (row.provider, region, row.machine_type.to_ascii_lowercase())
        };
        let user_keys: BTreeSet<_> = self.user_rows.iter().map(key).collect();
        let built_in = self.lists().iter().flat_map(PriceList::prices);
        let built_in =
            built_in.filter(move |row| user_keys.is_empty() || !user_keys.contains(&key(row)));
        self.user_rows.iter().chain(built_in)
    }
}
