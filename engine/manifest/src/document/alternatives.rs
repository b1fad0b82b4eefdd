//! Schemas with `oneOf` or `anyOf`: flattens and describes their alternatives, and picks the one that a node resembles.

use super::Format;
use super::schema::SchemaKeywords;
use crate::yaml::{YamlNode, YamlScalar, YamlValue};
use serde_json::Value;

/// A schema without `$ref`, and its string format if it has one.
#[derive(Clone, Copy)]
pub(super) struct ResolvedSchema<'s> {
    pub(super) schema: &'s Value,
    pub(super) format: Option<Format>,
}

/// The root schema, in which `$ref` is resolved, and the string formats of its definitions.
#[derive(Clone, Copy)]
pub(super) struct SchemaDefinitions<'s> {
    pub(super) root: &'s Value,
    pub(super) formats: &'s [Format],
}

impl<'s> SchemaDefinitions<'s> {
    /// Follows `$ref`, unless the schema also has `properties` of its own.
    pub(super) fn resolve(self, schema: &'s Value) -> ResolvedSchema<'s> {
        let mut resolved = ResolvedSchema {
            schema,
            format: None,
        };
        while let Some(name) = resolved.schema.string("$ref") {
            if resolved.schema.keyword("properties").is_some() {
                break;
            }
            let name = name.trim_start_matches("#/$defs/");
            let named = |format: &&Format| format.0 == name;
            resolved.format = self.formats.iter().find(named).copied();
            resolved.schema = self.definition(name);
        }
        resolved
    }

    /// Returns the schema that a reference points to.
    pub(super) fn definition(self, name: &str) -> &'s Value {
        let name = name.trim_start_matches("#/$defs/");
        let found = if name == "#" {
            Some(self.root)
        } else {
            self.root
                .keyword("$defs")
                .and_then(|definitions| definitions.get(name))
        };
        found.unwrap_or_else(|| panic!("schemars defines what it refers to: {name}"))
    }

