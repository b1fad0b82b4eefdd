//! The prices of droplet sizes, which are the same in all regions. The API has no prices for volumes.

use super::{DIALECT, DigitalOceanAdapter, TYPES};
use crate::prices::{ListedPrices, PriceQuery, to_problem};
use quorate_adapter_contract::{PreflightProblem, ProviderInstance};
use serde::Deserialize;

#[derive(Deserialize)]
struct Size {
    slug: String,
    /// The monthly cap on the hourly charges.
    price_monthly: f64,
}

pub(crate) async fn list_prices(
    instance: &ProviderInstance,
    endpoint: Option<String>,
    query: &PriceQuery,
) -> Result<ListedPrices, PreflightProblem> {
    let cloud = DigitalOceanAdapter::new(instance.clone(), endpoint)?;
    let response = cloud
        .api()
        .list(TYPES.path, &[("per_page", "200")], "sizes")
        .await;
    let sizes: Vec<Size> = response.map_err(to_problem(instance, DIALECT.token_fix))?;
    let mut prices = ListedPrices {
        machine_unit: "month",
        ..ListedPrices::new("DigitalOcean API")
    };
    for item in &query.machines {
        let size = sizes
            .iter()
            .find(|it| it.slug.eq_ignore_ascii_case(&item.machine_type));
        prices.add_machine(item, size.map(|it| it.price_monthly), None);
    }
    Ok(prices)
}
