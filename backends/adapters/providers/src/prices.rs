//! List prices of machines and disks, from the vendors' own price APIs.
//!
//! Each vendor's part is `prices.rs` in its module. Knows neither tables nor months: a price stays in the
//! vendor's unit and currency, without tax.

mod list;
#[cfg(test)]
mod tests;

pub use list::{DiskItem, ListedPrices, MachineItem, MachineRate, PriceQuestion};
pub(crate) use list::{failed, public_client};

use crate::{aws, azure, cloudrift, digitalocean, exoscale, google, hetzner, oci, verda};
use quorate_adapter_contract::{PreflightProblem, ProviderInstance};
use quorate_manifest::manifest::ProviderKind;

/// Asks the vendor of a provider instance; none if its type has no price API. Changes nothing. `endpoint`
/// comes from outside the manifest, whose own has priority.
///
/// # Errors
/// Credentials are missing, or the vendor refuses, does not answer, or answers in another form.
pub async fn list_prices(
    instance: &ProviderInstance,
    endpoint: Option<String>,
    question: &PriceQuestion,
) -> Result<Option<ListedPrices>, PreflightProblem> {
    let endpoint = instance.provider.endpoint.clone().or(endpoint);
    let listed = match instance.provider.kind {
        ProviderKind::Aws => aws::list_prices(instance, endpoint, question).await,
        ProviderKind::Azure => azure::list_prices(instance, endpoint, question).await,
        ProviderKind::Digitalocean => digitalocean::list_prices(instance, endpoint, question).await,
        ProviderKind::Gcp => google::list_prices(instance, endpoint, question).await,
        ProviderKind::Hetzner => hetzner::list_prices(instance, endpoint, question).await,
        ProviderKind::Cloudrift => cloudrift::list_prices(instance, endpoint, question).await,
        ProviderKind::Exoscale => exoscale::list_prices(instance, endpoint, question).await,
        ProviderKind::Oci => oci::list_prices(instance, endpoint, question).await,
        ProviderKind::Verda => verda::list_prices(instance, endpoint, question).await,
        _ => return Ok(None),
    };
    listed.map(Some)
}
