//! The prices of server types and volumes, in the currency of the account.

use super::{DIALECT, HetznerAdapter};
use crate::prices::{ListedPrices, PriceQuery, to_problem};
use quorate_adapter_contract::{PreflightProblem, ProviderInstance};
use quorate_vendor_http::http::from_text;
use serde::Deserialize;

#[derive(Deserialize)]
struct Pricing {
    currency: String,
    server_types: Vec<ServerType>,
    volume: Volume,
}

#[derive(Deserialize)]
struct ServerType {
    name: String,
    prices: Vec<LocationPrice>,
}

#[derive(Deserialize)]
struct LocationPrice {
    location: String,
    /// The monthly cap on the hourly charges.
    price_monthly: Price,
}

#[derive(Deserialize)]
struct Volume {
    price_per_gb_month: Price,
}

#[derive(Deserialize)]
struct Price {
    #[serde(deserialize_with = "from_text")]
    net: f64,
}

pub(crate) async fn list_prices(
    instance: &ProviderInstance,
    endpoint: Option<String>,
    query: &PriceQuery,
) -> Result<ListedPrices, PreflightProblem> {
    let cloud = HetznerAdapter::new(instance.clone(), endpoint)?;
    let response = cloud.api().get_as("/pricing", &[], Some("pricing")).await;
    let pricing: Pricing = response.map_err(to_problem(instance, DIALECT.token_fix))?;
    let mut prices = ListedPrices {
        currency: pricing.currency,
        machine_unit: "month",
        // Hetzner writes GB for GiB.
        disk_unit: "GiB-month",
        ..ListedPrices::new("Hetzner Cloud API")
    };
    for item in &query.machines {
        let types = pricing.server_types.iter();
        let matching = types.filter(|it| it.name.eq_ignore_ascii_case(&item.machine_type));
        let price = matching
            .flat_map(|it| &it.prices)
            .find(|it| it.location == item.region);
        prices.add_machine(item, price.map(|it| it.price_monthly.net), None);
    }
    for item in &query.disks {
        prices.add_disk(item, Some(pricing.volume.price_per_gb_month.net));
    }
    Ok(prices)
}
