//! The access key that signs requests.

use quorate_adapter_contract::Secret;

/// An access key of an AWS account.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct AwsKey {
    /// The access key ID (`AKIA...`), which is not secret.
    pub id: String,
    /// The secret access key.
    pub secret: Secret,
    /// The session token of temporary credentials.
    pub session_token: Option<Secret>,
}
