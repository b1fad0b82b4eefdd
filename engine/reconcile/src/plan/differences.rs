//! Says of each update which fields it changes, with their old and new values.

use super::warnings::unclaimed_ports;
use super::{Deviation, Plan, Step};
use quorate_model::graph::Desired;
use quorate_model::observation::Observation;
use quorate_model::resource::{Kind, ResourceSpec};
use serde_json::Value;
use std::collections::{BTreeMap, BTreeSet};

/// So many fields are named for a step.
const MOST_NAMED: usize = 4;

/// The fields by which an item of a list is known.
const KEYS: [&str; 5] = ["role", "provider", "key", "port", "of"];

/// Adds the changed fields to the reasons of updates. The old values are those of an `earlier` state that has the
/// fingerprint which was observed; without one, a reason stays as it is. The plan keeps its own fingerprint.
/// Also adds the warnings that depend on the old values.
pub fn name_differences(plan: &mut Plan, earlier: &[Desired], observed: &Observation) {
    for step in &mut plan.steps {
        let Some(Deviation::Differs(named)) = &step.deviation else {
            continue;
        };
        let old = earlier.iter().find_map(|it| old_spec(step, it, observed));
        // The planner has named the rules of firewalls and the settings of Kubernetes.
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
        let Some(changes) = specs.and_then(|(old, new)| changes(old, &new.spec)) else {
            continue;
        };
        let all = match named {
            Some(named) => format!("{named}, {changes}"),
            None => changes,
        };
        step.set_deviation(Deviation::Differs(Some(all)));
    }
}

fn old_spec<'a>(
    step: &Step,
    state: &'a Desired,
    observed: &Observation,
) -> Option<&'a ResourceSpec> {
    let (resource, fingerprint) = state.with_fingerprint(&step.resource)?;
    let is_it = match step.kind {
        Kind::StoragePool => observed.cluster()?.storage == Some(fingerprint),
        kind if kind.at_provider() => {
            let addresses: Vec<_> = observed.addresses().into_iter().collect();
            let mut listed = observed.listed();
            let (_, listed) = listed.find(|(_, it)| it.id == step.resource)?;
            listed.fingerprint == resource.spec.fingerprint_with(&addresses)
        }
        kind => observed.installed(&step.resource.machine(), kind) == Some(fingerprint),
    };
    is_it.then_some(&resource.spec)
}

/// `version 1.35.2 -> 1.35.3, names +shop.example.com`. None if they are equal.
fn changes(old: &ResourceSpec, new: &ResourceSpec) -> Option<String> {
    let [old, new] = [old, new].map(|spec| {
        let mut fields = Fields::default();
        fields.add(
            "",
            &serde_json::to_value(spec).expect("a spec is plain data"),
        );
        fields.0
    });
    let names: BTreeSet<&String> = old.keys().chain(new.keys()).collect();
    // Of an item that comes or goes, its name says enough.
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
        .map(|name| format!("{name} {}", change(old.get(name), new.get(name))))
        .collect();
    let more = changes.len().saturating_sub(MOST_NAMED);
    changes.truncate(MOST_NAMED);
    let more = if more > 0 {
        format!(" and {more} more")
    } else {
        String::new()
    };
    (!changes.is_empty()).then(|| changes.join(", ") + &more)
}

fn change(old: Option<&Field>, new: Option<&Field>) -> String {
    let items = |field: Option<&Field>| match field {
        Some(Field::Items(items)) => items.clone(),
        Some(Field::One(_)) | None => BTreeSet::new(),
    };
    let (before, after) = (items(old), items(new));
    if before != after {
        let added = after.difference(&before).map(|item| format!("+{item}"));
        let removed = before.difference(&after).map(|item| format!("-{item}"));
        let all: Vec<_> = added.chain(removed).collect();
        let more = if all.len() > 2 * MOST_NAMED {
            " …"
        } else {
            ""
        };
        return all[..all.len().min(2 * MOST_NAMED)].join(" ") + more;
    }
    let text = |field| match field {
        Some(Field::One(value)) => value,
        Some(Field::Items(_)) | None => "unset".to_owned(),
    };
    format!("{} -> {}", text(old.cloned()), text(new.cloned()))
}

#[derive(Debug, Clone, PartialEq, Eq)]
enum Field {
    One(String),
    Items(BTreeSet<String>),
}

/// The values of a spec by their paths.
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
            one => drop(self.0.insert(path.to_owned(), Field::One(text(one)))),
        }
    }

    /// An item with a key is a name in the list, and has fields of its own.
    fn add_item(&mut self, path: &str, item: &Value) {
        // A label or an annotation.
        if let Some([Value::String(name), value]) = item.as_array().map(Vec::as_slice) {
            return self.add(&format!("{path}.{name}"), value);
        }
        let key = KEYS.iter().find_map(|key| item.get(key));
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
