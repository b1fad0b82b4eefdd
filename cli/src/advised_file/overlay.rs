//! Applies one JSON Patch operation to an overlay: a manifest that extends other files.
//!
//! Only the manifest's own text changes, because other clusters extend the same base files.

use super::edit::apply_to_text;
use crate::input::{IncludedFile, load_again};
use quorate_manifest::document::resolve_aliases;
use quorate_manifest::manifest::Manifest;
use quorate_manifest::yaml::{decode, parse};
use quorate_planning::advice::PatchOperation;
use serde_json::{Value, json};

/// Edits the text so that the merged document reflects the operation. Returns `None` if no such edit is found.
pub(crate) fn apply_to_overlay(
    text: &str,
    bases: &[IncludedFile],
    cluster: Option<&str>,
    operation: &PatchOperation,
) -> Option<String> {
    if bases.is_empty() {
        return apply_to_text(text, None, operation);
    }
    let merged_of = |text: &str| -> Option<Value> {
        decode(load_again(text.as_bytes(), bases, cluster).document()?).ok()
    };
    let (path, value) = match operation {
        PatchOperation::Add { path, value } | PatchOperation::Replace { path, value } => {
            (path, Some(value))
        }
        PatchOperation::Remove { path } => (path, None),
    };
    let steps: Vec<&str> = path.split('/').skip(1).collect();
    let merged = merged_of(text)?;
    let expected = Some(patched_value(&merged, &steps, value)?);
    let mut own = parse(text.as_bytes()).documents.into_iter().next()?;
    resolve_aliases::<Manifest>(&mut own);
    let own = decode(&own).ok()?;
    let mut texts = candidates(&own, &merged, &steps, value).into_iter();
    texts.find_map(|it| apply_to_text(text, None, &it).filter(|new| merged_of(new) == expected))
}

/// Returns operations on the overlay `own` that may set or remove the value at `steps` in `merged`, smallest first.
fn candidates(
    mut own: &Value,
    mut merged: &Value,
    mut steps: &[&str],
    value: Option<&Value>,
) -> Vec<PatchOperation> {
    let (mut path, mut operations) = (String::new(), Vec::new());
    while let [step, rest @ ..] = steps {
        let merged_child = child(merged, step);
        let own_step = match (own, merged_child["name"].as_str()) {
            (Value::Array(items), Some(name)) => {
                let at = items.iter().position(|item| item["name"] == name);
                at.map_or("-".to_owned(), |at| at.to_string())
            }
            _ => (*step).to_owned(),
        };
        path = format!("{path}/{own_step}");
        let written = overlay(merged, steps, value).map(|it| match it {
            Value::Array(mut items) if has_named_items(merged) || *step == "-" => items.pop(),
            other => Some(child(&other, step).clone()),
        });
        operations.extend(written.flatten().map(|value| PatchOperation::Add {
            path: path.clone(),
            value,
        }));
        (own, merged, steps) = (child(own, &own_step), merged_child, rest);
        if own.is_null() {
            break;
        }
    }
    if value.is_none() && !own.is_null() {
        operations.push(PatchOperation::Remove { path });
    }
    operations.reverse();
    operations
}

/// Returns the overlay for `merged` that sets or removes the value at the path `steps`.
fn overlay(merged: &Value, steps: &[&str], value: Option<&Value>) -> Option<Value> {
    let [step, rest @ ..] = steps else {
        let mut value = value.cloned().unwrap_or_default();
        if merged.is_object() && value.is_object() {
            value["$patch"] = json!("replace");
        }
        return Some(value);
    };
    let merged_child = child(merged, step);
    if !merged.is_array() && *step != "-" {
        return Some(json!({*step: overlay(merged_child, rest, value)?}));
    }
    if !has_named_items(merged) {
        return patched_value(merged, steps, value);
    }
    let mut item = json!({});
    if *step != "-" {
        item["name"] = merged_child["name"].clone();
    }
    match overlay(merged_child, rest, value)? {
        Value::Object(fields) => item.as_object_mut()?.extend(fields),
        _ => item["$patch"] = json!("delete"),
    }
    Some(json!([item]))
}

/// Returns `old` with the value at the path `steps` set or removed. Fields on the path may be missing.
fn patched_value(old: &Value, steps: &[&str], value: Option<&Value>) -> Option<Value> {
    let [step, rest @ ..] = steps else {
        return value.cloned();
    };
    let inner = patched_value(child(old, step), rest, value);
    if old.is_array() || *step == "-" {
        let mut items = old.as_array().cloned().unwrap_or_default();
        match (step.parse().ok().filter(|at| *at < items.len()), inner) {
            (Some(at), Some(inner)) => items[at] = inner,
            (Some(at), None) => drop(items.remove(at)),
            (None, inner) => items.extend(inner),
        }
        return Some(Value::Array(items));
    }
    let mut fields = old.as_object().cloned().unwrap_or_default();
    match inner {
        Some(inner) => fields.insert((*step).to_owned(), inner),
        None => fields.shift_remove(*step),
    };
    Some(Value::Object(fields))
}

/// Returns the item or field `step`, or null if it does not exist.
fn child<'a>(value: &'a Value, step: &str) -> &'a Value {
    match step.parse::<usize>() {
        Ok(at) if value.is_array() => &value[at],
        _ => &value[step],
    }
}

fn has_named_items(list: &Value) -> bool {
    list[0]["name"].is_string()
}
