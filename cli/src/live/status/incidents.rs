//! Renders the incidents (machine and network failures) at the top of the status, and finds the symptoms they explain.

use super::Status;
use super::notes::Notes;
use crate::calendar;
use quorate_hosts::LinkHealth;
use quorate_manifest::text::plain;
use quorate_model::resource::ResourceId;
use quorate_operations::health::{Cause, Incident, IncidentScope, TrafficResponse};
use serde_json::{Value, json};

/// The maximum number of incidents without `--full`. More would leave no space for the rest of the summary.
const MAX_SHOWN: usize = 3;

/// Returns a line for each incident. The lines are not wrapped, so that a script can read the first line.
pub(super) fn text(status: &Status, full: bool) -> String {
    let all = status.health.incidents.iter();
    let mut lines: Vec<_> = all.map(|it| summary(status, it) + "\n").collect();
    if !full && lines.len() > MAX_SHOWN {
        let more = lines.split_off(MAX_SHOWN).len();
        lines.push(format!("  and {more} more; use --full\n"));
    }
    lines.concat()
}

pub(super) fn json(status: &Status) -> Vec<Value> {
    let with_summary = |incident: &Incident| {
        let mut json = json!(incident);
        json["summary"] = json!(summary(status, incident));
        json
    };
    status.health.incidents.iter().map(with_summary).collect()
}

fn summary(status: &Status, incident: &Incident) -> String {
    let now = calendar::format_minute(status.observed_ms);
    let start = incident.age_s.map(|age| {
        calendar::format_minute(status.observed_ms.saturating_sub(age.saturating_mul(1000)))
    });
    let since = start.as_deref().map(|start| match start.split_once(' ') {
        Some((day, time)) if now.starts_with(day) => time,
        _ => start,
    });
    // A single failed machine does not implicate its provider, unless the provider's API also fails.
    let mut incident = incident.clone();
    if let (IncidentScope::Provider(name), Some(only)) =
        (&incident.scope, incident.machines.first())
        && incident.machines.len() == 1
        && !matches!(status.observed.providers.get(name), Some(Err(_)))
    {
        incident.scope = IncidentScope::Node(only.clone());
    }
    plain(&incident.summary(since))
}

fn active(status: &Status) -> impl Iterator<Item = &Incident> {
    status.health.incidents.iter().filter(|it| it.is_active())
}

/// Returns the cause of the active incident that includes `machine`.
pub(super) fn cause_at(status: &Status, machine: &ResourceId) -> Option<Cause> {
    active(status)
        .find(|it| it.machines.contains(machine))
        .map(|it| it.cause)
}

/// Returns whether an active incident affects the whole provider or one of its regions.
pub(super) fn affects_provider(status: &Status, provider: &str) -> bool {
    active(status).any(|it| matches!(&it.scope, IncidentScope::Provider(name) | IncidentScope::Region(name, _) if name == provider))
}

/// Returns the tunnels of `machine` that no active incident affects.
pub(super) fn unexplained_links<'a>(
    status: &'a Status,
    machine: &'a ResourceId,
) -> impl Iterator<Item = &'a LinkHealth> {
    let network = &status.health.network;
    let links = network.report(machine).into_iter().flat_map(|it| &it.links);
    links.filter(move |link| {
        !active(status).any(|it| network.affects(&it.scope, machine, &link.machine))
    })
}

/// Adds the remedy for each active incident.
pub(super) fn add_notes(notes: &mut Notes, status: &Status) {
    let spec = &status.desired.topology.manifest.spec;
    for incident in active(status) {
        let may_get_traffic = matches!(
            incident.traffic,
            TrafficResponse::NoFailover | TrafficResponse::Undecided | TrafficResponse::Unknown
        );
        let responds = incident
            .machines
            .iter()
            .all(|it| status.observed.responds(it));
        let fix = match (&incident.scope, incident.cause) {
            (_, Cause::LargePackets) => "if large packets stay lost, set a smaller `mesh.mtu` (1280 works nearly everywhere) and apply again".to_owned(),
            (_, Cause::Pods) => "check `net.ipv4.ip_forward`, the packet filter and the network plugin there".to_owned(),
            (IncidentScope::Provider(name), _) if may_get_traffic && spec.kubernetes.is_some() => format!(
                "check the status page of {name}; `quorate traffic avoid` moves traffic to the other providers"
            ),
            (IncidentScope::Provider(name) | IncidentScope::Region(name, _), _) => format!("check the status page of {name}"),
            (IncidentScope::Node(_), _) => "check the machine and its network at its provider".to_owned(),
            _ => "check the status pages of the providers".to_owned(),
        };
        // A closed port is likely only if the tunnels have never worked.
        let never_worked = responds
            && matches!(incident.cause, Cause::Unreachable | Cause::Relayed)
            && !had_handshake(status, incident);
        let fix = if never_worked {
            format!("allow UDP port {} between all machines", spec.mesh.port)
        } else {
            fix
        };
        if !notes.fixes.contains(&fix) {
            notes.fixes.push(fix);
        }
    }
}

/// Whether any affected tunnel from a machine outside the incident has ever completed a WireGuard handshake.
fn had_handshake(status: &Status, incident: &Incident) -> bool {
    let network = &status.health.network;
    let mut outside = network
        .machines
        .keys()
        .filter(|it| !incident.machines.contains(*it));
    outside.any(|from| {
        let mut links = network.report(from).into_iter().flat_map(|it| &it.links);
        links.any(|it| {
            it.handshake_age.is_some() && network.affects(&incident.scope, from, &it.machine)
        })
    })
}
