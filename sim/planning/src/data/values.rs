//! Converts rows to values, and finds invalid cells.

mod planning_data;
mod row_reader;

use super::{
    Assumption, BilledItem, Currency, DataDate, DataError, DataRow, DataSource, DataTable,
    EgressDestination, EgressPrice, GIB, Incident, MONTH_HOURS, MachinePrice, OtherPrice,
    SourceEvidence, TierMeter,
};
use row_reader::RowReader;
use std::collections::BTreeMap;

const TIME_UNITS: [(&str, f64); 2] = [("hour", MONTH_HOURS), ("month", 1.0)];

fn machine(cells: &mut RowReader<'_>) -> MachinePrice {
    let factor = cells.unit_factor(&TIME_UNITS);
    MachinePrice {
        provider: cells.word("provider", quorate_manifest::manifest::ProviderKind::Static),
        region: cells.optional_text("region"),
        machine_type: cells.text("machine_type"),
        monthly: cells.number("price") * factor,
        spot_monthly: cells
            .optional_number("spot_price")
            .map(|price| price * factor),
        currency: cells.word("currency", Currency::Usd),
        source: cells.source(),
    }
}

fn egress(cells: &mut RowReader<'_>) -> EgressPrice {
    let gb_per_unit = 1.0 / cells.unit_factor(&[("GB", 1.0), ("GiB", 1.0 / GIB)]);
    let to = cells.word("to", EgressDestination::Internet);
    let to_region = cells.optional_text("to_region");
    if to_region.is_some()
        && !matches!(to, EgressDestination::Region | EgressDestination::Continent)
    {
        cells.add_error(
            "to_region",
            "is only for traffic within the provider",
            "leave it empty, or write `region` or `continent` as `to`",
        );
    }
    if cells.cell("price").is_empty() && to != EgressDestination::OtherProvider {
        cells.add_error(
            "price",
            "is empty",
            "write a number, like `0.09`, or leave the row out",
        );
    }
    let tier_from_gb = cells.number("tier_from") * gb_per_unit;
    let tier_to_gb = cells
        .optional_number("tier_to")
        .map(|bound| bound * gb_per_unit);
    if tier_to_gb.is_some_and(|end| end <= tier_from_gb) {
        cells.add_error(
            "tier_to",
            "is not larger than `tier_from`",
            "write where the tier ends, or nothing",
        );
    }
    EgressPrice {
        provider: cells.word("provider", quorate_manifest::manifest::ProviderKind::Static),
        from: cells.optional_text("from"),
        to,
        to_region,
        tier_from_gb,
        tier_to_gb,
        tiers_per: cells.word("tiers_per", TierMeter::Account),
        per_gb: cells
            .optional_number("price")
            .map(|price| price / gb_per_unit),
        currency: cells.word("currency", Currency::Usd),
        notes: cells.cell("notes").to_owned(),
        source: cells.source(),
    }
}

fn other_price(cells: &mut RowReader<'_>) -> OtherPrice {
    let disk_type = cells.cell("item").strip_prefix("disk/");
    let disk_type = disk_type.filter(|name| !name.is_empty()).map(str::to_owned);
    let item = match disk_type {
        Some(_) => BilledItem::Disk,
        None => cells.word("item", BilledItem::Address),
    };
    let factor = match item {
        // A disk type may also imply a size, as on Azure.
        BilledItem::Disk if disk_type.is_some() => {
            cells.unit_factor(&[("GB-month", 1.0), ("GiB-month", 1.0 / GIB), ("month", 1.0)])
        }
        BilledItem::Address | BilledItem::Zone | BilledItem::BucketMinimum => {
            cells.unit_factor(&TIME_UNITS)
        }
        BilledItem::Disk | BilledItem::Bucket => {
            cells.unit_factor(&[("GB-month", 1.0), ("GiB-month", 1.0 / GIB)])
        }
    };
    OtherPrice {
        provider: cells.word("provider", quorate_manifest::manifest::ProviderKind::Static),
        region: cells.optional_text("region"),
        item,
        disk_type,
        per_gb: cells.cell("per").ends_with("B-month"),
        monthly: cells.number("price") * factor,
        currency: cells.word("currency", Currency::Usd),
        source: cells.source(),
    }
}

fn assumption(cells: &mut RowReader<'_>) -> Assumption {
    let row = Assumption {
        key: cells.text("key"),
        value: cells.number("value"),
        low: cells.number("low"),
        high: cells.number("high"),
        unit: cells.text("unit"),
        meaning: cells.text("meaning"),
        source: cells.source(),
    };
    if cells.errors.is_empty() && !(row.low <= row.value && row.value <= row.high) {
        cells.add_error(
            "value",
            "is not between `low` and `high`",
            "write a range that contains the value",
        );
    }
    row
}

