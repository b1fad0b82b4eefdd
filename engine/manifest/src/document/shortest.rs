//! The shortest equivalent document, which omits all fields that have their default value.

use serde::Serialize;
use serde::de::DeserializeOwned;
use serde_json::{Map, Value};

/// Returns the fields of a value, without those that the decoder would fill in anyway.
///
/// # Panics
/// If the value is not an object, or does not survive a serialization round trip. Document types always do.
#[must_use]
pub fn shortest<T>(value: &T) -> Map<String, Value>
where
    T: Serialize + DeserializeOwned + PartialEq,
{
    let mut document = serde_json::to_value(value).expect("a document is plain data");
    let is_same = |document: &Value| {
        serde_json::from_value::<T>(document.clone()).is_ok_and(|read| read == *value)
    };
    assert!(is_same(&document), "a document is read as it was written");
    shorten(&mut document, "", &is_same);
    let Value::Object(fields) = document else {
        panic!("a document has fields")
    };
    fields
}

/// Removes fields below the JSON `pointer` as long as the document decodes to the same value.
fn shorten(document: &mut Value, pointer: &str, is_same: &dyn Fn(&Value) -> bool) {
    let keys: Vec<String> = match document.pointer(pointer) {
        Some(Value::Object(fields)) => fields.keys().cloned().collect(),
        Some(Value::Array(items)) => (0..items.len()).map(|at| at.to_string()).collect(),
        _ => return,
    };
    for key in keys {
        let mut without = document.clone();
        if let Some(Value::Object(fields)) = without.pointer_mut(pointer) {
            fields.retain(|name, _| *name != key);
            if is_same(&without) {
                *document = without;
                continue;
            }
        }
        let key = key.replace('~', "~0").replace('/', "~1");
        shorten(document, &format!("{pointer}/{key}"), is_same);
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::manifest::{self, Manifest};
    use crate::yaml::document_text;

    const THREE_CLOUDS: &str = include_str!("../../../../scenarios/manifests/three-clouds.yaml");

    #[test]
    fn manifest_is_shortened_written_and_read_again() {
        let load = |text: &str| -> Manifest {
            let loaded = manifest::load(text.as_bytes(), None);
            let found = loaded.diagnostics;
            loaded.manifest.unwrap_or_else(|| panic!("{found:#?}"))
        };
        let mut cluster = load(THREE_CLOUDS);
        cluster.spec.node_pools[0]
            .labels
            .insert("a/b~c".to_owned(), "1".to_owned());
        let text = document_text(&shortest(&cluster));
        assert_eq!(load(&text), cluster, "{text}");
        for default in ["taints", "annotations", "spot", "growth"] {
            assert!(!text.contains(default), "{default}: {text}");
        }
        assert!(text.lines().count() < 150, "{text}");
    }
}
