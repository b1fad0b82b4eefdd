//! Queries the vendors for list prices, using the credentials that a manifest specifies.

use crate::exit::Exit;
use crate::live::{STDERR, until_stopped};
use quorate_adapter_contract::ProviderInstance;
use quorate_manifest::manifest::Provider;
use quorate_operations::world::provider_token;
use quorate_providers::prices::{ListedPrices, PriceQuery, list_prices};
use quorate_vendor_http::UserEnvironment;

/// Returns the prices of a provider's vendor, or `None` if it has no price API. Prints any error.
pub(crate) fn query_vendor(
    provider: &Provider,
    query: &PriceQuery,
) -> Result<Option<ListedPrices>, Exit> {
    let (user, mut problems) = (UserEnvironment::of_process(), Vec::new());
    let secret = provider_token(provider, &user, &mut problems);
    // Nothing is created, so the cluster name and UID that would own resources are empty.
    let instance = ProviderInstance::new("", 0, provider.clone(), secret);
    let endpoint = quorate_providers::endpoint(provider.kind, &user);
    // Unreadable credentials matter only if the vendor requires credentials.
    until_stopped(list_prices(&instance, endpoint, query))?.map_err(|problem| {
        if problems.is_empty() {
            problems.push(problem);
        }
        STDERR.problems(&problems);
        Exit::Failed
    })
}