fn incident(cells: &mut RowReader<'_>) -> Incident {
    let text = cells.text("start");
    let start = DataDate::of_time(&text);
    if start.is_none() && !text.is_empty() {
        cells.add_error(
            "start",
            format!("`{text}` is not a time"),
            "write `2019-06-02T18:45:00Z` or `2019-06-02`",
        );
    }
    let start = start.unwrap_or(DataDate(text));
    Incident {
        minutes: cells.optional_number("minutes"),
        provider: cells.text("provider"),
        scope_kind: cells.text("scope_kind"),
        scope: cells.text("scope"),
        fault_class: cells.text("fault_class"),
        control_plane_impact: cells.text("control_plane_impact"),
        data_plane_impact: cells.text("data_plane_impact"),
        source: DataSource {
            source: cells.text("source"),
            date: Some(start.clone()),
            evidence: cells.word("evidence", SourceEvidence::GeneralKnowledge),
        },
        start,
    }
}

fn rate(cells: &mut RowReader<'_>) -> (Currency, (f64, DataSource)) {
    let base = cells.cell("base");
    if base.parse::<Currency>() != Ok(Currency::Eur) {
        cells.add_error(
            "base",
            format!("`{base}` is not a known value"),
            "write `EUR`",
        );
    }
    let code = cells.cell("quote");
    let quote = code.parse().unwrap_or(Currency::Eur);
    if quote == Currency::Eur {
        let message = format!("`{code}` is not the code of a currency other than the euro");
        cells.add_error("quote", message, "write three letters, like `USD`");
    }
    let rate = cells.number("rate");
    if rate <= 0.0 && cells.errors.is_empty() {
        cells.add_error(
            "rate",
            "is zero",
            format!("write how many {quote} a euro is worth"),
        );
    }
    (quote, (rate, cells.source()))
}

/// Finds the errors of a row.
pub(super) fn check(table: DataTable, row: &DataRow, errors: &mut Vec<DataError>) {
    let mut cells = RowReader::new(table, row);
    match table {
        DataTable::Assumptions => drop(assumption(&mut cells)),
        DataTable::Egress => drop(egress(&mut cells)),
        DataTable::Incidents => drop(incident(&mut cells)),
        DataTable::Machines => drop(machine(&mut cells)),
        DataTable::Prices => drop(other_price(&mut cells)),
        DataTable::Rates => drop(rate(&mut cells)),
    }
    errors.append(&mut cells.errors);
}

/// Checks that the tiers of each egress price start at zero and follow each other without a gap.
pub(super) fn check_tiers(table: DataTable, rows: &[DataRow], errors: &mut Vec<DataError>) {
    if table != DataTable::Egress {
        return;
    }
    let mut tariffs: BTreeMap<Vec<String>, Vec<(EgressPrice, &DataRow)>> = BTreeMap::new();
    for row in rows {
        let mut key = row.key(table);
        key.pop();
        let price = egress(&mut RowReader::new(table, row));
        tariffs.entry(key).or_default().push((price, row));
    }
    for tiers in tariffs.values_mut() {
        tiers.sort_by(|a, b| a.0.tier_from_gb.total_cmp(&b.0.tier_from_gb));
        let mut end = Some(0.0);
        for (price, row) in tiers.iter() {
            let mut cells = RowReader::new(table, row);
            if end != Some(price.tier_from_gb) {
                cells.add_error(
                    "tier_from",
                    "is not the end of the previous tier",
                    "begin the first tier at 0, and each other tier at the end of the previous \
                     one",
                );
            }
            let (first, _) = &tiers[0];
            if (price.currency, price.tiers_per) != (first.currency, first.tiers_per) {
                cells.add_error(
                    "currency",
                    "or `tiers_per` differs from the first tier's",
                    "keep both the same in all tiers of a tariff",
                );
            }
            end = price.tier_to_gb;
            errors.append(&mut cells.errors);
        }
    }
}

/// Parses a row that is known to be valid.
fn parse_valid<T>(table: DataTable, row: &DataRow, read: fn(&mut RowReader<'_>) -> T) -> T {
    let mut cells = RowReader::new(table, row);
    let value = read(&mut cells);
    assert!(cells.errors.is_empty(), "{:?}", cells.errors);
    value
}

/// Parses a built-in machine price.
pub(super) fn machine_price(row: &DataRow) -> MachinePrice {
    parse_valid(DataTable::Machines, row, machine)
}
