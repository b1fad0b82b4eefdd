//! The state of each resource, and how it differs from the manifest.

use super::resource_state::{ObservedState, ResourceState};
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
    /// The resource's state in a few words.
    pub(super) seen: ObservedState,
    /// The fields that differ from the manifest.
    pub(super) drift: Vec<Drift>,
    /// Whether the resource needs no change.
    pub(super) fine: bool,
}

/// Returns a row for each resource at a provider or on a machine, sorted by ID.
pub(super) fn rows(desired: &Desired, observed: &Observation) -> Vec<StatusRow> {
    let listed: BTreeMap<_, _> = observed
        .listed()
        .map(|(_, actual)| (&actual.id, actual))
        .collect();
    let desired_resources = desired.resources().filter(|resource| {
        let kind = resource.spec.kind();
        kind.at_provider() || kind.on_machine().is_some()
    });
    let mut rows: Vec<StatusRow> = desired_resources
        .map(|resource| row(resource, desired, observed))
        .collect();
    let surplus = listed
        .values()
        .filter(|actual| desired.get(&actual.id).is_none());
    rows.extend(surplus.map(|actual| StatusRow {
        resource: actual.id.clone(),
        kind: actual.kind,
        seen: ResourceState::Surplus.into(),
        drift: Vec::new(),
        fine: false,
    }));
    rows.sort_by(|a, b| a.resource.cmp(&b.resource));
    rows
}

fn row(resource: &Resource, desired: &Desired, observation: &Observation) -> StatusRow {
    let kind = resource.spec.kind();
    let (state, drift) = if kind.at_provider() {
        state_at_provider(resource, observation)
    } else {
        let machine = desired.get(&resource.id.machine());
        let provider = machine.map_or(&resource.provider, |machine| &machine.provider);
        (
            state_on_machine(resource, provider, observation),
            Vec::new(),
        )
    };
    StatusRow {
        resource: resource.id.clone(),
        kind,
        fine: drift.is_empty() && state.state.is_healthy(),
        seen: state,
        drift,
    }
}

fn state_at_provider(
    resource: &Resource,
    observation: &Observation,
) -> (ObservedState, Vec<Drift>) {
    match observation.provider_view(&resource.provider, &resource.id) {
        None => (ResourceState::UserProvided.into(), Vec::new()),
        Some(ProviderView::Unreachable(error)) => {
            (ResourceState::Unobserved.because(error), Vec::new())
        }
        Some(ProviderView::Absent) => (ResourceState::Absent.into(), Vec::new()),
        Some(ProviderView::Listed(actual)) => {
            let mut drift = drift(&resource.spec, actual);
            let is_current = actual.fingerprint == resource.spec.fingerprint();
            if drift.is_empty() && !is_current && resource.spec.refers_to().is_empty() {
                drift.push(Drift {
                    field: "spec".to_owned(),
                    desired: format!("{:016x}", resource.spec.fingerprint()),
                    observed: format!("{:016x}", actual.fingerprint),
                });
            }
            let state = match actual.state {
                MachineState::Running if actual.kind == Kind::Machine => ResourceState::Running,
                MachineState::Running => ResourceState::Exists,
                MachineState::Building => ResourceState::Creating,
                MachineState::Stopped => ResourceState::Stopped,
                MachineState::Error => ResourceState::Broken,
            };
            let observed = actual
                .address
                .map_or_else(|| state.into(), |it| state.at(it));
            (observed, drift)
        }
    }
}

/// Returns the state of a resource that is installed on a machine. `provider` is that machine's provider.
fn state_on_machine(
    resource: &Resource,
    provider: &str,
    observation: &Observation,
) -> ObservedState {
    let machine = resource.id.machine();
    let view = observation.provider_view(provider, &machine);
    match observation.machines.get(&machine) {
        None if matches!(view, Some(ProviderView::Unreachable(_))) => {
            ResourceState::Unknown.because(format!("the API of {provider} does not answer"))
        }
        None => ResourceState::MachineAbsent.into(),
        Some(Err(error)) => {
            ResourceState::Unknown.because(format!("its machine does not answer: {error}"))
        }
        Some(Ok(_)) => match observation.installed(&machine, resource.spec.kind()) {
            None => ResourceState::Absent.into(),
            // Links depend on the whole mesh, so only the plan compares them.
            Some(_) if resource.spec.kind() == Kind::Links => ResourceState::Exists.into(),
            Some(fingerprint) if fingerprint == resource.spec.fingerprint() => {
                ResourceState::Exists.into()
            }
            Some(_) => ResourceState::Differs.into(),
        },
    }
}

/// Renders `rows` as a table.
pub(super) fn text(rows: &[StatusRow]) -> String {
    let lines = rows.iter().flat_map(|row| {
        let first = [
            row.resource.to_string(),
            row.kind.to_string(),
            row.seen.to_string(),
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
    fn unreachable_provider_does_not_mean_that_machines_are_gone() {
        use quorate_model::call::{ApiError, ErrorClass};
        let spec = serde_json::json!({"kind": "host", "kubernetes": ""});
        let host = Resource {
            id: ResourceId::new("shop/w/1/host"),
            provider: "htz".to_owned(),
            spec: serde_json::from_value(spec).unwrap(),
        };
        let unreachable = Err(ApiError::new(ErrorClass::Retryable, "503"));
        for (response, expected) in [
            (unreachable, "unknown: the API of htz does not answer"),
            (Ok(Vec::new()), "unknown: its machine does not exist"),
        ] {
            let mut seen = Observation::default();
            seen.providers.insert("htz".to_owned(), response);
            assert_eq!(state_on_machine(&host, "htz", &seen).to_string(), expected);
        }
    }

    #[test]
    fn json_keeps_the_released_words() {
        for (seen, released) in [
            (ResourceState::Exists.at("192.0.2.1"), "there at 192.0.2.1"),
            (
                ResourceState::Surplus.into(),
                "there, and not in the manifest",
            ),
            (ResourceState::Running.at("192.0.2.1"), "runs at 192.0.2.1"),
        ] {
            let row = StatusRow {
                resource: ResourceId::new("shop/w/1"),
                kind: Kind::Machine,
                seen,
                drift: Vec::new(),
                fine: true,
            };
            assert_eq!(serde_json::json!(row)["seen"], released);
        }
    }
}
