//! Validates mappings against the fields of their schema.

use super::{SchemaValidator, YamlLocation};
use crate::decimal::comma_fix;
use crate::diagnostic::{Finding, Severity, nearest};
use crate::document::ALIAS;
use crate::document::alternatives::json_type;
use crate::document::schema::SchemaKeywords;
use crate::yaml::{YamlEntry, YamlNode, quote};
use serde_json::Value;

/// The fields of an object, gathered from all parts of its schema.
#[derive(Default)]
struct ObjectFields<'s> {
    fields: Vec<(&'s str, &'s Value)>,
    required: Vec<&'s str>,
    /// Whether a field that is not in `fields` is an error.
    is_closed: bool,
    /// The schema of additional fields, if any are allowed.
    additional: Option<&'s Value>,
}

impl<'s> SchemaValidator<'s> {
    pub(super) fn mapping(
        &mut self,
        schema: &'s Value,
        node: &YamlNode,
        entries: &[YamlEntry],
        location: &YamlLocation,
    ) {
        let mut object_fields = ObjectFields::default();
        self.gather(schema, node, &mut object_fields);
        let mut entries = entries.iter().peekable();
        while let Some(entry) = entries.next() {
            let location = location.field(entry);
            if object_fields.is_closed
                && let Some((number, fix)) =
                    entries.peek().and_then(|next| decimal_comma(entry, next))
            {
                let message = format!("the comma in {} ends the value", quote(&number));
                self.error("decimal-mark", &location, message, fix);
                entries.next();
                continue;
            }
            let declared = object_fields
                .fields
                .iter()
                .find(|(name, _)| *name == entry.key);
            match (declared, object_fields.additional) {
                (Some((_, inner)), _) => self.node(inner, &entry.value, &location),
                (None, Some(inner)) => self.node(inner, &entry.value, &location),
                (None, None) => self.report_unknown(&object_fields, entry, &location),
            }
        }
        for name in &object_fields.required {
            if node.get(name).is_none() {
                let inner = object_fields.fields.iter().find(|(field, _)| field == name);
                let description = inner.and_then(|(_, inner)| inner.string("description"));
                let message = match description.map(first_clause) {
                    Some(text) if !text.is_empty() => format!("`{name}` is missing ({text})"),
                    Some(_) | None => format!("`{name}` is missing"),
                };
                let expected = inner.map_or("a value".to_owned(), |(_, inner)| {
                    self.definitions
                        .expected(&self.definitions.alternatives(inner))
                });
                let fix = format!("add `{name}:` and {expected}");
                self.error("missing-field", location, message, fix);
            }
        }
    }

    /// Reports an unknown field: as an error if the object is closed, otherwise as a warning.
    fn report_unknown(
        &mut self,
        object_fields: &ObjectFields<'_>,
        entry: &YamlEntry,
        location: &YamlLocation,
    ) {
        if object_fields.fields.is_empty() && !object_fields.is_closed {
            return;
        }
        let names = object_fields.fields.iter().map(|(name, _)| *name);
        let aliases = object_fields
            .fields
            .iter()
            .filter_map(|(_, it)| it.string(ALIAS));
        let suggestion = nearest(&entry.key, names.clone().chain(aliases));
        let fix = suggestion.map_or_else(
            || {
                format!(
                    "remove it; known here: {}",
                    names.collect::<Vec<_>>().join(", ")
                )
            },
            |suggestion| format!("write `{suggestion}`"),
        );
        let name = quote(&entry.key);
        let (severity, message) = if object_fields.is_closed {
            (Severity::Error, format!("there is no field {name} here"))
        } else {
            (
                Severity::Warning,
                format!("the field {name} is unknown and has no effect"),
            )
        };
        let finding = Finding::error("unknown-field", &location.path, message).fix(fix);
        self.report(severity, finding, entry.key_span);
    }

    /// Collects an object's fields: its own, those of the schemas that it references, and those of the alternative that
    /// the node resembles.
    fn gather(&self, schema: &'s Value, node: &YamlNode, object_fields: &mut ObjectFields<'s>) {
        if let Some(name) = schema.string("$ref") {
            self.gather(self.definitions.definition(name), node, object_fields);
        }
        for part in schema.list("allOf") {
            self.gather(part, node, object_fields);
        }
        for name in ["oneOf", "anyOf"] {
            let all = schema.list(name).iter();
            let all: Vec<_> = all
                .flat_map(|part| self.definitions.alternatives(part))
                .collect();
            if let Some(chosen) = self.definitions.choose(&all, node) {
                self.gather(chosen.schema, node, object_fields);
            }
        }
        if let Some(Value::Object(fields)) = schema.keyword("properties") {
            for (name, inner) in fields {
                if object_fields.fields.iter().all(|(known, _)| known != name) {
                    object_fields.fields.push((name, inner));
                }
            }
        }
        object_fields
            .required
            .extend(schema.list("required").iter().filter_map(Value::as_str));
        for name in ["additionalProperties", "unevaluatedProperties"] {
            match schema.keyword(name) {
                Some(Value::Bool(false)) => object_fields.is_closed = true,
                Some(inner @ Value::Object(_)) => object_fields.additional = Some(inner),
                Some(_) | None => {}
            }
        }
    }
}

/// Detects a number that YAML split at its comma, and returns it with the fix: `{ cpu: 1,5 }` is `cpu: 1` and `5`.
fn decimal_comma(entry: &YamlEntry, next: &YamlEntry) -> Option<(String, String)> {
    let number = format!("{},{}", entry.value.text()?, next.key);
    let fix = comma_fix(&number).filter(|_| json_type(&next.value) == "null")?;
    Some((number, fix))
}

/// A description up to its first period or semicolon. A period inside a word, as in `example.com`, does not count.
fn first_clause(text: &str) -> &str {
    let mut ends = text.match_indices(['.', ';']).map(|(at, _)| at);
    let end = ends.find(|at| {
        text[at + 1..]
            .chars()
            .next()
            .is_none_or(char::is_whitespace)
    });
    end.map_or(text, |end| &text[..end])
}
