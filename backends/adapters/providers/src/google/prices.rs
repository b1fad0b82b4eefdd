//! The prices of machines and disks, from the catalog of Cloud Billing.
//!
//! The catalog has no machine types. It prices a core, a GiB of memory and a GPU for each series, and identifies them
//! only in its descriptions. Compute Engine provides the amounts for each type.

use super::GoogleAdapter;
use super::requests::read;
use super::zones::zones;
use crate::prices::{ListedPrices, MachineItem, PriceQuery, to_problem};
use quorate_adapter_contract::{PreflightProblem, ProviderInstance};
use quorate_model::call::ApiError;
use quorate_vendor_http::google::{DIALECT, account_with_scopes, host};
use quorate_vendor_http::http::{ApiClient, ApiTimeouts, from_text};
use serde::Deserialize;
use serde::de::IgnoredAny;

const ENDPOINT: &str = "https://cloudbilling.googleapis.com";

/// The SKUs of the Compute Engine service.
const SKUS: &str = "/v1/services/6F81-5844-456A/skus";

const SCOPE: &str = "https://www.googleapis.com/auth/cloud-billing.readonly";

const ACCESS_FIX: &str = "use valid credentials, and enable the API for prices in their project: \
    gcloud services enable cloudbilling.googleapis.com";

/// The fraction of a core that each shared-core type is billed for.
const SHARED_CORES: [(&str, f64); 3] = [("e2-micro", 0.25), ("e2-small", 0.5), ("e2-medium", 1.0)];

/// The names of GPUs and disks in Compute Engine and in the catalog. Types with other GPUs also have local disks, and
/// get no price.
const CATALOG_NAMES: [(&str, &str); 4] = [
    ("nvidia-l4", "Nvidia L4 GPU"),
    ("nvidia-tesla-a100", "Nvidia Tesla A100 GPU"),
    ("pd-balanced", "Balanced PD Capacity"),
    ("hyperdisk-balanced", "Hyperdisk Balanced Capacity"),
];

#[derive(Deserialize)]
#[serde(rename_all = "camelCase")]
struct Sku {
    description: String,
    category: Category,
    #[serde(default)]
    service_regions: Vec<String>,
    /// The last entry is the current one.
    #[serde(default)]
    pricing_info: Vec<PricingInfo>,
}

#[derive(Deserialize)]
#[serde(rename_all = "camelCase")]
struct Category {
    /// `OnDemand`, `Preemptible`, `Commit1Yr`.
    #[serde(default)]
    usage_type: String,
}

#[derive(Deserialize)]
#[serde(rename_all = "camelCase")]
struct PricingInfo {
    pricing_expression: PricingExpression,
}

#[derive(Deserialize)]
#[serde(rename_all = "camelCase")]
struct PricingExpression {
    /// Free tiers come first.
    #[serde(default)]
    tiered_rates: Vec<TierRate>,
}

#[derive(Deserialize)]
#[serde(rename_all = "camelCase")]
struct TierRate {
    unit_price: Money,
}

#[derive(Deserialize)]
struct Money {
    #[serde(default, deserialize_with = "from_text")]
    units: f64,
    #[serde(default)]
    nanos: f64,
}

#[derive(Deserialize)]
#[serde(rename_all = "camelCase")]
struct MachineShape {
    guest_cpus: f64,
    memory_mb: f64,
    #[serde(default)]
    is_shared_cpu: bool,
    #[serde(default)]
    accelerators: Vec<Accelerator>,
    bundled_local_ssds: Option<IgnoredAny>,
}

#[derive(Deserialize)]
#[serde(rename_all = "camelCase")]
struct Accelerator {
    guest_accelerator_type: String,
    guest_accelerator_count: f64,
}

pub(crate) async fn list_prices(
    instance: &ProviderInstance,
    endpoint: Option<String>,
    price_query: &PriceQuery,
) -> Result<ListedPrices, PreflightProblem> {
    let timeouts = ApiTimeouts::default();
    let account = account_with_scopes(instance, endpoint.as_deref(), timeouts, SCOPE)?;
    let simulated = endpoint.as_deref().filter(|it| it.starts_with("http://"));
    let base = simulated.map_or(ENDPOINT, host);
    let catalog = ApiClient::authorized(base, account.authorization, DIALECT, timeouts)?;
    let cloud = GoogleAdapter::new(instance.clone(), endpoint)?;
    let prices = query_prices(&catalog, &cloud, price_query).await;
    prices.map_err(to_problem(instance, ACCESS_FIX))
}

