//! Imports price lists: the tables that the Karpenter providers for AWS, Azure and GCP generate
//! from the clouds' price services.
//!
//! The lists have thousands of machine types. Only types that the tables already have in some region are imported.

use super::age::variant_name;
use super::{DataRow, DataTable, DataTables};
use quorate_manifest::manifest::ProviderKind;
use quorate_model::catalog;
use std::collections::{BTreeMap, BTreeSet};

/// A price list with its source.
#[derive(Debug, Clone, Copy)]
pub struct VendorList<'a> {
    /// The provider whose prices they are.
    pub provider: ProviderKind,
    /// The text of the file.
    pub text: &'a str,
    /// The date of the prices.
    pub date: &'a str,
    /// The source of the file.
    pub source: &'a str,
}

/// Converts a generated list to rows of `machines.csv`. The list is Go source with a map from region to machine type to
/// dollars per hour, or JSON of the same shape, with `on_demand` and `spot` inside a region if both are known. `None`
/// if the text has no such prices.
#[must_use]
pub fn vendor_rows(list: &VendorList<'_>, tables: &DataTables) -> Option<Vec<DataRow>> {
    let listed_prices = prices(list.text);
    if listed_prices.is_empty() {
        return None;
    }
    let machines = DataTable::Machines;
    let provider = variant_name(&list.provider);
    let type_at = machines.column("machine_type");
    let types = tables
        .rows(machines)
        .filter(|row| row.cells[0] == provider)
        .map(|row| row.cells[type_at].to_ascii_lowercase());
    let known_types: BTreeSet<String> = types.collect();
    let imported = listed_prices
        .into_iter()
        .filter(|((region, name), _)| {
            let is_known_region = catalog::region(list.provider, region).is_some();
            is_known_region && known_types.contains(&name.to_ascii_lowercase())
        })
        .filter_map(|((region, name), (price, spot))| Some((region, name, price?, spot)));
    let rows = imported
        .enumerate()
        .map(|(at, (region, name, price, spot))| DataRow {
            cells: [
                provider.as_str(),
                &region,
                &name,
                &price,
                "hour",
                spot.as_deref().unwrap_or(""),
                "USD",
                list.date,
                list.source,
                "read",
            ]
            .map(str::to_owned)
            .to_vec(),
            file: list.source.to_owned(),
            line: at as u64 + 1,
            remarks: Vec::new(),
        });
    Some(rows.collect())
}

/// The on-demand price and the spot price, by region and machine type.
type VendorPrices = BTreeMap<(String, String), (Option<String>, Option<String>)>;

/// Collects every `"name": number` that follows a `"region": {`.
fn prices(text: &str) -> VendorPrices {
    let mut found = VendorPrices::new();
    let mut region: Option<String> = None;
    let mut is_spot = false;
    for line in text.lines() {
        let line = line.trim();
        if line.starts_with("//") {
            continue;
        }
        let mut parts = line.split('"').skip(1);
        while let (Some(name), Some(after)) = (parts.next(), parts.next()) {
            let after = after.trim().trim_start_matches(':').trim();
            let number = after.trim_end_matches(['}', ',', ' ', ']', ')']);
            if after.starts_with('{') {
                match name {
                    "on_demand" => is_spot = false,
                    "spot" => is_spot = true,
                    _ => (region, is_spot) = (Some(name.to_owned()), false),
                }
            } else if let (Some(place), Ok(price)) = (&region, number.parse::<f64>())
                && price.is_finite()
                && price > 0.0
            {
                let entry = found.entry((place.clone(), name.to_owned())).or_default();
                let slot = if is_spot { &mut entry.1 } else { &mut entry.0 };
                *slot = Some(price.to_string());
            }
        }
    }
    found
}

#[cfg(test)]
mod tests {
    use super::*;

    fn rows(provider: ProviderKind, text: &str) -> Option<Vec<String>> {
        let list = VendorList {
            provider,
            text,
            date: "2026-07-20",
            source: "a list",
        };
        let rows = vendor_rows(&list, &DataTables::built_in())?;
        Some(
            rows.into_iter()
                .map(|row| row.cells[1..6].join(" "))
                .collect(),
        )
    }

    #[test]
    fn vendor_rows_reads_go_and_json() {
        let go = "var prices = map[string]map[string]float64{\n\t// us-east-1\n\t\"us-east-1\": {\n\
            \t\t// m6i family\n\t\t\"m6i.large\": 0.096000, \"x9.unheard\": 1.5,\n\t},\n\
            \t\"moon-1\": {\"m6i.large\": 2.0},\n\t\"eu-central-1\": {\n\t\t\"t3.medium\": 0.05,\n\t},\n}\n";
        let expected = [
            "eu-central-1 t3.medium 0.05 hour ",
            "us-east-1 m6i.large 0.096 hour ",
        ];
        assert_eq!(rows(ProviderKind::Aws, go).unwrap(), expected);
        let json = "{\"prices\":{\"us-central1\":{\"on_demand\":{\"e2-standard-2\":0.067},\
            \"spot\":{\"e2-standard-2\":0.04}},\"europe-west3\":{\"on_demand\":{\"e2-medium\":0.04}}}}";
        let expected = [
            "europe-west3 e2-medium 0.04 hour ",
            "us-central1 e2-standard-2 0.067 hour 0.04",
        ];
        assert_eq!(rows(ProviderKind::Gcp, json).unwrap(), expected);
        assert_eq!(
            rows(ProviderKind::Aws, "provider,region\naws,eu-central-1\n"),
            None
        );
    }
}
