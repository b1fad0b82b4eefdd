//! The prices of flexible shapes and block volumes. They are public, and equal in all commercial regions.

use super::shapes::parse_flexible;
use crate::prices::{ListedPrices, PriceQuery, public_client, to_problem};
use quorate_adapter_contract::{PreflightProblem, ProviderInstance};
use quorate_vendor_http::oci::DIALECT;
use serde_json::Value;

const PATH: &str = "/pls/apex/cetools/api/v1/products/";

/// Shapes, with the part numbers of an OCPU and of a GB of memory.
const PARTS: [[&str; 3]; 5] = [
    ["VM.Standard.A1.Flex", "B93297", "B93298"],
    ["VM.Standard.E4.Flex", "B93113", "B93114"],
    ["VM.Standard.E5.Flex", "B97384", "B97385"],
    ["VM.Standard.E6.Flex", "B111129", "B111130"],
    ["VM.Standard3.Flex", "B94176", "B94177"],
];

pub(crate) async fn list_prices(
    instance: &ProviderInstance,
    endpoint: Option<String>,
    query: &PriceQuery,
) -> Result<ListedPrices, PreflightProblem> {
    let api = public_client(endpoint.as_deref(), "https://apexapps.oracle.com", DIALECT)?;
    let parts = api.list(PATH, &[("currencyCode", "USD")], "items").await;
    let parts: Vec<Value> =
        parts.map_err(to_problem(instance, PreflightProblem::NO_RESPONSE_FIX))?;
    let cost = |part_number: &str, units: u32| {
        let part = parts.iter().find(|it| it["partNumber"] == part_number)?;
        let mut currencies = part["currencyCodeLocalizations"].as_array()?.iter();
        let tiers = currencies.find(|it| it["currencyCode"] == "USD")?["prices"].as_array()?;
        // The first tier may be a free allowance.
        let prices = tiers.iter().filter_map(|it| it["value"].as_f64());
        Some(prices.reduce(f64::max)? * f64::from(units))
    };
    let mut price_list = ListedPrices::new("Oracle Cloud price list");
    for item in &query.machines {
        let price = parse_flexible(&item.machine_type).and_then(|(shape, ocpus, memory)| {
            let part = PARTS.iter().find(|it| it[0].eq_ignore_ascii_case(shape))?;
            Some(cost(part[1], ocpus)? + cost(part[2], memory)?)
        });
        price_list.add_machine(item, price, None);
    }
    // By default, each GB has ten performance units.
    let volume = cost("B91961", 1).zip(cost("B91962", 10));
    for item in &query.disks {
        price_list.add_disk(item, volume.map(|(storage, units)| storage + units));
    }
    Ok(price_list)
}
