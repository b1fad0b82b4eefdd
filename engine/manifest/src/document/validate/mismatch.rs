//! Explains why a node has none of the types that its schema allows, and how to correct it.

use super::{SchemaValidator, YamlLocation};
use crate::diagnostic::nearest;
use crate::document::alternatives::{ResolvedSchema, accepts, join_with_or, json_type};
use crate::document::schema::SchemaKeywords;
use crate::yaml::{YamlNode, YamlScalar, YamlStyle, YamlValue, quote};

/// The schema keyword that marks settings whose presence enables a feature.
const ENABLED_IF_SET: &str = "x-enabled-if-set";

impl<'s> SchemaValidator<'s> {
    /// Reports a mapping that matches no object alternative, if the reason is known. Returns whether it reported one.
    pub(super) fn report_no_match(
        &mut self,
        alternatives: &[ResolvedSchema<'s>],
        node: &YamlNode,
        location: &YamlLocation,
    ) -> bool {
        if let Some((tag, values)) = self.definitions.tag(alternatives) {
            let list = quoted_list(&values);
            match node.entry(tag) {
                None => {
                    let message = format!("`{tag}` is missing: it says which kind this is");
                    self.error(
                        "missing-field",
                        location,
                        message,
                        format!("add `{tag}:` and {list}"),
                    );
                    true
                }
                Some(entry) => match entry.value.text() {
                    Some(text) if values.contains(&text) => false,
                    text => {
                        let inner = location.field(entry);
                        let message = format!("`{tag}` is none of {list}");
                        let near = text.and_then(|text| nearest(text, values.iter().copied()));
                        let fix = near.map_or(format!("write {list}"), |n| format!("write `{n}`"));
                        self.error("unknown-word", &inner, message, fix);
                        true
                    }
                },
            }
        } else if let Some(names) = self.definitions.exclusive_fields(alternatives) {
            let YamlValue::Mapping(entries) = &node.value else {
                return false;
            };
            if let [entry] = &entries[..]
                && names.contains(&entry.key.as_str())
            {
                return false;
            }
            let list = quoted_list(&names);
            let message = format!("exactly one field is expected here: {list}");
            let unknown = entries
                .iter()
                .find(|entry| !names.contains(&entry.key.as_str()));
            let near = unknown.and_then(|entry| nearest(&entry.key, names.iter().copied()));
            let fix = match (near, entries.len()) {
                (Some(near), 1) => format!("write `{near}`"),
                (_, 0) => format!("add {list}"),
                (_, _) => format!("keep one of {list}"),
            };
            let head = unknown.map_or(location.head, |entry| entry.key_span);
            let path = location.path.clone();
            self.error("one-of", &YamlLocation { path, head }, message, fix);
            true
        } else {
            false
        }
    }

    pub(super) fn wrong_type(
        &mut self,
        alternatives: &[ResolvedSchema<'s>],
        node: &YamlNode,
        location: &YamlLocation,
    ) {
        let expected = self.definitions.expected(alternatives);
        let actual = match &node.value {
            YamlValue::Scalar { text, .. } => match node.scalar() {
                None | Some(YamlScalar::Null) => "the value is empty".to_owned(),
                Some(YamlScalar::Text(_)) => format!("{} is text", quote(text)),
                Some(YamlScalar::Bool(_)) => format!("{} is a boolean", quote(text)),
                Some(YamlScalar::Integer(_) | YamlScalar::Float(_)) => {
                    format!("{} is a number", quote(text))
                }
            },
            YamlValue::Sequence(_) => "this is a list".to_owned(),
            YamlValue::Mapping(_) => "this is a mapping".to_owned(),
        };
        let words: Vec<&str> = alternatives
            .iter()
            .flat_map(|alternative| alternative.schema.enum_values())
            .collect();
        let text = node.text().unwrap_or_default();
        if !words.is_empty() && json_type(node) == "string" {
            let message = format!("{} is not {expected}", quote(text));
            let near = nearest(text, words.iter().copied());
            let fix = near.map_or(format!("write {expected}"), |near| {
                format!("write `{near}`")
            });
            return self.error("unknown-word", location, message, fix);
        }
        let allows = |kind: &str| {
            alternatives
                .iter()
                .any(|alternative| accepts(alternative.schema, kind))
        };
        // A schema with examples expects a unit, so quoting a bare number would not correct it.
        let has_format = alternatives
            .iter()
            .any(|it| it.schema.keyword("examples").is_some());
        let is_switch = alternatives
            .iter()
            .any(|it| it.schema.keyword(ENABLED_IF_SET).is_some());
        let fix = match json_type(node) {
            _ if is_switch => switch_fix(location, text),
            "null" => format!("write {expected}, or remove the field"),
            "integer" | "number" | "boolean" if allows("string") && !has_format => {
                format!("put it in quotes: \"{}\"", text.trim())
            }
            "string" if (allows("integer") || allows("number")) && is_number(text) => {
                // A value that is concatenated from variables is text even without quotes.
                if node.span.end == node.span.start + text.len() + 2 {
                    format!("remove the quotes: {text}")
                } else {
                    format!(
                        "write {text} without quotes, here or as the value of a single variable"
                    )
                }
            }
            "string" if allows("boolean") => match boolean_for_word(text) {
                Some(value) => format!("write {value} without quotes"),
                None => "write `true` or `false`".to_owned(),
            },
            _ if allows("array") => "begin each element on its own line with `- `".to_owned(),
            _ if allows("object") => "write fields as `name: value`, one on each line".to_owned(),
            _ => format!("write {expected}"),
        };
        let message = format!("{actual}; expected {expected}");
        self.error("wrong-type", location, message, fix);
    }
}

/// Says how to turn a feature on or off. Unlike a missing field, `null` also overrides a base file.
fn switch_fix(location: &YamlLocation, text: &str) -> String {
    let path = location.path.to_string();
    let field = path.rsplit('.').next().unwrap_or_default();
    match boolean_for_word(text) {
        Some("`true`") => format!("write `{field}: {{}}` to turn it on"),
        Some(_) => format!("write `{field}: null` to leave it out"),
        None => format!("write `{field}: {{}}` to turn it on, or `{field}: null` to leave it out"),
    }
}

fn quoted_list(words: &[&str]) -> String {
    join_with_or(words.iter().map(|word| format!("`{word}`")).collect())
}

fn is_number(text: &str) -> bool {
    matches!(
        YamlScalar::of(text, YamlStyle::Plain),
        YamlScalar::Integer(_) | YamlScalar::Float(_)
    )
}

/// The boolean that a word means in YAML 1.1.
fn boolean_for_word(text: &str) -> Option<&'static str> {
    match text.to_ascii_lowercase().as_str() {
        "yes" | "on" | "y" | "true" => Some("`true`"),
        "no" | "off" | "n" | "false" => Some("`false`"),
        _ => None,
    }
}
