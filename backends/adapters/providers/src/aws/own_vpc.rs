//! The proof that a VPC belongs to this cluster. Every function that changes a VPC or its parts requires it.

use super::listing::{CommonFields, labels_of};
use quorate_adapter_contract::Owner;
use quorate_adapter_contract::labels::OwnershipLabels;
use quorate_model::call::{ApiError, ErrorClass};
use quorate_model::resource::Kind;
use quorate_vendor_http::http::typed;
use serde_json::Value;

/// A VPC that this provider instance has created. It cannot be constructed from an ID alone.
#[derive(Debug)]
pub(super) struct OwnVpc {
    fields: CommonFields,
}

impl OwnVpc {
    /// Checks the ownership tags of a listed VPC.
    pub(super) fn verify(owner: &Owner, vpc: &Value) -> Result<Self, ApiError> {
        let fields: CommonFields = typed(vpc)?;
        let labels = OwnershipLabels::from_map(&labels_of(vpc));
        if labels.is_some_and(|it| it.owner == *owner && it.kind == Kind::Network) {
            return Ok(Self { fields });
        }
        let detail = format!(
            "this cluster did not create the VPC {}, so Quorate does not change it",
            fields.id
        );
        Err(ApiError::new(ErrorClass::Invalid, detail))
    }

    pub(super) fn id(&self) -> &str {
        &self.fields.id
    }

    pub(super) fn region(&self) -> &str {
        &self.fields.region
    }
}
