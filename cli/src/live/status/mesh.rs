//! Renders the results of the mesh test as notes and as a table.

use super::notes::Notes;
use super::{Status, incidents};
use crate::terminal;
use quorate_model::observation::Observation;
use quorate_operations::health::{Cause, NetworkView};
use quorate_operations::mesh_health::{self, MeshStatus};
use quorate_pages::PageTable;

/// Returns the remedy for problems in a mesh that uses `port`.
pub(crate) fn fix(port: u16) -> String {
    format!(
        "allow UDP port {port} between all machines; if only large packets are lost, set a smaller \
         `mesh.mtu` (1280 works nearly everywhere) and apply again"
    )
}

/// Returns the test results of the machines that responded to the observation.
pub(super) fn results(network: &NetworkView, observed: &Observation) -> Vec<MeshStatus> {
    let reports = network
        .reports
        .iter()
        .filter(|(id, _)| observed.responds(id));
    let results = reports.map(|(id, report)| match report {
        Ok(report) => mesh_health::status_of(id.clone(), &report.links),
        Err(error) => mesh_health::failed_test(id.clone(), error),
    });
    results.collect()
}

/// Adds a note that the mesh works, or a remedy. Problems that no incident explains are listed with the nodes.
pub(super) fn add_notes(notes: &mut Notes, status: &Status) {
    let (statuses, health) = (&status.mesh, &status.health);
    let mut links = statuses
        .iter()
        .flat_map(|it| incidents::unexplained_links(status, &it.machine));
    // Neither a firewall nor the MTU causes loss or delay.
    if links.any(|it| {
        mesh_health::describe_problem(it).is_some()
            && !matches!(mesh_health::cause(it), Some(Cause::Loss | Cause::Delay))
    }) {
        notes
            .fixes
            .push(fix(status.desired.topology.manifest.spec.mesh.port));
    } else if !statuses.is_empty() && is_fully_connected(statuses) && health.incidents.is_empty() {
        notes.healthy.push("mesh".to_owned());
    }
    let machines = health.network.machines.keys();
    let skipped = machines
        .filter(|it| status.observed.responds(it) && !health.network.reports.contains_key(*it));
    if let skipped @ 1.. = skipped.count() {
        notes.warnings.push(format!(
            "to save time, the mesh was not tested from {skipped} of the machines."
        ));
    }
}

/// Renders a table with a row for each machine.
pub(super) fn text(statuses: &[MeshStatus]) -> String {
    let rows = statuses.iter().map(|status| {
        let total = status.healthy_peers + status.trouble.len();
        let rtt = status.rtt_ms.map(|rtt| format!("{rtt:.1} ms"));
        let age = status.handshake_s.map(|age| format!("{age} s"));
        [
            status.machine.to_string(),
            format!("{} of {total}", status.healthy_peers),
            rtt.unwrap_or_default(),
            age.unwrap_or_default(),
            status.trouble.join("; "),
        ]
    });
    let titles = ["mesh", "reaches", "slowest", "oldest handshake", "problems"];
    let table = PageTable::of_words(titles, rows).with_numbers(&[1, 2, 3]);
    let text = quorate_pages::terminal::table(&table, terminal::list_width());
    format!("{text}\n")
}

/// Whether every machine reaches every other.
pub(super) fn is_fully_connected(statuses: &[MeshStatus]) -> bool {
    statuses.iter().all(|view| view.trouble.is_empty())
}

#[cfg(test)]
mod tests {
    use super::*;
    use quorate_hosts::LinkHealth;
    use quorate_model::resource::ResourceId;
    use std::time::Duration;

    fn link(small: Option<bool>, large: Option<bool>, had_handshake: bool) -> LinkHealth {
        LinkHealth {
            machine: ResourceId::new("shop/w/2"),
            handshake_age: had_handshake.then_some(Duration::from_secs(7)),
            rx: 0,
            relay: None,
            tx: 0,
            ping_ok: small,
            ping_large_ok: large,
            pings_sent: small.map_or(0, |_| 20),
            pings_lost: if small == Some(false) { 20 } else { 0 },
            min_rtt: None,
            rtt: Some(Duration::from_micros(1500)),
        }
    }

    #[test]
    fn trouble_is_named_and_health_is_counted() {
        for (link, expected) in [
            (link(Some(true), Some(true), true), None),
            (link(Some(false), Some(false), true), Some("no packet")),
            (link(Some(true), Some(false), true), Some("MTU")),
            (
                LinkHealth {
                    relay: Some(ResourceId::new("shop/lb/1")),
                    ..link(Some(true), Some(true), true)
                },
                Some("only through shop/lb/1"),
            ),
            (
                LinkHealth {
                    pings_lost: 6,
                    ..link(Some(true), Some(false), true)
                },
                Some("6 of 20 pings are lost"),
            ),
            (link(None, None, true), None),
            (link(None, None, false), Some("handshake")),
        ] {
            let found = mesh_health::describe_problem(&link);
            assert_eq!(found.is_some(), expected.is_some(), "{link:?}");
            let text = found.unwrap_or_default();
            assert!(text.contains(expected.unwrap_or_default()), "{text}");
        }
        let links = [
            link(Some(true), Some(true), true),
            link(Some(false), None, false),
        ];
        let view = mesh_health::status_of(ResourceId::new("shop/w/1"), &links);
        assert_eq!((view.healthy_peers, view.handshake_s), (1, Some(7)));
        assert!(!is_fully_connected(std::slice::from_ref(&view)));
        let text = text(&[view]);
        assert!(text.contains("1 of 2   1.5 ms"), "{text}");
    }
}