    /// All alternatives of a schema, or the schema itself if it has none.
    pub(super) fn alternatives(self, schema: &'s Value) -> Vec<ResolvedSchema<'s>> {
        let resolved = self.resolve(schema);
        let listed = resolved
            .schema
            .list("oneOf")
            .iter()
            .chain(resolved.schema.list("anyOf"));
        let inner: Vec<_> = listed.flat_map(|inner| self.alternatives(inner)).collect();
        if inner.is_empty() || resolved.schema.keyword("properties").is_some() {
            vec![resolved]
        } else {
            inner
        }
    }

    /// Returns the alternative that a node was probably meant to be, or `None` if it resembles none of them.
    pub(super) fn choose(
        self,
        alternatives: &[ResolvedSchema<'s>],
        node: &YamlNode,
    ) -> Option<ResolvedSchema<'s>> {
        match &node.value {
            YamlValue::Scalar { .. } => {
                let fitting = |alternative: &&ResolvedSchema<'_>| fits(**alternative, node);
                alternatives
                    .iter()
                    .find(fitting)
                    .or_else(|| sole_alternative(alternatives, is_text))
                    .copied()
            }
            YamlValue::Sequence(_) => alternatives
                .iter()
                .find(|alternative| accepts(alternative.schema, "array"))
                .copied(),
            YamlValue::Mapping(_) => {
                let objects: Vec<_> = alternatives
                    .iter()
                    .filter(|alternative| accepts(alternative.schema, "object"))
                    .collect();
                let score =
                    |alternative: &&&ResolvedSchema<'_>| self.similarity(alternative.schema, node);
                let best = objects
                    .iter()
                    .map(|alternative| score(&alternative))
                    .max()?;
                objects
                    .iter()
                    .find(|alternative| score(alternative) == best)
                    .map(|alternative| **alternative)
            }
        }
    }

    /// Scores how well a mapping matches an object alternative: by constant fields first, then by required fields, then
    /// by known fields.
    fn similarity(self, schema: &Value, node: &YamlNode) -> (usize, usize, usize) {
        let Some(Value::Object(properties)) = schema.keyword("properties") else {
            return (0, 0, 0);
        };
        let matches_const = |(name, inner): &(&String, &Value)| {
            let text = node.get(name).and_then(YamlNode::text);
            text.is_some_and(|text| inner.string("const") == Some(text))
        };
        let required = schema.list("required").iter().filter_map(Value::as_str);
        (
            properties.iter().filter(matches_const).count(),
            required.filter(|name| node.get(name).is_some()).count(),
            properties
                .keys()
                .filter(|name| node.get(name).is_some())
                .count(),
        )
    }

    /// The field whose constant value distinguishes the alternatives, with all its values.
    pub(super) fn tag(
        self,
        alternatives: &[ResolvedSchema<'s>],
    ) -> Option<(&'s str, Vec<&'s str>)> {
        let objects = alternatives
            .iter()
            .filter(|alternative| accepts(alternative.schema, "object"));
        let mut tags: Vec<(&str, &str)> = Vec::new();
        for alternative in objects {
            let Some(Value::Object(properties)) = alternative.schema.keyword("properties") else {
                return None;
            };
            let constant = |(name, inner): (&'s String, &'s Value)| {
                Some((name.as_str(), inner.string("const")?))
            };
            tags.push(properties.iter().find_map(constant)?);
        }
        let (name, _) = *tags.first()?;
        let is_shared = tags.len() > 1 && tags.iter().all(|(other, _)| *other == name);
        is_shared.then(|| (name, tags.into_iter().map(|(_, value)| value).collect()))
    }

    /// The fields of which exactly one must be present, if that is how the alternatives differ.
    pub(super) fn exclusive_fields(
        self,
        alternatives: &[ResolvedSchema<'s>],
    ) -> Option<Vec<&'s str>> {
        let objects = alternatives
            .iter()
            .filter(|alternative| accepts(alternative.schema, "object"));
        let mut names = Vec::new();
        for alternative in objects {
            let [Value::String(name)] = alternative.schema.list("required") else {
                return None;
            };
            let Some(Value::Object(properties)) = alternative.schema.keyword("properties") else {
                return None;
            };
            if properties.len() != 1 {
                return None;
            }
            names.push(name.as_str());
        }
        (names.len() > 1).then_some(names)
    }

    /// Describes the expected values in words.
    pub(super) fn expected(self, alternatives: &[ResolvedSchema<'s>]) -> String {
        let words: Vec<&str> = alternatives
            .iter()
            .flat_map(|alternative| alternative.schema.enum_values())
            .collect();
        let mut parts: Vec<String> = words.iter().map(|word| format!("`{word}`")).collect();
        for alternative in alternatives
            .iter()
            .filter(|alternative| alternative.schema.enum_values().is_empty())
        {
            parts.extend(describe(alternative));
        }
        parts.dedup();
        join_with_or(parts)
    }
}

/// `a, b or c`.
pub(super) fn join_with_or(mut parts: Vec<String>) -> String {
    match parts.pop() {
        None => "nothing".to_owned(),
        Some(last) if parts.is_empty() => last,
        Some(last) => format!("{} or {last}", parts.join(", ")),
    }
}

fn sole_alternative<'a, 's>(
    alternatives: &'a [ResolvedSchema<'s>],
    test: fn(&ResolvedSchema<'_>) -> bool,
) -> Option<&'a ResolvedSchema<'s>> {
    let mut found = alternatives.iter().filter(|alternative| test(alternative));
    let first = found.next()?;
    (found.next().is_none() && alternatives.iter().all(|alternative| test(alternative)))
        .then_some(first)
}

fn is_text(alternative: &ResolvedSchema<'_>) -> bool {
    accepts(alternative.schema, "string")
}

/// Whether a scalar is valid for this alternative.
fn fits(resolved: ResolvedSchema<'_>, node: &YamlNode) -> bool {
    let words = resolved.schema.enum_values();
    let text = node.text().unwrap_or_default();
    if !words.is_empty() {
        return words.contains(&text);
    }
    accepts(resolved.schema, json_type(node))
        && resolved.format.is_none_or(|(_, check)| check(text).is_ok())
}

/// The JSON Schema name of a node's type.
pub(super) fn json_type(node: &YamlNode) -> &'static str {
    match (&node.value, node.scalar()) {
        (YamlValue::Sequence(_), _) => "array",
        (YamlValue::Mapping(_), _) => "object",
        (YamlValue::Scalar { .. }, scalar) => match scalar {
            None | Some(YamlScalar::Null) => "null",
            Some(YamlScalar::Bool(_)) => "boolean",
            Some(YamlScalar::Integer(_)) => "integer",
            Some(YamlScalar::Float(_)) => "number",
            Some(YamlScalar::Text(_)) => "string",
        },
    }
}

/// Whether a schema accepts values of a type.
pub(super) fn accepts(schema: &Value, kind: &str) -> bool {
    let types = schema.types();
    let words_only = types.is_empty() && !schema.enum_values().is_empty();
    if words_only {
        return kind == "string";
    }
    types.is_empty() || types.contains(&kind) || (kind == "integer" && types.contains(&"number"))
}

fn describe(alternative: &ResolvedSchema<'_>) -> Vec<String> {
    let schema = alternative.schema;
    if let Some(Value::Array(examples)) = schema.keyword("examples") {
        let examples = examples.iter().filter_map(Value::as_str);
        return examples
            .map(|example| format!("a value like `{example}`"))
            .collect();
    }
    if let [Value::String(name)] = schema.list("required") {
        return vec![format!("the field `{name}`")];
    }
    let mut parts = Vec::new();
    for kind in schema.types() {
        parts.push(match kind {
            "string" => "text".to_owned(),
            "integer" => format!("a whole number{}", range(schema)),
            "number" => format!("a number{}", range(schema)),
            "boolean" => "`true` or `false`".to_owned(),
            "array" => "a list".to_owned(),
            "object" => "fields".to_owned(),
            _ => continue,
        });
    }
    parts
}

/// Describes a number's range: ` from 0 to 255`. The text is empty if the upper bound comes only from the integer type,
/// such as 2³² − 1.
fn range(schema: &Value) -> String {
    let is_type_limit = |high: &i128| *high >= i128::from(i32::MAX);
    match bounds(schema) {
        (_, Some(high)) if is_type_limit(&high) => String::new(),
        (Some(low), Some(high)) => format!(" from {low} to {high}"),
        (Some(low), None) => format!(" of at least {low}"),
        (None, Some(high)) => format!(" of at most {high}"),
        (None, None) => String::new(),
    }
}

/// The bounds of a whole number, from its keywords and from the format that schemars gives it.
pub(super) fn bounds(schema: &Value) -> (Option<i128>, Option<i128>) {
    let (low, high) = match schema.string("format") {
        Some("uint8") => (Some(0), Some(i128::from(u8::MAX))),
        Some("uint16") => (Some(0), Some(i128::from(u16::MAX))),
        Some("uint32") => (Some(0), Some(i128::from(u32::MAX))),
        Some("uint64" | "uint") => (Some(0), Some(i128::from(u64::MAX))),
        Some("int32") => (Some(i128::from(i32::MIN)), Some(i128::from(i32::MAX))),
        Some("int64" | "int") => (Some(i128::from(i64::MIN)), Some(i128::from(i64::MAX))),
        Some(_) | None => (None, None),
    };
    let keyword = |name: &str| schema.keyword(name).and_then(Value::as_i64).map(i128::from);
    (keyword("minimum").or(low), keyword("maximum").or(high))
}
