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

/// The formats in which values in the thousands are common. Times and percentages are measurements, which often have
/// three decimal places.
const AMOUNTS: [&str; 3] = ["Cpu", "Bytes", "Rate"];

/// Everything in `root` that its schema does not allow.
pub(super) fn validate(schema: &Value, formats: &[Format], root: &YamlNode) -> Vec<Diagnostic> {
    let definitions = SchemaDefinitions {
        root: schema,
        formats,
    };
    let mut checker = SchemaValidator {
        definitions,
        out: Vec::new(),
    };
    let location = YamlLocation {
        path: Path::root(),
        head: root.head(),
    };
    checker.node(schema, root, &location);
    checker.out
}

struct SchemaValidator<'s> {
    definitions: SchemaDefinitions<'s>,
    out: Vec<Diagnostic>,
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
        if self.out.len() < MAX_DIAGNOSTICS {
            self.out.push(Diagnostic { finding, span });
        } else if self.out.len() == MAX_DIAGNOSTICS {
            let message = format!("there are more errors than the {MAX_DIAGNOSTICS} listed");
            let more = Finding::error("too-many-mistakes", &Path::root(), message);
            let finding = more.fix("correct these first");
            self.out.push(Diagnostic { finding, span });
        }
    }

    fn error(&mut self, code: &'static str, location: &YamlLocation, message: String, fix: String) {
        let finding = Finding::error(code, &location.path, message).fix(fix);
        self.report(Severity::Error, finding, location.head);
    }

    fn node(&mut self, schema: &'s Value, node: &YamlNode, location: &YamlLocation) {
        let all = self.definitions.alternatives(schema);
        match all[..] {
            [plain] => self.plain(plain, node, location),
            _ => self.choice(&all, node, location),
        }
    }

    fn plain(&mut self, plain: ResolvedSchema<'s>, node: &YamlNode, location: &YamlLocation) {
        if !accepts(plain.schema, json_type(node)) {
            return self.wrong_type(&[plain], node, location);
        }
        match &node.value {
            YamlValue::Scalar { text, .. } => self.scalar(plain, node, text, location),
            YamlValue::Sequence(items) => self.sequence(plain.schema, items, location),
            YamlValue::Mapping(entries) => self.mapping(plain.schema, node, entries, location),
        }
    }

    fn choice(&mut self, all: &[ResolvedSchema<'s>], node: &YamlNode, location: &YamlLocation) {
        let non_null: Vec<_> = all
            .iter()
            .filter(|p| p.schema.types() != ["null"])
            .copied()
            .collect();
        if json_type(node) == "null" && non_null.len() < all.len() {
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
        plain: ResolvedSchema<'s>,
        node: &YamlNode,
        text: &str,
        location: &YamlLocation,
    ) {
        let schema = plain.schema;
        let words = schema.enum_values();
        if !words.is_empty() && !words.contains(&text) {
            return self.wrong_type(&[plain], node, location);
        }
        if let Some((name, check)) = plain.format
            && json_type(node) != "null"
        {
            if let Err(error) = check(text) {
                return self.error("value", location, error.message, error.fix);
            }
            if AMOUNTS.contains(&name)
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
                    (_, _) => self.definitions.expected(&[plain]),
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
        let few = limit("minItems").filter(|least| count < *least);
        let many = limit("maxItems").filter(|most| count > *most);
        if let Some(limit) = few.or(many) {
            let message = format!("the list has {count} elements, and the limit is {limit}");
            self.error(
                "list-length",
                location,
                message,
                format!("write {limit} elements"),
            );
        }
        for (index, item) in items.iter().enumerate() {
            let inner = schema
                .list("prefixItems")
                .get(index)
                .or(schema.keyword("items"));
            if let Some(inner) = inner {
                let location = YamlLocation {
                    path: location.path.index(index),
                    head: item.head(),
                };
                self.node(inner, item, &location);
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
