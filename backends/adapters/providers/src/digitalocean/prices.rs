//! The prices of sizes, which are the same in all regions. The API has none for volumes.

use super::{DIALECT, DigitalOceanAdapter, TYPES};
use crate::prices::{ListedPrices, PriceQuestion, failed};
use quorate_adapter_contract::{PreflightProblem, ProviderInstance};
use serde::Deserialize;

#[derive(Deserialize)]
struct Size {
    slug: String,
    /// The most that the hours of a month cost.
    price_monthly: f64,
}

pub(crate) async fn list_prices(
    instance: &ProviderInstance,
    endpoint: Option<String>,
    question: &PriceQuestion,
) -> Result<ListedPrices, PreflightProblem> {
    let cloud = DigitalOceanAdapter::new(instance.clone(), endpoint)?;
    let response = cloud
        .api()
        .list(TYPES.path, &[("per_page", "200")], "sizes")
        .await;
    let sizes: Vec<Size> = response.map_err(failed(instance, DIALECT.token_fix))?;
    let mut listed = ListedPrices {
        machines_per: "month",
        ..ListedPrices::of("DigitalOcean API")
    };
    for item in &question.machines {
        let size = sizes
            .iter()
            .find(|it| it.slug.eq_ignore_ascii_case(&item.machine_type));
        listed.add_machine(item, size.map(|it| it.price_monthly), None);
    }
    Ok(listed)
}
