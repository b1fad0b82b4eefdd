//! The user's terms with providers: the billing currency, waived fees, and the allowed providers.

use super::Currency;
use quorate_manifest::manifest::ProviderKind;
use std::collections::BTreeSet;

/// The choices that apply to all prices and all advice of a report.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub struct ProviderTerms {
    /// The currency of totals. The tables must have an exchange rate for it.
    pub currency: Currency,
    /// The providers that do not charge for traffic to other vendors.
    pub waived_egress: BTreeSet<ProviderKind>,
    /// The providers where advice may add machines. If the set is empty, advice uses the providers that have node
    /// pools.
    pub allowed_providers: BTreeSet<ProviderKind>,
}

impl ProviderTerms {
    /// Whether traffic from one provider to another is free because the fee is waived. A waiver does not cover a second
    /// account at the same vendor.
    #[must_use]
    pub fn waives_egress(&self, from: ProviderKind, to: ProviderKind) -> bool {
        from != to && self.waived_egress.contains(&from)
    }

    /// Whether the user has listed the allowed providers, and has left out this provider of machines.
    pub(crate) fn excludes(&self, kind: ProviderKind) -> bool {
        let allowed = &self.allowed_providers;
        kind.has_machines() && !allowed.is_empty() && !allowed.contains(&kind)
    }
}
