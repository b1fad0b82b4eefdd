//! Why a record set's name is unusable, and how to fix it.

use crate::OWNER_PREFIX;
use quorate_adapter_contract::PreflightProblem;
use quorate_model::call::{ApiError, ErrorClass};
use quorate_model::resource::Kind;

/// An error in the manifest, which no change at the provider can fix.
#[derive(Debug, thiserror::Error)]
pub(crate) enum NameError {
    #[error("a DNS provider cannot manage a {0}")]
    OtherKind(Kind),
    #[error("`{0}` is not a valid zone name")]
    InvalidZone(String),
    #[error("`{name}` is not a valid hostname in the zone {zone}")]
    InvalidHostname { name: String, zone: String },
    #[error("`{0}` is reserved for Quorate's ownership records")]
    Reserved(String),
    #[error("`{0}` is a wildcard, which this DNS provider does not support")]
    Wildcard(String),
    #[error("`{0}` is too long: Quorate needs room for an ownership record below it")]
    TooLong(String),
}

impl From<NameError> for ApiError {
    fn from(error: NameError) -> Self {
        Self::new(ErrorClass::Invalid, error.to_string())
    }
}

impl From<NameError> for PreflightProblem {
    fn from(error: NameError) -> Self {
        let fix = match &error {
            NameError::OtherKind(_) => "use this provider only in `spec.dns`".to_owned(),
            NameError::InvalidZone(_) => "write the zone like `example.com`".to_owned(),
            NameError::InvalidHostname { .. } => {
                "choose a valid hostname, such as `www`".to_owned()
            }
            NameError::Reserved(_) => {
                format!("choose a hostname that does not begin with `{OWNER_PREFIX}`")
            }
            NameError::Wildcard(_) => "list each hostname instead".to_owned(),
            NameError::TooLong(_) => "choose a shorter hostname".to_owned(),
        };
        let what = error.to_string();
        Self { what, fix }
    }
}
