//! Describes which fields each update changes, with their old and new values.

use super::warnings::unclaimed_ports;
use super::{Deviation, Plan, Step};
use quorate_model::graph::Desired;
use quorate_model::observation::Observation;
use quorate_model::resource::{Kind, ResourceSpec};
use serde_json::Value;
use std::collections::{BTreeMap, BTreeSet};

/// The maximum number of changed fields that a step's reason lists.
const MAX_FIELDS: usize = 4;

/// The fields that identify a list item.
const ITEM_KEYS: [&str; 5] = ["role", "provider", "key", "port", "of"];

/// Adds the changed fields to the reason of each update, and the warnings that depend on old values. The old values
/// come from the `earlier` desired state that matches the observed fingerprint; if none matches, the reason is
/// unchanged. The plan's own fingerprint is not affected.
pub fn name_differences(plan: &mut Plan, earlier: &[Desired], observed: &Observation) {
    for step in &mut plan.steps {
        let Some(Deviation::Differs(details)) = &step.deviation else {
            continue;
        };
        let old = earlier.iter().find_map(|it| old_spec(step, it, observed));
        // The planner has already described the changes to firewall rules and Kubernetes settings.
        let specs = old
            .zip(step.desired.as_ref())
            .filter(|_| step.kind != Kind::Firewall);
        for warning in specs
            .iter()
            .flat_map(|(old, new)| unclaimed_ports(old, &new.spec))
        {
            if !plan.warnings.contains(&warning) {
                plan.warnings.push(warning);
            }
        }
        let Some(changes) = specs.and_then(|(old, new)| describe_changes(old, &new.spec)) else {
            continue;
        };
        let combined = match details {
            Some(details) => format!("{details}, {changes}"),
            None => changes,
        };
        step.set_deviation(Deviation::Differs(Some(combined)));
    }
}

fn old_spec<'a>(
    step: &Step,
    state: &'a Desired,
    observed: &Observation,
) -> Option<&'a ResourceSpec> {
    let (resource, fingerprint) = state.with_fingerprint(&step.resource)?;
    let is_match = match step.kind {
        Kind::StoragePool => observed.cluster()?.storage == Some(fingerprint),
        kind if kind.at_provider() => {
            let addresses: Vec<_> = observed.addresses().into_iter().collect();
            let mut listed = observed.listed();
            let (_, listed) = listed.find(|(_, it)| it.id == step.resource)?;
            listed.fingerprint == resource.spec.fingerprint_with(&addresses)
        }
        kind => observed.installed(&step.resource.machine(), kind) == Some(fingerprint),
    };
    is_match.then_some(&resource.spec)
}

/// Describes the changes, such as `version 1.35.2 -> 1.35.3, names +shop.example.com`. `None` if there are none.
fn describe_changes(old: &ResourceSpec, new: &ResourceSpec) -> Option<String> {
    let [old, new] = [old, new].map(|spec| {
        let mut fields = Fields::default();
        fields.add(
            "",
            &serde_json::to_value(spec).expect("a spec is plain data"),
        );
        fields.0
    });
    let names: BTreeSet<&String> = old.keys().chain(new.keys()).collect();
    // For an added or removed list item, show only its name and not its fields.
    let is_in_both = |name: &&String| {
        let Some((item, _)) = name.split_once(']') else {
            return true;
        };
        let (list, item) = item.split_once('[').unwrap_or_default();
        let has = |it: Option<&Field>| matches!(it, Some(Field::Items(all)) if all.contains(item));
        has(old.get(list)) && has(new.get(list))
    };
    let mut changes: Vec<_> = names
        .into_iter()
        .filter(|name| old.get(*name) != new.get(*name) && is_in_both(name))
        .map(|name| format!("{name} {}", describe_change(old.get(name), new.get(name))))
        .collect();
    let more = changes.len().saturating_sub(MAX_FIELDS);
    changes.truncate(MAX_FIELDS);
    let more = if more > 0 {
        format!(" and {more} more")
    } else {
        String::new()
    };
    (!changes.is_empty()).then(|| changes.join(", ") + &more)
}

fn describe_change(old: Option<&Field>, new: Option<&Field>) -> String {
    let items = |field: Option<&Field>| match field {
        Some(Field::Items(items)) => items.clone(),
        Some(Field::Scalar(_)) | None => BTreeSet::new(),
    };
    let (before, after) = (items(old), items(new));
    if before != after {
        let added = after.difference(&before).map(|item| format!("+{item}"));
        let removed = before.difference(&after).map(|item| format!("-{item}"));
        let all: Vec<_> = added.chain(removed).collect();
        let more = if all.len() > 2 * MAX_FIELDS {
            " …"
        } else {
            ""
        };
        return all[..all.len().min(2 * MAX_FIELDS)].join(" ") + more;
    }
    let text = |field| match field {
        Some(Field::Scalar(value)) => value,
        Some(Field::Items(_)) | None => "unset".to_owned(),
    };
    format!("{} -> {}", text(old.cloned()), text(new.cloned()))
}

#[derive(Debug, Clone, PartialEq, Eq)]
enum Field {
    Scalar(String),
    Items(BTreeSet<String>),
}

/// The values of a spec, keyed by field path.
#[derive(Default)]
struct Fields(BTreeMap<String, Field>);

impl Fields {
    fn add(&mut self, path: &str, value: &Value) {
        match value {
            Value::Null => {}
            Value::Object(fields) => {
                for (name, value) in fields {
                    match (path, name.as_str()) {
                        ("", "settings") => {}
                        ("", "place") => self.add("", value),
                        ("", name) => self.add(name, value),
                        (_, name) => self.add(&format!("{path}.{name}"), value),
                    }
                }
            }
            Value::Array(items) => items.iter().for_each(|item| self.add_item(path, item)),
            scalar => drop(self.0.insert(path.to_owned(), Field::Scalar(text(scalar)))),
        }
    }

    /// Adds an item's name to its list. If the item has one of the `ITEM_KEYS`, also adds its fields.
    fn add_item(&mut self, path: &str, item: &Value) {
        // A pair of a name and a value is a label or an annotation.
        if let Some([Value::String(name), value]) = item.as_array().map(Vec::as_slice) {
            return self.add(&format!("{path}.{name}"), value);
        }
        let key = ITEM_KEYS.iter().find_map(|key| item.get(key));
        let name = text(key.or(item.get("machine")).unwrap_or(item));
        if key.is_some() {
            self.add(&format!("{path}[{name}]"), item);
        }
        let list = self.0.entry(path.to_owned());
        if let Field::Items(items) = list.or_insert_with(|| Field::Items(BTreeSet::new())) {
            items.insert(name);
        }
    }
}

fn text(value: &Value) -> String {
    value
        .as_str()
        .map_or_else(|| value.to_string(), str::to_owned)
}
