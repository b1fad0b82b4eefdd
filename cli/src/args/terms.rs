//! Arguments that set the user's terms with providers, for the commands that show prices and advice.

use clap::Args;
use quorate_manifest::manifest::ProviderKind;
use quorate_planning::data::Currency;

#[derive(Debug, Args)]
pub(crate) struct TermsArgs {
    /// Show totals in this currency: EUR, USD, or one from your rates.csv [default: EUR]
    #[arg(long, value_name = "CODE")]
    pub(crate) currency: Option<Currency>,
    /// The provider types that do not charge you for traffic to other providers; comma-separated
    #[arg(long, value_name = "TYPE", value_delimiter = ',', value_parser = provider_type)]
    pub(crate) waive_egress: Vec<ProviderKind>,
    /// The provider types where advice may add machines; comma-separated [default: those in use]
    #[arg(long = "provider", value_name = "TYPE", value_delimiter = ',', requires = "advice",
          value_parser = provider_type)]
    pub(crate) providers: Vec<ProviderKind>,
}

fn provider_type(text: &str) -> Result<ProviderKind, String> {
    let kinds = || ProviderKind::ALL.into_iter().filter(|it| it.has_machines());
    let found = kinds().find(|it| it.to_string().eq_ignore_ascii_case(text.trim()));
    found.ok_or_else(|| {
        let names: Vec<String> = kinds().map(|it| it.to_string()).collect();
        format!("expected the `type` of a provider: {}", names.join(", "))
    })
}
