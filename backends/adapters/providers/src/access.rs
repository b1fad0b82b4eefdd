//! What each vendor declares so that its adapter can be opened.

use quorate_adapter_contract::{PreflightProblem, ProviderAdapter, ProviderInstance};
use quorate_model::resource::Resource;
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
    /// Finds the problems of resources that do not depend on the account.
    pub(crate) offline_problems: fn(&ProviderInstance, &[Arc<Resource>]) -> Vec<PreflightProblem>,
}

impl VendorAccess {
    /// For types at which no machines are created.
    pub(crate) const NONE: Self = Self {
        open: |instance, _| Err(creates_no_machines(&instance)),
        credentials: |named, _| Ok(named),
        endpoint: &[],
        offline_problems: |_, _| Vec::new(),
    };
}

fn creates_no_machines(instance: &ProviderInstance) -> PreflightProblem {
    let (name, kind) = (&instance.provider.name, instance.provider.kind);
    PreflightProblem {
        what: format!("provider {name}: providers of type {kind} do not create machines"),
        fix: "use a cloud provider or libvirt".to_owned(),
    }
}
