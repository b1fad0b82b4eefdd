//! Generates JSON Schemas from types, for editors and for Quorate's own validation.

use schemars::JsonSchema;
use schemars::generate::SchemaSettings;
use serde_json::Value;
use std::borrow::Cow;
use std::collections::BTreeMap;
use std::sync::{Arc, Mutex, PoisonError};

/// The JSON Schema (2020-12) of a type, for editors. `id` is the schema's URL.
#[must_use]
pub fn schema<T: JsonSchema>(id: &str, title: &str) -> Value {
    let mut schema = root_schema::<T>();
    let fields = schema
        .as_object_mut()
        .expect("a document is a struct, and its schema an object");
    fields.shift_remove("title");
    let mut out = serde_json::Map::new();
    if let Some(dialect) = fields.shift_remove("$schema") {
        out.insert("$schema".to_owned(), dialect);
    }
    out.insert("$id".to_owned(), id.into());
    out.insert("title".to_owned(), title.into());
    out.append(fields);
    Value::Object(out)
}

fn root_schema<T: JsonSchema>() -> Value {
    let generator = SchemaSettings::draft2020_12().into_generator();
    generator.into_root_schema_for::<T>().to_value()
}

/// The schema against which documents of a type are validated. It is cached, because generating it takes longer than
/// reading a document.
pub(super) fn cached_schema<T: JsonSchema>() -> Arc<Value> {
    static CACHE: Mutex<BTreeMap<Cow<'static, str>, Arc<Value>>> = Mutex::new(BTreeMap::new());
    let mut cache = CACHE.lock().unwrap_or_else(PoisonError::into_inner);
    let schema = cache
        .entry(T::schema_id())
        .or_insert_with(|| Arc::new(root_schema::<T>()));
    Arc::clone(schema)
}

/// Access to the schema keywords that validation uses.
pub(super) trait SchemaKeywords {
    fn keyword(&self, name: &str) -> Option<&Value>;

    fn string(&self, name: &str) -> Option<&str> {
        self.keyword(name)?.as_str()
    }

    /// The elements of a keyword that lists schemas or values. Empty if the keyword is absent.
    fn list(&self, name: &str) -> &[Value] {
        match self.keyword(name) {
            Some(Value::Array(items)) => items,
            _ => &[],
        }
    }

    /// The names of the allowed types. Empty means any type.
    fn types(&self) -> Vec<&str> {
        match self.keyword("type") {
            Some(Value::String(one)) => vec![one],
            Some(Value::Array(several)) => several.iter().filter_map(Value::as_str).collect(),
            _ => Vec::new(),
        }
    }

    /// The strings that `const` or `enum` allows.
    fn enum_values(&self) -> Vec<&str> {
        let all = self.keyword("const").into_iter().chain(self.list("enum"));
        all.filter_map(Value::as_str).collect()
    }
}

impl SchemaKeywords for Value {
    fn keyword(&self, name: &str) -> Option<&Value> {
        self.get(name)
    }
}
