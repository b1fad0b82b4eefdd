//! The prices of machines and managed disks, from the Retail Prices API. It needs no credentials.

use crate::prices::{ListedPrices, PriceQuestion, failed, public_client};
use jiff::Timestamp;
use quorate_adapter_contract::{PreflightProblem, ProviderInstance};
use quorate_model::call::ApiError;
use quorate_vendor_http::azure::DIALECT;
use quorate_vendor_http::http::{ApiClient, ApiDialect};
use serde::Deserialize;
use serde_json::json;

const ENDPOINT: &str = "https://prices.azure.com";

const PRICES: ApiDialect = ApiDialect {
    token_fix: PreflightProblem::NO_ANSWER_FIX,
    next_page: |page| (DIALECT.next_page)(&json!({"nextLink": page["NextPageLink"]})),
    ..DIALECT
};

#[derive(Deserialize)]
#[serde(rename_all = "camelCase")]
struct Meter {
    product_name: String,
    sku_name: String,
    meter_name: String,
    /// In dollars, unless a request asks for another currency.
    retail_price: f64,
    effective_start_date: String,
}

pub(crate) async fn list_prices(
    instance: &ProviderInstance,
    endpoint: Option<String>,
    question: &PriceQuestion,
) -> Result<ListedPrices, PreflightProblem> {
    let api = public_client(endpoint.as_deref(), ENDPOINT, PRICES)?;
    let listed = ask(&api, question).await;
    listed.map_err(failed(instance, PRICES.token_fix))
}

async fn ask(api: &ApiClient, question: &PriceQuestion) -> Result<ListedPrices, ApiError> {
    let mut listed = ListedPrices {
        disks_per: "month",
        ..ListedPrices::of("Azure Retail Prices API")
    };
    for item in &question.machines {
        let name = ("armSkuName", item.machine_type.as_str());
        let mut found = meters(api, "Virtual Machines", &item.region, name).await?;
        // The same type is listed with Windows, for Cloud Services, and for Batch.
        found.retain(|it| {
            it.product_name.starts_with("Virtual Machines")
                && !it.product_name.contains("Windows")
                && !it.sku_name.ends_with("Low Priority")
        });
        let price = |spot| {
            current(
                found
                    .iter()
                    .filter(|it| it.sku_name.ends_with(" Spot") == spot),
            )
        };
        listed.add_machine(item, price(false), price(true));
    }
    for item in &question.disks {
        let sku = format!("{} LRS", item.disk_type.as_deref().unwrap_or_default());
        let found = meters(api, "Storage", &item.region, ("skuName", &sku)).await?;
        // Other meters are for operations, and for mounts of shared disks.
        let disks = found.iter().filter(|it| {
            it.product_name.ends_with("Managed Disks") && it.meter_name == format!("{sku} Disk")
        });
        listed.add_disk(item, current(disks));
    }
    Ok(listed)
}

async fn meters(
    api: &ApiClient,
    service: &str,
    region: &str,
    name: (&str, &str),
) -> Result<Vec<Meter>, ApiError> {
    let fields = [
        ("serviceName", service),
        ("priceType", "Consumption"),
        ("armRegionName", region),
        name,
    ];
    let terms = fields.map(|(field, value)| format!("{field} eq '{}'", value.replace('\'', "''")));
    let filter = terms.join(" and ");
    api.list("/api/retail/prices", &[("$filter", &filter)], "Items")
        .await
}

/// The price that counts now. Earlier and announced ones are listed, too.
fn current<'a>(meters: impl Iterator<Item = &'a Meter>) -> Option<f64> {
    let now = Timestamp::now().to_string();
    let begun = meters.filter(|it| it.effective_start_date <= now);
    let newest = begun.max_by_key(|it| it.effective_start_date.as_str());
    newest.map(|it| it.retail_price)
}
