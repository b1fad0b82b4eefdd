//! Logins for Google Cloud, and the errors and pagination of its APIs.

mod constraints;
mod credentials;
mod dialect;
mod lists;
mod tokens;

pub use constraints::constraint_fix;
pub use credentials::{GoogleAccount, account, account_with_scopes, credentials};
pub use dialect::{DIALECT, failed_operation};
pub use lists::{entries, list, pages};

/// Strips the version path of Compute Engine or Cloud DNS from an endpoint: a provider has one endpoint for both.
#[must_use]
pub fn host(endpoint: &str) -> &str {
    let host = endpoint.trim_end_matches('/');
    host.trim_end_matches("/compute/v1")
        .trim_end_matches("/dns/v1")
}
