//! The state of each resource, and how it differs from the manifest.

use crate::terminal;
use quorate_model::call::MachineState;
use quorate_model::drift::{Drift, drift};
use quorate_model::graph::Desired;
use quorate_model::observation::{Observation, ProviderView};
use quorate_model::resource::{Kind, Resource, ResourceId};
use quorate_pages::PageTable;
use serde::Serialize;
use std::collections::BTreeMap;

/// A resource that is in the manifest, or exists, or both.
#[derive(Debug, Serialize)]
pub(super) struct StatusRow {
    pub(super) resource: ResourceId,
    pub(super) kind: Kind,
    /// Its state in a few words.
    #[serde(serialize_with = "released_state")]
    pub(super) seen: String,
    /// What differs from the manifest, field by field.
    pub(super) drift: Vec<Drift>,
    /// Whether it needs no change.
    pub(super) fine: bool,
}

/// The beginning of the state of a resource whose provider does not answer.
pub(super) const UNOBSERVED: &str = "could not be observed";

/// Beginnings of [`StatusRow::seen`], and the words that JSON has had for them since its first version.
const RELEASED_STATES: [(&str, &str); 6] = [
    ("exists, but is not in", "there, and not in"),
    ("exists", "there"),
    ("your own", "one's own"),
    ("is being created", "is being made"),
    (UNOBSERVED, "cannot be looked at"),
    (
        "unknown: its machine does not exist",
        "unknown: its machine is not there",
    ),
];

fn released_state<S: serde::Serializer>(seen: &str, serializer: S) -> Result<S::Ok, S::Error> {
    let released = RELEASED_STATES
        .iter()
        .find_map(|(now, released)| Some(format!("{released}{}", seen.strip_prefix(now)?)));
    serializer.serialize_str(released.as_deref().unwrap_or(seen))
}

/// All resources at providers and on machines, in the order of their ids.
pub(super) fn rows(desired: &Desired, seen: &Observation) -> Vec<StatusRow> {
    let listed: BTreeMap<_, _> = seen.listed().map(|(_, thing)| (&thing.id, thing)).collect();
    let wanted = desired.resources().filter(|resource| {
        let kind = resource.spec.kind();
        kind.at_provider() || kind.on_machine().is_some()
    });
    let mut rows: Vec<StatusRow> = wanted
        .map(|resource| row(resource, desired, seen))
        .collect();
    let surplus = listed
        .values()
        .filter(|thing| desired.get(&thing.id).is_none());
    rows.extend(surplus.map(|thing| StatusRow {
        resource: thing.id.clone(),
        kind: thing.kind,
        seen: "exists, but is not in the manifest".to_owned(),
        drift: Vec::new(),
        fine: false,
    }));
    rows.sort_by(|a, b| a.resource.cmp(&b.resource));
    rows
}

fn row(resource: &Resource, desired: &Desired, seen: &Observation) -> StatusRow {
    let kind = resource.spec.kind();
    let (text, drift) = if kind.at_provider() {
        at_provider(resource, seen)
    } else {
        let machine = desired.get(&resource.id.machine());
        let provider = machine.map_or(&resource.provider, |machine| &machine.provider);
        (on_machine(resource, provider, seen), Vec::new())
    };
    StatusRow {
        resource: resource.id.clone(),
        kind,
        fine: drift.is_empty() && is_healthy(&text),
        seen: text,
        drift,
    }
}

/// Whether this text describes a good state.
fn is_healthy(text: &str) -> bool {
    ["runs", "exists", "your own"]
        .iter()
        .any(|word| text.starts_with(word))
}

