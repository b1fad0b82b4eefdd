//! The age of data rows, and references to the rows that a result uses.

use super::{BilledItem, Currency, DataDate, DataSource, DataTable, PlanningData, SourceEvidence};
use schemars::JsonSchema;
use serde::Serialize;

/// Reports warn about prices older than this, because the large providers change their lists a few times a year.
pub const STALE_DAYS: i64 = 180;

/// A row that a result uses.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Serialize, JsonSchema)]
#[schemars(rename = "Used")]
pub struct UsedRow {
    /// Its table.
    pub table: DataTable,
    /// Its key for people: `aws eu-central-1 m6i.large`.
    pub row: String,
    /// Its source.
    pub source: DataSource,
}

/// A row and its age.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Serialize, JsonSchema)]
#[schemars(rename = "Aged")]
pub struct AgedRow {
    /// The row.
    pub row: UsedRow,
    /// Its age in days; none: not known.
    pub days: Option<i64>,
}

impl UsedRow {
    /// The row with its age, if it is older than `days`, or of unknown age.
    #[must_use]
    pub fn older_than(&self, days: i64, today: &DataDate) -> Option<AgedRow> {
        let date = self.source.date.as_ref();
        let age = date.and_then(|date| date.age_days(today));
        age.is_none_or(|age| age > days).then(|| AgedRow {
            row: self.clone(),
            days: age,
        })
    }

    /// Whether the row's evidence is better than unchecked general knowledge.
    #[must_use]
    pub fn is_checked(&self) -> bool {
        match self.source.evidence {
            SourceEvidence::Measured | SourceEvidence::Read | SourceEvidence::Judgement => true,
            SourceEvidence::GeneralKnowledge => false,
        }
    }
}

impl PlanningData {
    /// All rows with prices and exchange rates. Only these rows can become stale.
    #[must_use]
    pub fn price_rows(&self) -> Vec<UsedRow> {
        let mut rows: Vec<UsedRow> = Vec::new();
        rows.extend(self.machines.all().map(super::MachinePrice::to_used_row));
        rows.extend(self.egress.iter().map(super::EgressPrice::to_used_row));
        rows.extend(self.others.iter().map(super::OtherPrice::to_used_row));
        rows.extend(
            self.rates
                .keys()
                .filter_map(|it| self.exchange_rate_row(*it)),
        );
        rows.sort();
        rows.dedup();
        rows
    }

    /// Prices and rates that are older than `days`, or of unknown age.
    #[must_use]
    pub fn stale(&self, today: &DataDate, days: i64) -> Vec<AgedRow> {
        let rows = self.price_rows().into_iter();
        rows.filter_map(|row| row.older_than(days, today)).collect()
    }

    /// Returns a reference to the row with a currency's exchange rate. The euro has no such row.
    #[must_use]
    pub fn exchange_rate_row(&self, currency: Currency) -> Option<UsedRow> {
        Some(UsedRow {
            table: DataTable::Rates,
            row: format!("EUR {currency}"),
            source: self.rates.get(&currency)?.1.clone(),
        })
    }
}

impl super::Assumption {
    /// Returns a reference to this row, for a list of sources.
    #[must_use]
    pub fn to_used_row(&self) -> UsedRow {
        UsedRow {
            table: DataTable::Assumptions,
            row: self.key.clone(),
            source: self.source.clone(),
        }
    }
}

impl super::MachinePrice {
    /// Returns a reference to this row, for a list of sources.
    #[must_use]
    pub fn to_used_row(&self) -> UsedRow {
        UsedRow {
            table: DataTable::Machines,
            row: row_label(
                self.provider,
                &[self.region.as_deref(), Some(&self.machine_type)],
            ),
            source: self.source.clone(),
        }
    }
}

impl super::EgressPrice {
    /// Returns a reference to this row, for a list of sources.
    #[must_use]
    pub fn to_used_row(&self) -> UsedRow {
        let to = variant_name(&self.to);
        let tier = format!("from {:.0} GB", self.tier_from_gb);
        let parts = [
            self.from.as_deref(),
            Some(to.as_str()),
            self.to_region.as_deref(),
            Some(tier.as_str()),
        ];
        UsedRow {
            table: DataTable::Egress,
            row: row_label(self.provider, &parts),
            source: self.source.clone(),
        }
    }
}

impl super::OtherPrice {
    /// Returns a reference to this row, for a list of sources.
    #[must_use]
    pub fn to_used_row(&self) -> UsedRow {
        let item = match self.item {
            BilledItem::Disk => Self::disk_item(self.disk_type.as_deref()),
            BilledItem::Address
            | BilledItem::Zone
            | BilledItem::Bucket
            | BilledItem::BucketMinimum => variant_name(&self.item),
        };
        UsedRow {
            table: DataTable::Prices,
            row: row_label(self.provider, &[self.region.as_deref(), Some(&item)]),
            source: self.source.clone(),
        }
    }
}

fn row_label(provider: quorate_manifest::manifest::ProviderKind, parts: &[Option<&str>]) -> String {
    let mut text = variant_name(&provider);
    for part in parts.iter().flatten() {
        text.push(' ');
        text.push_str(part);
    }
    text
}

/// Returns an enum variant as data files spell it.
pub(crate) fn variant_name(variant: &impl Serialize) -> String {
    match serde_json::to_value(variant) {
        Ok(serde_json::Value::String(word)) => word,
        other => panic!("a variant without fields is written as a word: {other:?}"),
    }
}
