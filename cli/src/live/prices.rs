//! Asks the vendors for list prices, with the credentials that a manifest names.

use crate::exit::Exit;
use crate::live::{STDERR, until_stopped};
use quorate_adapter_contract::ProviderInstance;
use quorate_manifest::manifest::Provider;
use quorate_operations::world::provider_token;
use quorate_providers::prices::{ListedPrices, PriceQuestion, list_prices};
use quorate_vendor_http::UserEnvironment;

/// The answer of a provider's vendor; none if it has no price API. Prints why it gives none.
pub(crate) fn ask_vendor(
    provider: &Provider,
    question: &PriceQuestion,
) -> Result<Option<ListedPrices>, Exit> {
    let (user, mut problems) = (UserEnvironment::of_process(), Vec::new());
    let secret = provider_token(provider, &user, &mut problems);
    // Nothing is created, so there is no owner.
    let instance = ProviderInstance::new("", 0, provider.clone(), secret);
    let endpoint = quorate_providers::endpoint(provider.kind, &user);
    // Credentials that cannot be read matter only where the vendor asks for them.
    until_stopped(list_prices(&instance, endpoint, question))?.map_err(|problem| {
        if problems.is_empty() {
            problems.push(problem);
        }
        STDERR.problems(&problems);
        Exit::Failed
    })
}
