//! The functions and settings that each vendor declares for opening its adapter.

use quorate_adapter_contract::{PreflightProblem, ProviderAdapter, ProviderInstance};
use quorate_model::resource::Resource;
use quorate_vendor_http::UserEnvironment;
use std::sync::Arc;

type OpenResult = Result<Arc<dyn ProviderAdapter>, PreflightProblem>;

/// How providers of one type are reached from the user's machine.
pub(crate) struct VendorAccess {
    /// Opens the adapter. The second argument is an endpoint from outside the manifest.
    pub(crate) open: fn(ProviderInstance, Option<String>) -> OpenResult,
    /// Returns the adapter's credentials. The first argument is the secret that the manifest refers to. Without that
    /// secret, the credentials are looked up as the vendor's own tools would look them up.
    pub(crate) credentials:
        fn(Option<String>, &UserEnvironment) -> Result<Option<String>, PreflightProblem>,
    /// Environment variables that can hold the API's address. The first one that is set is used.
    pub(crate) endpoint_variables: &'static [&'static str],
    /// Returns the problems of resources that can be detected without access to the account.
    pub(crate) offline_problems: fn(&ProviderInstance, &[Arc<Resource>]) -> Vec<PreflightProblem>,
}

impl VendorAccess {
    /// The placeholder for provider types that do not create machines.
    pub(crate) const NONE: Self = Self {
        open: |instance, _| Err(creates_no_machines(&instance)),
        credentials: |secret, _| Ok(secret),
        endpoint_variables: &[],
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
