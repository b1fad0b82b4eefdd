//! Logins for Azure, and the errors and pagination of Azure Resource Manager.

mod account;
mod cli_login;
mod dialect;
mod managed_identity;
mod policy;
mod service_principal;

pub use account::{AzureAccount, MANAGER_URL, account, account_at, credentials};
pub use dialect::DIALECT;
pub use policy::{describe_assignment, policy_denial, policy_fix};
