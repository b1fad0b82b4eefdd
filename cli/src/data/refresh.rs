//! `quorate data refresh`: fetches the vendors' prices for a manifest's machines and disks, and saves them in the
//! user's tables.

use super::update::{UserTables, save_changes};
use super::{TablesError, today};
use crate::args::DataRefreshArgs;
use crate::exit::Exit;
use crate::live::prices::query_vendor;
use crate::read_manifest::read_manifest;
use crate::terminal;
use quorate_manifest::manifest::{Manifest, Provider, ProviderKind};
use quorate_manifest::text::plain;
use quorate_model::catalog::normalize_name;
use quorate_planning::data::{DataRow, DataTable, DataTables, OtherPrice, PlanningData};
use quorate_planning::price::pool_disks;
use quorate_providers::prices::{DiskItem, ListedPrices, MachineItem, PriceQuery};

pub(super) fn refresh(args: &DataRefreshArgs) -> Result<Exit, TablesError> {
    let manifest = match read_manifest(&args.file, args.cluster.as_deref(), None) {
        Ok(manifest) => manifest,
        Err(exit) => return Ok(exit),
    };
    let user_tables = UserTables::read(&args.data)?;
    let data = user_tables.tables.data();
    // Collect the rows in tables, which drop duplicates: two providers may be accounts at one vendor, in one region.
    let (mut fetched, mut failed) = (DataTables::empty(), false);
    for provider in &manifest.spec.providers {
        let query = price_query(&manifest, provider, &data);
        if query.machines.is_empty() {
            continue;
        }
        let name = plain(&provider.name);
        match query_vendor(provider, &query) {
            Ok(Some(listed)) => {
                for item in unpriced_items(&query, &listed) {
                    terminal::eprint(&format!(
                        "warning: {name} lists no price for {}\n",
                        plain(&item)
                    ));
                }
                for (table, rows) in table_rows(provider.kind, &listed) {
                    // Round-trip the rows through CSV, so that they are validated like all other rows.
                    let text = DataTables::csv(table, rows.iter());
                    let rows = DataTables::read(table, listed.source, &text);
                    fetched.replace(table, rows?);
                }
            }
            Ok(None) => terminal::eprint(&format!(
                "warning: {name}: Quorate cannot fetch prices for provider type {}\n",
                provider.kind
            )),
            Err(Exit::Stopped) => return Ok(Exit::Stopped),
            Err(_) => failed = true,
        }
    }
    let tables = [DataTable::Machines, DataTable::Prices];
    let tables = tables.map(|table| (table, fetched.rows(table).cloned().collect::<Vec<_>>()));
    if failed && tables.iter().all(|(_, rows)| rows.is_empty()) {
        return Ok(Exit::Failed);
    }
    let exit = save_changes(&user_tables, tables.into(), args.yes)?;
    if exit == Exit::Fine && args.data.exists() {
        let directory = args.data.display().to_string();
        terminal::print(&format!(
            "Reports use these prices with `--data {}`.\n",
            plain(&directory)
        ));
    }
    Ok(if failed && exit == Exit::Fine {
        Exit::Failed
    } else {
        exit
    })
}

/// Returns every machine type and disk that a provider's pools may be billed for, including alternative types.
fn price_query(manifest: &Manifest, provider: &Provider, data: &PlanningData) -> PriceQuery {
    let mut query = PriceQuery::default();
    let pools = manifest.spec.node_pools.iter();
    for pool in pools.filter(|pool| pool.provider == provider.name) {
        let region = normalize_name(pool.region.as_deref().unwrap_or_default());
        for name in pool.machine_type.iter().chain(&pool.machine_types) {
            query.machines.insert(MachineItem {
                region: region.clone(),
                machine_type: name.clone(),
            });
        }
        for disk in pool_disks(provider.kind, pool, data) {
            query.disks.insert(DiskItem {
                region: region.clone(),
                disk_type: disk.disk_type,
            });
        }
    }
    query
}

fn unpriced_items(query: &PriceQuery, listed: &ListedPrices) -> Vec<String> {
    let machines = query.machines.iter();
    let machines = machines.filter(|item| !listed.machines.contains_key(*item));
    let machines = machines.map(|item| format!("{} in {}", item.machine_type, item.region));
    let disks = query.disks.iter();
    let disks = disks
        .filter(|item| !listed.disks.contains_key(*item))
        .map(|item| {
            let name = OtherPrice::disk_item(item.disk_type.as_deref());
            format!("{name} in {}", item.region)
        });
    machines.chain(disks).collect()
}

fn table_rows(kind: ProviderKind, listed: &ListedPrices) -> [(DataTable, Vec<DataRow>); 2] {
    let (provider, today) = (kind.to_string(), today());
    // Round, because sums and means have more digits than any price list.
    let price_text = |price: f64| ((price * 1e6).round() / 1e6).to_string();
    let row = |values: &[&str]| {
        let source = [today.0.as_str(), listed.source, "read"];
        let cells = [&[provider.as_str()][..], values, &source[..]].concat();
        DataRow::new(&cells, listed.source, 1)
    };
    let currency = listed.currency.as_str();
    let machines = listed.machines.iter().map(|(item, rate)| {
        let (price, spot) = (
            price_text(rate.price),
            rate.spot.map(price_text).unwrap_or_default(),
        );
        row(&[
            &item.region,
            &item.machine_type,
            &price,
            listed.machine_unit,
            &spot,
            currency,
        ])
    });
    let disks = listed.disks.iter().map(|(item, price)| {
        let name = OtherPrice::disk_item(item.disk_type.as_deref());
        row(&[
            &item.region,
            &name,
            &price_text(*price),
            listed.disk_unit,
            currency,
            "",
        ])
    });
    [
        (DataTable::Machines, machines.collect()),
        (DataTable::Prices, disks.collect()),
    ]
}