async fn query_prices(
    catalog: &ApiClient,
    cloud: &GoogleAdapter,
    price_query: &PriceQuery,
) -> Result<ListedPrices, ApiError> {
    let query = [("currencyCode", "USD"), ("pageSize", "5000")];
    let skus: Vec<Sku> = catalog.list(SKUS, &query, "skus").await?;
    let mut prices = ListedPrices::new("Google Cloud Billing Catalog API");
    for item in &price_query.machines {
        if let Some(shape) = shape(cloud, item).await? {
            let price = |usage| machine_price(&skus, item, &shape, usage);
            prices.add_machine(item, price("OnDemand"), price("Preemptible"));
        }
    }
    for item in &price_query.disks {
        let name = item.disk_type.as_deref().and_then(catalog_name);
        let price = |name| rate(&skus, &item.region, "OnDemand", &[name]);
        prices.add_disk(item, name.and_then(price));
    }
    Ok(prices)
}

/// Reads a machine type from the first zone that offers it.
async fn shape(
    cloud: &GoogleAdapter,
    item: &MachineItem,
) -> Result<Option<MachineShape>, ApiError> {
    for zone in zones(cloud, &item.region).await? {
        let path = format!("/zones/{zone}/machineTypes/{}", item.machine_type);
        if let Some(shape) = read(cloud.api(), &path).await? {
            return Ok(Some(shape));
        }
    }
    Ok(None)
}

fn catalog_name(name: &str) -> Option<String> {
    let (_, in_catalog) = CATALOG_NAMES
        .into_iter()
        .find(|(in_compute, _)| *in_compute == name)?;
    Some(in_catalog.to_owned())
}

/// Returns the sum of the prices of a type's parts, or `None` if any part has no price.
fn machine_price(
    skus: &[Sku],
    item: &MachineItem,
    shape: &MachineShape,
    usage_type: &str,
) -> Option<f64> {
    let name = item.machine_type.as_str();
    // Custom types and local disks are priced separately.
    if name.contains("custom") || name.ends_with("lssd") || shape.bundled_local_ssds.is_some() {
        return None;
    }
    let series = name.split('-').next()?.to_ascii_uppercase();
    let price_of = |price_of: &str| {
        let names: Vec<String> = match series.as_str() {
            "C2" => ["", "Instance "]
                .map(|it| format!("Compute optimized {it}{price_of}"))
                .into(),
            _ => ["", "AMD ", "Arm ", "Predefined "]
                .map(|it| format!("{series} {it}Instance {price_of}"))
                .into(),
        };
        rate(skus, &item.region, usage_type, &names)
    };
    let cores = if shape.is_shared_cpu {
        SHARED_CORES.into_iter().find(|(it, _)| *it == name)?.1
    } else {
        shape.guest_cpus
    };
    let mut sum = cores * price_of("Core")? + shape.memory_mb / 1_024.0 * price_of("Ram")?;
    for gpu in &shape.accelerators {
        let name = catalog_name(&gpu.guest_accelerator_type)?;
        sum += gpu.guest_accelerator_count * rate(skus, &item.region, usage_type, &[name])?;
    }
    Some(sum)
}

/// Returns the unit price of the SKU with one of these names. If several match in the region, returns the highest.
fn rate(skus: &[Sku], region: &str, usage_type: &str, names: &[String]) -> Option<f64> {
    let fits = |sku: &&Sku| {
        sku.category.usage_type == usage_type
            && sku.service_regions.iter().any(|it| it == region)
            && names
                .iter()
                .any(|name| name == product_name(&sku.description))
    };
    let price = |sku: &Sku| {
        let tier = sku
            .pricing_info
            .last()?
            .pricing_expression
            .tiered_rates
            .last()?;
        Some(tier.unit_price.units + tier.unit_price.nanos / 1e9)
    };
    skus.iter().filter(fits).filter_map(price).reduce(f64::max)
}

/// Returns the product in a SKU's description: `N2 Instance Core` for `Spot Preemptible N2 Instance Core running in
/// Frankfurt`.
fn product_name(description: &str) -> &str {
    let name = description.trim_start_matches("Spot Preemptible ");
    let ends = [" attached to Spot", " running in ", " in "];
    let end = ends.into_iter().filter_map(|end| name.find(end)).min();
    &name[..end.unwrap_or(name.len())]
}
