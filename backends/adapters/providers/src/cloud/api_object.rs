//! An object of a cloud's API, reduced to the fields that all vendors have: an ID, a name and labels.
//!
//! Each vendor's module deserializes the other fields into its own types.

use ipnet::Ipv4Net;
use quorate_adapter_contract::labels::OwnershipLabels;
use quorate_model::resource::ResourceSpec;
use quorate_vendor_http::http::{FieldError, typed, typed_field};
use serde::Deserialize;
use serde_json::Value;
use std::collections::BTreeMap;

/// Labels by name.
pub type LabelMap = BTreeMap<String, String>;

/// An object of a cloud's API.
#[derive(Debug, Clone, Default, PartialEq)]
pub struct CloudObject {
    /// The vendor's id; the name, if the object has no id.
    pub id: String,
    /// The name at the vendor.
    pub name: String,
    /// All its labels, including those of other programs.
    pub all_labels: LabelMap,
    /// Its ownership labels, if Quorate created it.
    pub ownership: Option<OwnershipLabels>,
    /// The complete JSON object.
    pub body: Value,
}

impl CloudObject {
    /// Returns whether the object's fingerprint is that of `spec`.
    pub(super) fn has_fingerprint_of(&self, spec: &ResourceSpec) -> bool {
        let labels = self.ownership.as_ref();
        labels.is_some_and(|labels| labels.fingerprint == spec.fingerprint())
    }

    /// Deserializes the object's body.
    ///
    /// # Errors
    /// A field is missing, or has another type.
    pub fn read<'a, T: Deserialize<'a>>(&'a self) -> Result<T, FieldError> {
        typed(&self.body).map_err(|error| error.within(&self.name))
    }

    /// Reads one field. Use it for a field that only some calls need, so that lists work without that field.
    ///
    /// # Errors
    /// The field is missing, or has another type.
    pub fn field<'a, T: Deserialize<'a>>(&'a self, name: &str) -> Result<T, FieldError> {
        typed_field(&self.body, name).map_err(|error| error.within(&self.name))
    }
}

/// A subnet that the manifest lists in `regions`, and that Quorate did not create. It is not a [`CloudObject`], so no
/// function that changes, tags or deletes an object accepts it.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct ExistingSubnet {
    /// The ID by which the vendor's requests refer to the subnet.
    pub id: String,
    /// The ID by which the vendor's requests refer to the subnet's network.
    pub network: String,
    /// Its zone, unless it spans the region.
    pub zone: Option<String>,
    /// Its address range.
    pub cidr: Ipv4Net,
}

/// A change to an object's labels, with keys spelled as in [`CloudObject::all_labels`].
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct TagChange {
    /// The keys to remove. If the change takes two requests, send the removal first, because `set` overwrites the
    /// labels that record which tags Quorate manages.
    pub remove: Vec<String>,
    /// The labels to add or overwrite.
    pub set: LabelMap,
}
