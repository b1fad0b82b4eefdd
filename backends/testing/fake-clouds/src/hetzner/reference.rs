//! Resolves a request field that refers to an object by id or by name.

use super::refusal::HetznerFields;
use crate::wire::VendorResult;
use serde_json::Value;

/// Whether a string or a number is the id or the name of an object.
pub(super) fn names(value: &Value, id: u64, name: &str) -> bool {
    match value {
        Value::String(text) => text == name || *text == id.to_string(),
        other => other.as_u64() == Some(id),
    }
}

/// The object that a field refers to by id or by name.
pub(super) fn chosen<T>(
    fields: &HetznerFields,
    field: &str,
    mut all: impl Iterator<Item = &'static T>,
    of: impl Fn(&T) -> (u64, &str),
) -> VendorResult<&'static T> {
    let Some(value) = fields.get(field) else {
        return fields.wrong(field, "is missing");
    };
    let found = all.find(|one| {
        let (id, name) = of(one);
        names(value, id, name)
    });
    found.map_or_else(|| fields.wrong(field, "is not known"), Ok)
}