fn at_provider(resource: &Resource, seen: &Observation) -> (String, Vec<Drift>) {
    match seen.provider_view(&resource.provider, &resource.id) {
        None => ("your own".to_owned(), Vec::new()),
        Some(ProviderView::Unreachable(fault)) => (format!("{UNOBSERVED}: {fault}"), Vec::new()),
        Some(ProviderView::Absent) => ("absent".to_owned(), Vec::new()),
        Some(ProviderView::Listed(thing)) => {
            let mut drift = drift(&resource.spec, thing);
            let is_current = thing.fingerprint == resource.spec.fingerprint();
            if drift.is_empty() && !is_current && resource.spec.refers_to().is_empty() {
                drift.push(Drift {
                    field: "spec".to_owned(),
                    wanted: format!("{:016x}", resource.spec.fingerprint()),
                    seen: format!("{:016x}", thing.fingerprint),
                });
            }
            let text = match thing.state {
                MachineState::Running if thing.kind == Kind::Machine => "runs",
                MachineState::Running => "exists",
                MachineState::Building => "is being created",
                MachineState::Stopped => "stopped",
                MachineState::Error => "broken",
            };
            let at = thing.address.map(|address| format!(" at {address}"));
            (format!("{text}{}", at.unwrap_or_default()), drift)
        }
    }
}

/// `provider` is that of the resource's machine.
fn on_machine(resource: &Resource, provider: &str, seen: &Observation) -> String {
    let machine = resource.id.machine();
    let view = seen.provider_view(provider, &machine);
    match seen.machines.get(&machine) {
        None if matches!(view, Some(ProviderView::Unreachable(_))) => {
            format!("unknown: the API of {provider} does not answer")
        }
        None => "unknown: its machine does not exist".to_owned(),
        Some(Err(fault)) => format!("unknown: its machine does not answer: {fault}"),
        Some(Ok(_)) => match seen.installed(&machine, resource.spec.kind()) {
            None => "absent".to_owned(),
            // Links depend on the whole mesh, so only the plan compares them.
            Some(_) if resource.spec.kind() == Kind::Links => "exists".to_owned(),
            Some(print) if print == resource.spec.fingerprint() => "exists".to_owned(),
            Some(_) => "differs".to_owned(),
        },
    }
}

/// A table of these rows.
pub(super) fn text(rows: &[StatusRow]) -> String {
    let lines = rows.iter().flat_map(|row| {
        let first = [
            row.resource.to_string(),
            row.kind.to_string(),
            row.seen.clone(),
        ];
        let drift = row.drift.iter().map(|drift| format!("differs: {drift}"));
        let drift = drift.map(|text| [String::new(), String::new(), text]);
        std::iter::once(first).chain(drift)
    });
    let table = PageTable::of_words(["resource", "kind", "state"], lines);
    let text = quorate_pages::terminal::table(&table, terminal::list_width());
    format!("{text}\n")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_silent_provider_does_not_mean_that_machines_are_gone() {
        use quorate_model::call::{ApiError, ErrorClass};
        let spec = serde_json::json!({"kind": "host", "kubernetes": ""});
        let host = Resource {
            id: ResourceId::new("shop/w/1/host"),
            provider: "htz".to_owned(),
            spec: serde_json::from_value(spec).unwrap(),
        };
        let silent = Err(ApiError::new(ErrorClass::Retryable, "503"));
        for (answer, expected) in [
            (silent, "unknown: the API of htz does not answer"),
            (Ok(Vec::new()), "unknown: its machine does not exist"),
        ] {
            let mut seen = Observation::default();
            seen.providers.insert("htz".to_owned(), answer);
            assert_eq!(on_machine(&host, "htz", &seen), expected);
        }
    }

    #[test]
    fn json_keeps_the_released_words() {
        for (seen, released) in [
            ("exists at 192.0.2.1", "there at 192.0.2.1"),
            (
                "exists, but is not in the manifest",
                "there, and not in the manifest",
            ),
            ("runs at 192.0.2.1", "runs at 192.0.2.1"),
        ] {
            let row = StatusRow {
                resource: ResourceId::new("shop/w/1"),
                kind: Kind::Machine,
                seen: seen.to_owned(),
                drift: Vec::new(),
                fine: true,
            };
            assert_eq!(serde_json::json!(row)["seen"], released);
        }
    }
}
