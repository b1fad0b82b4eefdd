//! The JSON Patch (RFC 6902) operations that manifest changes need. The JSON schema of reports has only these
//! operations.

use quorate_manifest::manifest::Manifest;
use schemars::JsonSchema;
use serde::Serialize;
use serde_json::Value;

/// One operation.
#[derive(Debug, Clone, PartialEq, Serialize, JsonSchema)]
#[serde(tag = "op", rename_all = "lowercase")]
#[schemars(rename = "Operation")]
pub enum PatchOperation {
    /// A field that was not there, or an element at the end of a list (`/-`).
    Add {
        /// A JSON Pointer (RFC 6901).
        path: String,
        /// The new value.
        value: Value,
    },
    /// A field that was there.
    Replace {
        /// A JSON Pointer.
        path: String,
        /// The new value.
        value: Value,
    },
    /// A field or an element is removed.
    Remove {
        /// A JSON Pointer.
        path: String,
    },
}

/// Returns the patched manifest, or `None` if an operation does not apply or the result is not a manifest.
#[must_use]
pub fn apply(manifest: &Manifest, patch: &[PatchOperation]) -> Option<Manifest> {
    let value = serde_json::to_value(manifest).expect("a manifest is plain data");
    serde_json::from_value(patched(value, patch)?).ok()
}

/// Applies the patch in the JSON form that reports print, so that other JSON Patch tools get the same result.
fn patched(mut value: Value, patch: &[PatchOperation]) -> Option<Value> {
    let printed = serde_json::to_value(patch).expect("a patch is plain data");
    let patch: json_patch::Patch = serde_json::from_value(printed).ok()?;
    json_patch::patch(&mut value, &patch).ok()?;
    Some(value)
}

/// Returns an equivalent patch that sets each path once, to its last value. Operations are not merged across a removal,
/// because removing a list element shifts the paths of the others.
pub(super) fn without_superseded<'a>(
    patch: impl IntoIterator<Item = &'a PatchOperation>,
) -> Vec<PatchOperation> {
    let mut merged: Vec<PatchOperation> = Vec::new();
    let mut since_removal = 0;
    for operation in patch {
        match operation.assignment() {
            Some((path, new_value)) => {
                let mut earlier = merged[since_removal..].iter_mut();
                let existing = earlier.find_map(|existing| existing.value_at(path));
                if let Some(value) = existing {
                    value.clone_from(new_value);
                    continue;
                }
            }
            None => since_removal = merged.len() + 1,
        }
        merged.push(operation.clone());
    }
    merged
}

impl PatchOperation {
    /// The path and the value that the operation sets, or `None` for a removal.
    fn assignment(&self) -> Option<(&str, &Value)> {
        match self {
            Self::Add { path, value } | Self::Replace { path, value } => {
                Some((path.as_str(), value))
            }
            Self::Remove { .. } => None,
        }
    }

    /// The value that the operation sets at `target`. A path ending in `/-` never matches: each appends a new element.
    fn value_at(&mut self, target: &str) -> Option<&mut Value> {
        match self {
            Self::Add { path, value } | Self::Replace { path, value } => {
                (*path == *target && !target.ends_with("/-")).then_some(value)
            }
            Self::Remove { .. } => None,
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use serde_json::json;

    fn after(operations: &[PatchOperation]) -> Option<Value> {
        patched(json!({"a": [1, 2], "b": {"c": 3}}), operations)
    }

    #[test]
    fn without_superseded_sets_each_value_once() {
        let set = |path: &str, value| PatchOperation::Replace {
            path: path.to_owned(),
            value: json!(value),
        };
        let append = |value| PatchOperation::Add {
            path: "/a/-".to_owned(),
            value: json!(value),
        };
        let remove = PatchOperation::Remove {
            path: "/a/0".to_owned(),
        };
        let all = [
            set("/b/c", 4),
            append(9),
            set("/a/1", 5),
            set("/b/c", 5),
            append(9),
            remove,
            set("/a/1", 6),
            set("/a/1", 7),
        ];
        let short = without_superseded(&all);
        assert_eq!(short.len(), 6, "{short:?}");
        assert_eq!(after(&short), after(&all));
        assert_eq!(after(&short), Some(json!({"a": [5, 7, 9], "b": {"c": 5}})));
    }

    #[test]
    fn operations_are_those_of_rfc_6902() {
        let add = |path: &str, value| PatchOperation::Add {
            path: path.to_owned(),
            value,
        };
        let replace = |path: &str, value| PatchOperation::Replace {
            path: path.to_owned(),
            value,
        };
        let remove = |path: &str| PatchOperation::Remove {
            path: path.to_owned(),
        };
        let cases = [
            (
                add("/a/-", json!(9)),
                Some(json!({"a": [1, 2, 9], "b": {"c": 3}})),
            ),
            (
                add("/b/d", json!(4)),
                Some(json!({"a": [1, 2], "b": {"c": 3, "d": 4}})),
            ),
            (
                replace("/a/1", json!(7)),
                Some(json!({"a": [1, 7], "b": {"c": 3}})),
            ),
            (remove("/a/0"), Some(json!({"a": [2], "b": {"c": 3}}))),
            (remove("/b/c"), Some(json!({"a": [1, 2], "b": {}}))),
            (
                add("/b/x~1y", json!(4)),
                Some(json!({"a": [1, 2], "b": {"c": 3, "x/y": 4}})),
            ),
            (remove("b"), None),
            (replace("/b/x", json!(1)), None),
            (remove("/a/2"), None),
            (replace("/x/y", json!(1)), None),
        ];
        for (operation, expected) in cases {
            assert_eq!(
                after(std::slice::from_ref(&operation)),
                expected,
                "{operation:?}"
            );
        }
    }
}
