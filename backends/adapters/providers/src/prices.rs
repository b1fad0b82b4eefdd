//! List prices of machines and disks, from the vendors' own price APIs.
//!
//! The vendor-specific code is `prices.rs` in each vendor's module. Does not build price tables or convert to months: a
//! price stays in the vendor's unit and currency, without tax.

mod list;
#[cfg(test)]
mod tests;

pub use list::{DiskItem, ListedPrices, MachineItem, MachineRate, PriceQuery};
pub(crate) use list::{public_client, to_problem};

use crate::{aws, azure, cloudrift, digitalocean, exoscale, google, hetzner, oci, verda};
use quorate_adapter_contract::{PreflightProblem, ProviderInstance};
use quorate_manifest::manifest::ProviderKind;

/// Queries the prices at a provider's vendor, or returns `None` if it has no price API. Read-only. `endpoint` comes
/// from outside the manifest; the manifest's endpoint takes precedence.
///
/// # Errors
/// Credentials are missing, or the vendor refuses, does not respond, or responds in an unexpected format.
pub async fn list_prices(
    instance: &ProviderInstance,
    endpoint: Option<String>,
    query: &PriceQuery,
) -> Result<Option<ListedPrices>, PreflightProblem> {
    let endpoint = instance.provider.endpoint.clone().or(endpoint);
    let prices = match instance.provider.kind {
        ProviderKind::Aws => aws::list_prices(instance, endpoint, query).await,
        ProviderKind::Azure => azure::list_prices(instance, endpoint, query).await,
        ProviderKind::Digitalocean => digitalocean::list_prices(instance, endpoint, query).await,
        ProviderKind::Gcp => google::list_prices(instance, endpoint, query).await,
        ProviderKind::Hetzner => hetzner::list_prices(instance, endpoint, query).await,
        ProviderKind::Cloudrift => cloudrift::list_prices(instance, endpoint, query).await,
        ProviderKind::Exoscale => exoscale::list_prices(instance, endpoint, query).await,
        ProviderKind::Oci => oci::list_prices(instance, endpoint, query).await,
        ProviderKind::Verda => verda::list_prices(instance, endpoint, query).await,
        _ => return Ok(None),
    };
    prices.map(Some)
}
