//! Validates a YAML tree against a JSON Schema, and reports every violation.

mod mappings;
mod mismatch;

use super::alternatives::{ResolvedSchema, SchemaDefinitions, accepts, bounds, json_type};
use super::schema::SchemaKeywords;
use super::{Format, MAX_DIAGNOSTICS};
use crate::decimal::thousands_fix;
use crate::diagnostic::{Diagnostic, Finding, Path, Severity, TextSpan};
use crate::yaml::{YamlEntry, YamlNode, YamlScalar, YamlValue, quote};
use serde_json::Value;

/// The formats that get a warning for a value such as `1.000`, whose point may be meant as a thousands separator. Times
/// and percentages get none, because they often have three decimal places.
const AMOUNT_FORMATS: [&str; 3] = ["Cpu", "Bytes", "Rate"];

/// Returns a diagnostic for each violation of `schema` in `root`.
pub(super) fn validate(schema: &Value, formats: &[Format], root: &YamlNode) -> Vec<Diagnostic> {
    let definitions = SchemaDefinitions {
        root: schema,
        formats,
    };
    let mut validator = SchemaValidator {
        definitions,
        diagnostics: Vec::new(),
    };
    let location = YamlLocation {
        path: Path::root(),
        head: root.head(),
    };
    validator.node(schema, root, &location);
    validator.diagnostics
}

struct SchemaValidator<'s> {
    definitions: SchemaDefinitions<'s>,
    diagnostics: Vec<Diagnostic>,
}

/// A node's location: its path, and the span that a diagnostic points at.
struct YamlLocation {
    path: Path,
    head: TextSpan,
}

impl<'s> SchemaValidator<'s> {
    fn report(&mut self, severity: Severity, finding: Finding, span: TextSpan) {
        let finding = Finding {
            severity,
            ..finding
        };
        if self.diagnostics.len() < MAX_DIAGNOSTICS {
            self.diagnostics.push(Diagnostic { finding, span });
        } else if self.diagnostics.len() == MAX_DIAGNOSTICS {
            let message = format!("there are more errors than the {MAX_DIAGNOSTICS} listed");
            let more = Finding::error("too-many-mistakes", &Path::root(), message);
            let finding = more.fix("correct these first");
            self.diagnostics.push(Diagnostic { finding, span });
        }
    }

    fn error(&mut self, code: &'static str, location: &YamlLocation, message: String, fix: String) {
        let finding = Finding::error(code, &location.path, message).fix(fix);
        self.report(Severity::Error, finding, location.head);
    }

    fn node(&mut self, schema: &'s Value, node: &YamlNode, location: &YamlLocation) {
        let alternatives = self.definitions.alternatives(schema);
        match alternatives[..] {
            [plain] => self.plain(plain, node, location),
            _ => self.choice(&alternatives, node, location),
        }
    }

    /// Validates a node against a schema without alternatives.
    fn plain(&mut self, single: ResolvedSchema<'s>, node: &YamlNode, location: &YamlLocation) {
        if !accepts(single.schema, json_type(node)) {
            return self.wrong_type(&[single], node, location);
        }
        match &node.value {
            YamlValue::Scalar { text, .. } => self.scalar(single, node, text, location),
            YamlValue::Sequence(items) => self.sequence(single.schema, items, location),
            YamlValue::Mapping(entries) => self.mapping(single.schema, node, entries, location),
        }
    }

    fn choice(
        &mut self,
        alternatives: &[ResolvedSchema<'s>],
        node: &YamlNode,
        location: &YamlLocation,
    ) {
        let non_null: Vec<_> = alternatives
            .iter()
            .filter(|p| p.schema.types() != ["null"])
            .copied()
            .collect();
        if json_type(node) == "null" && non_null.len() < alternatives.len() {
            return;
        }
        if matches!(node.value, YamlValue::Mapping(_))
            && self.report_no_match(&non_null, node, location)
        {
            return;
        }
        match self.definitions.choose(&non_null, node) {
            Some(plain) => self.plain(plain, node, location),
            None => self.wrong_type(&non_null, node, location),
        }
    }

    fn scalar(
        &mut self,
        single: ResolvedSchema<'s>,
        node: &YamlNode,
        text: &str,
        location: &YamlLocation,
    ) {
        let schema = single.schema;
        let words = schema.enum_values();
        if !words.is_empty() && !words.contains(&text) {
            return self.wrong_type(&[single], node, location);
        }
        if let Some((name, check)) = single.format
            && json_type(node) != "null"
        {
            if let Err(error) = check(text) {
                return self.error("value", location, error.message, error.fix);
            }
            if AMOUNT_FORMATS.contains(&name)
                && let Some(fix) = thousands_fix(text)
            {
                let message = format!("the point in {} is read as a decimal point", quote(text));
                let finding = Finding::warning("decimal-mark", &location.path, message).fix(fix);
                self.report(Severity::Warning, finding, location.head);
            }
        }
        if let Some(YamlScalar::Integer(number)) = node.scalar() {
            let (low, high) = bounds(schema);
            if low.is_some_and(|low| number < low) || high.is_some_and(|high| number > high) {
                let expected = match (low, high) {
                    (Some(low), Some(high)) => format!("a whole number from {low} to {high}"),
                    (_, _) => self.definitions.expected(&[single]),
                };
                let message = format!("{number} is not {expected}");
                self.error(
                    "out-of-range",
                    location,
                    message,
                    format!("write {expected}"),
                );
            }
        }
    }

    fn sequence(&mut self, schema: &'s Value, items: &[YamlNode], location: &YamlLocation) {
        let limit = |name: &str| schema.keyword(name).and_then(Value::as_u64);
        let count = items.len() as u64;
        let too_few = limit("minItems").filter(|least| count < *least);
        let too_many = limit("maxItems").filter(|most| count > *most);
        if let Some(limit) = too_few.or(too_many) {
            let message = format!("the list has {count} elements, and the limit is {limit}");
            self.error(
                "list-length",
                location,
                message,
                format!("write {limit} elements"),
            );
        }
        for (index, item) in items.iter().enumerate() {
            let item_schema = schema
                .list("prefixItems")
                .get(index)
                .or(schema.keyword("items"));
            if let Some(item_schema) = item_schema {
                let location = YamlLocation {
                    path: location.path.index(index),
                    head: item.head(),
                };
                self.node(item_schema, item, &location);
            }
        }
    }
}

impl YamlLocation {
    fn field(&self, entry: &YamlEntry) -> Self {
        Self {
            path: self.path.field(&entry.key),
            head: entry.head(),
        }
    }
}
