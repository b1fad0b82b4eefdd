//! Says why a node has none of the types that its schema allows, and how to correct it.

use super::{SchemaValidator, YamlLocation};
use crate::diagnostic::nearest;
use crate::document::alternatives::{ResolvedSchema, accepts, join_with_or, json_type};
use crate::document::schema::SchemaKeywords;
use crate::yaml::{YamlNode, YamlScalar, YamlStyle, YamlValue, quote};

/// The schema keyword of settings whose presence turns a feature on.
const ENABLED_IF_SET: &str = "x-enabled-if-set";

impl<'s> SchemaValidator<'s> {
    /// Reports a mapping that is none of several kinds of object, where it can be said why.
    pub(super) fn no_alternative(
        &mut self,
        all: &[ResolvedSchema<'s>],
        node: &YamlNode,
        place: &YamlLocation,
    ) -> bool {
        if let Some((tag, values)) = self.definitions.tag(all) {
            let list = quoted_list(&values);
            match node.entry(tag) {
                None => {
                    let message = format!("`{tag}` is missing: it says which kind this is");
                    self.error(
                        "missing-field",
                        place,
                        message,
                        format!("add `{tag}:` and {list}"),
                    );
                    true
                }
                Some(entry) => match entry.value.text() {
                    Some(text) if values.contains(&text) => false,
                    text => {
                        let inner = place.field(entry);
                        let message = format!("`{tag}` is none of {list}");
                        let near = text.and_then(|text| nearest(text, values.iter().copied()));
                        let fix = near.map_or(format!("write {list}"), |n| format!("write `{n}`"));
                        self.error("unknown-word", &inner, message, fix);
                        true
                    }
                },
            }
        } else if let Some(names) = self.definitions.exclusive(all) {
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
            let head = unknown.map_or(place.head, |entry| entry.key_span);
            let path = place.path.clone();
            self.error("one-of", &YamlLocation { path, head }, message, fix);
            true
        } else {
            false
        }
    }

    pub(super) fn wrong_type(
        &mut self,
        all: &[ResolvedSchema<'s>],
        node: &YamlNode,
        place: &YamlLocation,
    ) {
        let expected = self.definitions.expected(all);
        let here = match &node.value {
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
        let words: Vec<&str> = all.iter().flat_map(|plain| plain.schema.words()).collect();
        let text = node.text().unwrap_or_default();
        if !words.is_empty() && json_type(node) == "string" {
            let message = format!("{} is not {expected}", quote(text));
            let near = nearest(text, words.iter().copied());
            let fix = near.map_or(format!("write {expected}"), |near| {
                format!("write `{near}`")
            });
            return self.error("unknown-word", place, message, fix);
        }
        let takes = |kind: &str| all.iter().any(|plain| accepts(plain.schema, kind));
        // Quotes do not give a number the unit that it lacks.
        let has_form = all.iter().any(|it| it.schema.keyword("examples").is_some());
        let is_switch = all
            .iter()
            .any(|it| it.schema.keyword(ENABLED_IF_SET).is_some());
        let fix = match json_type(node) {
            _ if is_switch => switch_fix(place, text),
            "null" => format!("write {expected}, or remove the field"),
            "integer" | "number" | "boolean" if takes("string") && !has_form => {
                format!("put it in quotes: \"{}\"", text.trim())
            }
            "string" if (takes("integer") || takes("number")) && is_number(text) => {
                // A value that is joined from variables is text also without quotes.
                if node.span.end == node.span.start + text.len() + 2 {
                    format!("remove the quotes: {text}")
                } else {
                    format!(
                        "write {text} without quotes, here or as the value of a single variable"
                    )
                }
            }
            "string" if takes("boolean") => match boolean_for_word(text) {
                Some(value) => format!("write {value} without quotes"),
                None => "write `true` or `false`".to_owned(),
            },
            _ if takes("array") => "begin each element on its own line with `- `".to_owned(),
            _ if takes("object") => "write fields as `name: value`, one on each line".to_owned(),
            _ => format!("write {expected}"),
        };
        let message = format!("{here}; expected {expected}");
        self.error("wrong-type", place, message, fix);
    }
}

/// How to turn a feature on or off. Unlike a missing field, `null` also overrides a file that this one extends.
fn switch_fix(place: &YamlLocation, text: &str) -> String {
    let path = place.path.to_string();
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
