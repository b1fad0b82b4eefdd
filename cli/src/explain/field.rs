//! The fields of a file format as a tree, read from its JSON Schema. This module does not format them.

use quorate_manifest::document::ALIAS;
use serde_json::Value;

/// A field of a file, or the whole file.
#[derive(Debug, Clone, Default, PartialEq)]
pub(crate) struct Field {
    pub(crate) name: String,
    /// A second name that files can use.
    pub(crate) alias: Option<String>,
    /// The type in words, such as `list of objects` or `string or integer`.
    pub(crate) kind: String,
    /// An example value, for a type with its own syntax such as a duration.
    pub(crate) example: Option<String>,
    pub(crate) required: bool,
    /// The default as it would be written in the file. `None` if it is empty, or if the child fields have the defaults.
    pub(crate) default: Option<String>,
    /// The description, on one line.
    pub(crate) description: String,
    /// The allowed values, if the field is an enumeration.
    pub(crate) values: Vec<FieldValue>,
    /// The child fields, or the fields of each element of a list.
    pub(crate) fields: Vec<Field>,
    /// Whether exactly one of the child fields must be set.
    pub(crate) is_choice: bool,
}

/// An allowed value.
#[derive(Debug, Clone, PartialEq)]
pub(crate) struct FieldValue {
    pub(crate) word: String,
    pub(crate) description: String,
}

impl Field {
    /// Builds the tree for a whole file.
    pub(crate) fn of_schema(name: &str, schema: &Value) -> Self {
        let mut reader = SchemaReader {
            root: schema,
            visiting: Vec::new(),
        };
        reader.field(name, schema)
    }

    /// Returns the direct child with this name or alias.
    pub(crate) fn field(&self, name: &str) -> Option<&Self> {
        self.fields
            .iter()
            .find(|field| field.name == name || field.alias.as_deref() == Some(name))
    }

    /// Returns this field, whose path is `path`, and all its descendants with their paths.
    pub(crate) fn tree(&self, path: &str) -> Vec<(String, &Self)> {
        let mut all = vec![(path.to_owned(), self)];
        for field in &self.fields {
            all.extend(field.tree(&super::child_path(path, &field.name)));
        }
        all
    }

    /// Sets the default, except for an object whose fields show their own defaults.
    fn set_default(&mut self, value: &Value) {
        self.default = match value {
            Value::Null => None,
            Value::String(text) => Some(text.clone()).filter(|text| !text.is_empty()),
            Value::Array(items) if items.is_empty() => None,
            Value::Object(entries) if self.fields.iter().all(|field| !field.required) => {
                let has_fields = !self.fields.is_empty();
                (!has_fields && !entries.is_empty()).then(|| value.to_string())
            }
            _ => Some(value.to_string()),
        };
    }
}

struct SchemaReader<'a> {
    root: &'a Value,
    /// The stack of definitions that are being read, which stops the recursion in self-referential ones.
    visiting: Vec<&'a str>,
}

impl<'a> SchemaReader<'a> {
    fn field(&mut self, name: &str, schema: &'a Value) -> Field {
        let mut field = Field {
            name: name.to_owned(),
            description: description(schema),
            ..Field::default()
        };
        field.kind = self.read(schema, &mut field).join(" or ");
        field.set_default(&schema["default"]);
        if let Some(alias) = schema[ALIAS].as_str() {
            field.description += &format!(" Can also be written as `{alias}`.");
            field.alias = Some(alias.to_owned());
        }
        field
    }

    /// Adds a schema's values and fields to `field`, and returns the schema's types.
    fn read(&mut self, schema: &'a Value, field: &mut Field) -> Vec<String> {
        if let Some(reference) = schema["$ref"].as_str() {
            return self.read_definition(reference, field);
        }
        let words = as_slice(&schema["const"])
            .iter()
            .chain(as_slice(&schema["enum"]));
        for word in words.filter_map(Value::as_str) {
            let (word, description) = (word.to_owned(), description(schema));
            field.values.push(FieldValue { word, description });
        }
        let mut kinds = Vec::new();
        let variants = as_slice(&schema["oneOf"])
            .iter()
            .chain(as_slice(&schema["anyOf"]));
        for variant in variants {
            let first_new = field.fields.len();
            kinds.extend(self.read(variant, field));
            // A variant with a single field gives its description to that field.
            if let [only] = &mut field.fields[first_new..]
                && only.description.is_empty()
            {
                (only.description, only.required) = (description(variant), false);
                field.is_choice = true;
            }
        }
        for kind in as_slice(&schema["type"]).iter().filter_map(Value::as_str) {
            match kind {
                "null" => {}
                "array" => kinds.push(self.collection("list", &schema["items"], field)),
                "object" => kinds.push(self.object(schema, field)),
                _ => kinds.push(kind.to_owned()),
            }
        }
        kinds.dedup();
        kinds
    }

    fn read_definition(&mut self, reference: &'a str, field: &mut Field) -> Vec<String> {
        let found = self.root.pointer(reference.trim_start_matches('#'));
        let Some(definition) = found.filter(|_| !self.visiting.contains(&reference)) else {
            return vec!["object".to_owned()];
        };
        if let Some(example) = definition["examples"][0].as_str() {
            field.example = Some(example.to_owned());
            return vec![reference.rsplit('/').next().unwrap_or_default().to_owned()];
        }
        self.visiting.push(reference);
        let kinds = self.read(definition, field);
        self.visiting.pop();
        kinds
    }

    fn collection(&mut self, word: &str, element: &'a Value, field: &mut Field) -> String {
        match self.read(element, field).join(" or ").as_str() {
            "" => word.to_owned(),
            kind @ ("object" | "string" | "integer" | "map") => format!("{word} of {kind}s"),
            kind => format!("{word} of {kind}"),
        }
    }

    fn object(&mut self, schema: &'a Value, field: &mut Field) -> String {
        let Some(properties) = schema["properties"].as_object() else {
            return match &schema["additionalProperties"] {
                Value::Bool(false) => "object".to_owned(),
                element => self.collection("map", element, field),
            };
        };
        for (name, property) in properties {
            let mut child = self.field(name, property);
            child.required = as_slice(&schema["required"]).iter().any(|it| it == name);
            field.fields.push(child);
        }
        "object".to_owned()
    }
}

/// Returns the elements of a keyword whose value is either an array or a single value.
fn as_slice(value: &Value) -> &[Value] {
    match value {
        Value::Null => &[],
        Value::Array(items) => items,
        _ => std::slice::from_ref(value),
    }
}

fn description(schema: &Value) -> String {
    let text = schema["description"].as_str().unwrap_or_default();
    text.split_whitespace().collect::<Vec<_>>().join(" ")
}

#[cfg(test)]
mod tests {
    use super::*;
    use serde_json::json;

    #[test]
    fn recursive_definition_terminates() {
        let node = json!({"type": "object", "properties": {"next": {"$ref": "#/$defs/Node"}}});
        let schema = json!({"$ref": "#/$defs/Node", "$defs": {"Node": node}});
        let file = Field::of_schema("file", &schema);
        let paths: Vec<String> = file.tree("file").into_iter().map(|it| it.0).collect();
        assert_eq!(paths, ["file", "file.next"]);
    }
}
