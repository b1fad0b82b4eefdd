//! Fields with a second name, declared by `#[schemars(extend("x-alias" = "name"))]`.
//!
//! An alias is replaced in the YAML tree before files are merged or decoded. Types, the paths of findings and all
//! serialized data use only the original name, which older releases can read.

use super::MAX_DIAGNOSTICS;
use super::alternatives::SchemaDefinitions;
use super::schema::{SchemaKeywords, cached_schema};
use crate::diagnostic::{Diagnostic, Finding, Path};
use crate::yaml::{YamlEntry, YamlNode, YamlValue};
use schemars::JsonSchema;
use serde_json::{Value, json};

/// The schema keyword that declares a field's alias.
pub const ALIAS: &str = "x-alias";

/// Replaces each alias with the field's original name, and keeps the key's position in the text. The document may be
/// incomplete. Returns an error for each field that is given under both names.
pub fn resolve_aliases<T: JsonSchema>(root: &mut YamlNode) -> Vec<Diagnostic> {
    let schema = cached_schema::<T>();
    let definitions = SchemaDefinitions {
        root: &schema,
        formats: &[],
    };
    let mut errors = Vec::new();
    resolve(definitions, &schema, root, &mut errors);
    errors.truncate(MAX_DIAGNOSTICS);
    errors
}

fn resolve<'s>(
    definitions: SchemaDefinitions<'s>,
    schema: &'s Value,
    node: &mut YamlNode,
    errors: &mut Vec<Diagnostic>,
) {
    if node.text().is_some() || !schema.is_object() {
        return;
    }
    let Some(chosen) = definitions.choose(&definitions.alternatives(schema), node) else {
        return;
    };
    match &mut node.value {
        YamlValue::Scalar { .. } => {}
        YamlValue::Sequence(items) => {
            for item in items {
                resolve(definitions, &chosen.schema["items"], item, errors);
            }
        }
        YamlValue::Mapping(entries) => {
            for (name, alias) in aliases(chosen.schema) {
                errors.extend(rename(entries, name, alias));
            }
            for entry in entries {
                let field = &chosen.schema["properties"][&entry.key];
                resolve(definitions, field, &mut entry.value, errors);
            }
        }
    }
}

/// The original name and the alias of each aliased field in an object's schema.
fn aliases(object: &Value) -> impl Iterator<Item = (&str, &str)> {
    let fields = object["properties"].as_object().into_iter().flatten();
    fields.filter_map(|(name, field)| Some((name.as_str(), field.string(ALIAS)?)))
}

fn rename(entries: &mut Vec<YamlEntry>, name: &str, alias: &str) -> Option<Diagnostic> {
    let at = entries.iter().position(|entry| entry.key == alias)?;
    if entries.iter().all(|entry| entry.key != name) {
        name.clone_into(&mut entries[at].key);
        return None;
    }
    let message = format!("`{alias}` and `{name}` are two names for one field, and both are set");
    let finding = Finding::error("yaml-duplicate-key", &Path::root(), message);
    Some(Diagnostic {
        finding: finding.fix("remove one of the two"),
        span: entries.remove(at).key_span,
    })
}

/// Converts a schema for editors: each alias becomes a property that excludes the field's original name.
#[must_use]
pub fn with_aliases(mut schema: Value) -> Value {
    if let Some(Value::Object(definitions)) = schema.get_mut("$defs") {
        definitions.values_mut().for_each(add_aliases);
    }
    add_aliases(&mut schema);
    schema
}

fn add_aliases(object: &mut Value) {
    let original = object.clone();
    for (name, alias) in aliases(&original) {
        let mut field = original["properties"][name].clone();
        field[ALIAS] = name.into();
        object["properties"][alias] = field;
        let rule = match object.get_mut("required") {
            Some(Value::Array(required)) if required.iter().any(|it| it == name) => {
                required.retain(|it| it != name);
                json!({"oneOf": [{"required": [alias]}, {"required": [name]}]})
            }
            _ => json!({"not": {"required": [alias, name]}}),
        };
        let mut rules = object.list("allOf").to_vec();
        rules.push(rule);
        object["allOf"] = rules.into();
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::document::read;
    use crate::manifest::{Failover, schema_of_manifest};

    #[test]
    fn document_takes_either_name_and_suggests_the_alias() {
        for text in ["relays: false", "detours: false"] {
            let failover = read::<Failover>(text.as_bytes(), &[]).unwrap().value;
            assert!(!failover.relays);
        }
        for (text, fix) in [
            ("relay: false", "write `relays`"),
            ("relays: true\ndetours: true", "remove one of the two"),
        ] {
            let errors = read::<Failover>(text.as_bytes(), &[]).unwrap_err();
            assert_eq!((errors.len(), errors[0].finding.fix.as_str()), (1, fix));
        }
    }

    #[test]
    fn editors_accept_either_name_but_not_both() {
        let schema = with_aliases(schema_of_manifest());
        let balancer = &schema["$defs"]["LoadBalancer"];
        let listener = &balancer["properties"]["listeners"]["items"];
        assert_eq!(listener["$ref"], "#/$defs/LbRole");
        assert_eq!(balancer["required"], json!(["name", "pools"]));
        let one = json!([{"oneOf": [{"required": ["listeners"]}, {"required": ["roles"]}]}]);
        assert_eq!(balancer["allOf"], one);
        let not_both = json!([{"not": {"required": ["relayNode", "detourHub"]}}]);
        assert_eq!(schema["$defs"]["NodePool"]["allOf"], not_both);
    }
}
