//! Logins for Azure, and the errors and pagination of Azure Resource Manager.

mod account;
mod cli_login;
mod dialect;
mod managed_identity;
mod service_principal;

pub use account::{AzureAccount, MANAGER, account, account_at, credentials};
pub use dialect::DIALECT;
