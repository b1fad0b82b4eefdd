//! The results of the mesh test, in words and as a table.

use super::notes::Notes;
use crate::terminal;
use quorate_operations::mesh_health::MeshStatus;
use quorate_pages::PageTable;

/// What to do about problems with a mesh on this port.
pub(crate) fn fix(port: u16) -> String {
    format!(
        "allow UDP port {port} between all machines; if only large packets are lost, set a smaller \
         `mesh.mtu` (1280 works nearly everywhere) and apply again"
    )
}

/// Adds that the mesh works, or what to do. Its problems are listed with the nodes.
pub(super) fn note(notes: &mut Notes, views: &[MeshStatus], port: u16) {
    if !is_fully_connected(views) {
        notes.fixes.push(fix(port));
    } else if !views.is_empty() {
        notes.fine.push("mesh".to_owned());
    }
}

/// A row for each machine.
pub(super) fn text(views: &[MeshStatus]) -> String {
    let rows = views.iter().map(|view| {
        let all = view.well + view.trouble.len();
        let rtt = view.rtt_ms.map(|rtt| format!("{rtt:.1} ms"));
        let age = view.handshake_s.map(|age| format!("{age} s"));
        [
            view.machine.to_string(),
            format!("{} of {all}", view.well),
            rtt.unwrap_or_default(),
            age.unwrap_or_default(),
            view.trouble.join("; "),
        ]
    });
    let titles = ["mesh", "reaches", "slowest", "oldest handshake", "problems"];
    let table = PageTable::of_words(titles, rows).with_numbers(&[1, 2, 3]);
    let text = quorate_pages::terminal::table(&table, terminal::list_width());
    format!("{text}\n")
}

/// Whether every machine reaches every other.
pub(super) fn is_fully_connected(views: &[MeshStatus]) -> bool {
    views.iter().all(|view| view.trouble.is_empty())
}

#[cfg(test)]
mod tests {
    use super::*;
    use quorate_hosts::LinkHealth;
    use quorate_model::resource::ResourceId;
    use quorate_operations::mesh_health;
    use std::time::Duration;

    fn link(small: Option<bool>, large: Option<bool>, shaken: bool) -> LinkHealth {
        LinkHealth {
            machine: ResourceId::new("shop/w/2"),
            handshake_age: shaken.then_some(Duration::from_secs(7)),
            rx: 0,
            detour: None,
            tx: 0,
            ping_ok: small,
            ping_large_ok: large,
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
                    detour: Some(ResourceId::new("shop/lb/1")),
                    ..link(Some(true), Some(true), true)
                },
                Some("only through shop/lb/1"),
            ),
            (link(None, None, true), None),
            (link(None, None, false), Some("handshake")),
        ] {
            let found = mesh_health::trouble(&link);
            assert_eq!(found.is_some(), expected.is_some(), "{link:?}");
            let text = found.unwrap_or_default();
            assert!(text.contains(expected.unwrap_or_default()), "{text}");
        }
        let links = [
            link(Some(true), Some(true), true),
            link(Some(false), None, false),
        ];
        let view = mesh_health::status_of(ResourceId::new("shop/w/1"), &links);
        assert_eq!((view.well, view.handshake_s), (1, Some(7)));
        assert!(!is_fully_connected(std::slice::from_ref(&view)));
        let text = text(&[view]);
        assert!(text.contains("1 of 2   1.5 ms"), "{text}");
    }
}
