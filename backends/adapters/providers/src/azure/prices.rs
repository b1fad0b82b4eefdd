//! The prices of machines and managed disks, from the Retail Prices API. It needs no credentials.

use crate::prices::{ListedPrices, PriceQuery, public_client, to_problem};
use jiff::Timestamp;
use quorate_adapter_contract::{PreflightProblem, ProviderInstance};
use quorate_model::call::ApiError;
use quorate_vendor_http::azure::DIALECT;
use quorate_vendor_http::http::{ApiClient, ApiDialect};
use serde::Deserialize;
use serde_json::json;

const ENDPOINT: &str = "https://prices.azure.com";

const PRICES_DIALECT: ApiDialect = ApiDialect {
    token_fix: PreflightProblem::NO_RESPONSE_FIX,
    next_page: |page| (DIALECT.next_page)(&json!({"nextLink": page["NextPageLink"]})),
    ..DIALECT
};

#[derive(Deserialize)]
#[serde(rename_all = "camelCase")]
struct Meter {
    product_name: String,
    sku_name: String,
    meter_name: String,
    /// The price in US dollars, unless the request asks for another currency.
    retail_price: f64,
    effective_start_date: String,
}

pub(crate) async fn list_prices(
    instance: &ProviderInstance,
    endpoint: Option<String>,
    query: &PriceQuery,
) -> Result<ListedPrices, PreflightProblem> {
    let api = public_client(endpoint.as_deref(), ENDPOINT, PRICES_DIALECT)?;
    let prices = query_prices(&api, query).await;
    prices.map_err(to_problem(instance, PRICES_DIALECT.token_fix))
}

async fn query_prices(api: &ApiClient, query: &PriceQuery) -> Result<ListedPrices, ApiError> {
    let mut prices = ListedPrices {
        disk_unit: "month",
        ..ListedPrices::new("Azure Retail Prices API")
    };
    for item in &query.machines {
        let sku_field = ("armSkuName", item.machine_type.as_str());
        let mut found = meters(api, "Virtual Machines", &item.region, sku_field).await?;
        // The same type is also listed with Windows, for Cloud Services, and for Batch.
        found.retain(|it| {
            it.product_name.starts_with("Virtual Machines")
                && !it.product_name.contains("Windows")
                && !it.sku_name.ends_with("Low Priority")
        });
        let price = |spot| {
            current_price(
                found
                    .iter()
                    .filter(|it| it.sku_name.ends_with(" Spot") == spot),
            )
        };
        prices.add_machine(item, price(false), price(true));
    }
    for item in &query.disks {
        let sku = format!("{} LRS", item.disk_type.as_deref().unwrap_or_default());
        let found = meters(api, "Storage", &item.region, ("skuName", &sku)).await?;
        // Other meters are for operations, and for mounts of shared disks.
        let disks = found.iter().filter(|it| {
            it.product_name.ends_with("Managed Disks") && it.meter_name == format!("{sku} Disk")
        });
        prices.add_disk(item, current_price(disks));
    }
    Ok(prices)
}

async fn meters(
    api: &ApiClient,
    service: &str,
    region: &str,
    sku_field: (&str, &str),
) -> Result<Vec<Meter>, ApiError> {
    let fields = [
        ("serviceName", service),
        ("priceType", "Consumption"),
        ("armRegionName", region),
        sku_field,
    ];
    let terms = fields.map(|(field, value)| format!("{field} eq '{}'", value.replace('\'', "''")));
    let filter = terms.join(" and ");
    api.list("/api/retail/prices", &[("$filter", &filter)], "Items")
        .await
}

/// Returns the price that is in effect now. The list also has past and announced prices.
fn current_price<'a>(meters: impl Iterator<Item = &'a Meter>) -> Option<f64> {
    let now = Timestamp::now().to_string();
    let effective = meters.filter(|it| it.effective_start_date <= now);
    let newest = effective.max_by_key(|it| it.effective_start_date.as_str());
    newest.map(|it| it.retail_price)
}
