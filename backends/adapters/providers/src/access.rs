//! What each vendor declares so that its adapter can be opened.

use quorate_adapter_contract::{PreflightProblem, ProviderAdapter, ProviderInstance};
use quorate_manifest::manifest::ProviderKind;
use quorate_vendor_http::UserEnvironment;
use std::sync::Arc;

/// An adapter, or why there is none.
type Opened = Result<Arc<dyn ProviderAdapter>, PreflightProblem>;

/// How providers of one type are reached from the user's machine.
pub(crate) struct VendorAccess {
    /// Opens the adapter. The second argument is an endpoint from outside the manifest.
    pub(crate) open: fn(ProviderInstance, Option<String>) -> Opened,
    /// The credentials for the adapter: from the text that the manifest refers to, or, without one, from
    /// where the vendor's own tools read them.
    pub(crate) credentials:
        fn(Option<String>, &UserEnvironment) -> Result<Option<String>, PreflightProblem>,
    /// Environment variables with the address of the API. The first one that is set counts.
    pub(crate) endpoint: &'static [&'static str],
}

impl VendorAccess {
    /// For types without an adapter here.
    pub(crate) const NONE: Self = Self {
        open: |instance, _| Err(no_adapter(&instance.provider.name, instance.provider.kind)),
        credentials: |named, _| Ok(named),
        endpoint: &[],
    };
}

pub(crate) fn no_adapter(name: &str, kind: ProviderKind) -> PreflightProblem {
    let with = ProviderKind::WITH_ADAPTER.map(|kind| kind.to_string());
    PreflightProblem {
        what: format!(
            "provider {name}: Quorate can only plan and simulate providers of type {kind} so far"
        ),
        fix: format!("use a provider of type {}", with.join(", ")),
    }
}
