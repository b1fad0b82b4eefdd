//! Resolves a request field that refers to an object by ID or by name.

use super::refusal::HetznerFields;
use crate::wire::VendorResult;
use serde_json::Value;

/// Returns whether `value`, a string or a number, is the ID or the name of an object.
pub(super) fn refers_to(value: &Value, id: u64, name: &str) -> bool {
    match value {
        Value::String(text) => text == name || *text == id.to_string(),
        other => other.as_u64() == Some(id),
    }
}

/// Returns the object that a field refers to by ID or by name.
pub(super) fn resolve<T>(
    fields: &HetznerFields,
    field: &str,
    mut candidates: impl Iterator<Item = &'static T>,
    id_and_name: impl Fn(&T) -> (u64, &str),
) -> VendorResult<&'static T> {
    let Some(value) = fields.get(field) else {
        return fields.reject(field, "is missing");
    };
    let found = candidates.find(|it| {
        let (id, name) = id_and_name(it);
        refers_to(value, id, name)
    });
    found.map_or_else(|| fields.reject(field, "is not known"), Ok)
}
