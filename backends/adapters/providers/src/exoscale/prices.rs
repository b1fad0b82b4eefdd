//! The portal's public price list. It is the same for all zones, and is not part of the documented API.

use crate::prices::{ListedPrices, PriceQuery, public_client, to_problem};
use quorate_adapter_contract::{PreflightProblem, ProviderInstance};
use quorate_vendor_http::exoscale::DIALECT;
use std::collections::BTreeMap;

const MONTH_HOURS: f64 = 730.0;

pub(crate) async fn list_prices(
    instance: &ProviderInstance,
    endpoint: Option<String>,
    query: &PriceQuery,
) -> Result<ListedPrices, PreflightProblem> {
    let api = public_client(endpoint.as_deref(), "https://portal.exoscale.com", DIALECT)?;
    let response = api.get_as("/api/pricing/opencompute", &[], Some("usd"));
    let problem = to_problem(instance, PreflightProblem::NO_RESPONSE_FIX);
    let table: BTreeMap<String, String> = response.await.map_err(problem)?;
    let hourly = |key: &str| table.get(key)?.parse::<f64>().ok();
    let mut prices = ListedPrices::new("Exoscale price list");
    for item in &query.machines {
        let name = item.machine_type.trim_start_matches("standard.");
        let key = format!("running_{}", name.replace(['.', '-'], "_"));
        prices.add_machine(item, hourly(&key), None);
    }
    for item in &query.disks {
        prices.add_disk(item, hourly("volume").map(|it| it * MONTH_HOURS));
    }
    Ok(prices)
}
