//! `quorate status`: compares the manifest with what exists.

mod certificates;
mod cluster_dns;
pub(crate) mod data;
pub(crate) mod mesh;
mod scaling;

use crate::args::StatusArgs as Args;
use crate::exit::Exit;
use crate::live::observe;
use crate::live::runtime;
use crate::live::unready_nodes;
use crate::read_manifest::read_manifest_of;
use crate::terminal;
use quorate_engine::drift::{Drift, drift};
use quorate_engine::engine::{Mode, Preview};
use quorate_engine::graph::Desired;
use quorate_engine::observation::{Observation, ProviderView};
use quorate_engine::resource::{Kind, Resource, ResourceId};
use quorate_engine::seam::MachineState;
use quorate_report::{PageTable, plain};
use serde::Serialize;
use std::collections::BTreeMap;
use std::fmt::Write as _;

/// A resource that is in the manifest, or exists, or both.
#[derive(Debug, Serialize)]
struct StatusRow {
    resource: ResourceId,
    kind: Kind,
    /// Its state in a few words.
    #[serde(serialize_with = "released_state")]
    seen: String,
    /// What differs from the manifest, field by field.
    drift: Vec<Drift>,
    /// Whether it needs no change.
    fine: bool,
}

/// Beginnings of [`StatusRow::seen`], and the words that JSON has had for them since its first version.
const RELEASED_STATES: [(&str, &str); 6] = [
    ("exists, but is not in", "there, and not in"),
    ("exists", "there"),
    ("your own", "one's own"),
    ("is being created", "is being made"),
    ("could not be observed", "cannot be looked at"),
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

/// Observes the world, and prints how it differs from the manifest.
pub(crate) fn run(args: &Args) -> Exit {
    let manifest = match read_manifest_of(&args.wanted) {
        Ok(manifest) => manifest,
        Err(exit) => return exit,
    };
    let (engine, world) = match observe::observe_or_complain(&manifest, &args.wanted.live) {
        Ok(observed) => observed,
        Err(exit) => return exit,
    };
    let preview = match engine.preview(Mode::Apply) {
        Ok(preview) => preview,
        Err(full) => {
            terminal::eprint(&format!("error: {}\n", plain(&full.to_string())));
            return Exit::Failed;
        }
    };
    let seen = engine.observation().expect("the world was observed");
    let desired = preview.desired.as_ref();
    let desired = desired.expect("a manifest describes resources");
    let rows = rows(desired, seen);
    let certificates = certificates::views(seen);
    let test_mesh = || runtime::until_stopped(mesh::views(&world, world.peers(), seen));
    let views = (!args.no_mesh).then(test_mesh);
    let views = match views.transpose() {
        Ok(views) => views.unwrap_or_default(),
        Err(exit) => return exit,
    };
    let unchanged =
        preview.plan.is_empty() && preview.plan.held.is_empty() && mesh::is_fully_connected(&views);
    if args.json {
        let value = serde_json::json!({
            "cluster": manifest.metadata.name, "resources": rows,
            "steps": preview.plan.steps.len(), "held": preview.plan.held, "mesh": views,
            "data": preview.plan.data_tolerance, "autoscaler": preview.scaling,
            "certificates": certificates, "observation": seen,
        });
        terminal::print(&format!("{value:#}\n"));
    } else {
        let mut tables = certificates::text(&certificates);
        tables.push_str(&certificates::authorities(seen));
        if !views.is_empty() {
            tables.push_str(&mesh::text(&views));
        }
        tables.push_str(&unready_nodes::text(seen));
        tables.push_str(&cluster_dns::text(seen));
        tables.push_str(&data::text(seen));
        tables.push_str(&scaling::text(&preview.scaling));
        let plan = args.wanted.command("plan");
        terminal::print(&text(
            &manifest.metadata.name,
            &rows,
            &tables,
            &preview,
            &plan,
        ));
    }
    if unchanged { Exit::Fine } else { Exit::Changes }
}

fn rows(desired: &Desired, seen: &Observation) -> Vec<StatusRow> {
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
        Some(ProviderView::Unreachable(fault)) => {
            (format!("could not be observed: {fault}"), Vec::new())
        }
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

/// `tables`: what is shown after the resources.
fn text(cluster: &str, rows: &[StatusRow], tables: &str, preview: &Preview, plan: &str) -> String {
    let mut out = format!("cluster {}\n\n", plain(cluster));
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
    out.push_str(&quorate_report::terminal::table(
        &table,
        terminal::list_width(),
    ));
    out.push('\n');
    out.push_str(tables);
    for held in &preview.plan.held {
        let _ = writeln!(
            out,
            "Left alone: {}: {}",
            held.resource,
            plain(&held.reason)
        );
    }
    let _ = match preview.plan.steps.len() {
        0 if preview.plan.held.is_empty() => writeln!(out, "Nothing to do."),
        0 => writeln!(out, "Nothing can be done now."),
        1 => writeln!(out, "1 step to do: `{plan}` shows it."),
        many => writeln!(out, "{many} steps to do: `{plan}` shows them."),
    };
    out
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_silent_provider_does_not_mean_that_machines_are_gone() {
        use quorate_engine::seam::{ApiError, ErrorClass};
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
