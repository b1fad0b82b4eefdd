//! Tests the mesh from each machine: handshakes, small packets, and packets that fill the MTU.

use super::notes::Notes;
use crate::live::world::LiveWorld;
use crate::terminal;
use quorate_hosts::LinkHealth;
use quorate_model::graph::mesh_mtu;
use quorate_model::mesh::MeshPeer;
use quorate_model::observation::Observation;
use quorate_model::resource::ResourceId;
use quorate_pages::PageTable;
use serde::Serialize;
use std::time::Duration;

/// The results of one machine.
#[derive(Debug, Serialize)]
pub(crate) struct MeshStatus {
    pub(crate) machine: ResourceId,
    /// Peers from which large packets come back.
    pub(crate) well: usize,
    /// Problems with other peers, in words.
    pub(crate) trouble: Vec<String>,
    /// The slowest round trip, in milliseconds.
    pub(crate) rtt_ms: Option<f64>,
    /// The oldest handshake, in seconds.
    pub(crate) handshake_s: Option<u64>,
}

/// Tests the mesh from every machine that has answered the observation.
pub(crate) async fn views(
    world: &LiveWorld,
    peers: Vec<MeshPeer>,
    seen: &Observation,
) -> Vec<MeshStatus> {
    let mtu = mesh_mtu(&world.manifest);
    let public = peers
        .iter()
        .filter_map(|peer| Some((peer.machine.clone(), peer.public?)));
    let addresses: Vec<_> = public.collect();
    let asked = peers.iter().filter(|peer| seen.answers(&peer.machine));
    let questions = asked.map(|peer| {
        let (hosts, machine) = (world.hosts.clone(), peer.machine.clone());
        let (peers, addresses) = (peers.clone(), addresses.clone());
        tokio::spawn(async move {
            let health = hosts.mesh_health(&machine, &peers, mtu, &addresses).await;
            (machine, health)
        })
    });
    let mut views = Vec::new();
    for question in questions.collect::<Vec<_>>() {
        let (machine, health) = question.await.expect("the question does not panic");
        views.push(match health {
            Ok(links) => view(machine, &links),
            Err(fault) => MeshStatus {
                machine,
                well: 0,
                trouble: vec![fault.to_string()],
                rtt_ms: None,
                handshake_s: None,
            },
        });
    }
    views
}

fn view(machine: ResourceId, links: &[LinkHealth]) -> MeshStatus {
    let ms = |rtt: Duration| rtt.as_secs_f64() * 1e3;
    let slowest = links.iter().filter_map(|link| link.rtt).max();
    let oldest = links.iter().filter_map(|link| link.handshake_age).max();
    let trouble: Vec<_> = links.iter().filter_map(trouble).collect();
    MeshStatus {
        machine,
        well: links.len() - trouble.len(),
        trouble,
        rtt_ms: slowest.map(ms),
        handshake_s: oldest.map(|age| age.as_secs()),
    }
}

/// What is wrong with a tunnel, if anything.
pub(crate) fn trouble(link: &LinkHealth) -> Option<String> {
    let what = match (link.ping_ok, link.ping_large_ok) {
        (Some(false), _) => "no packet comes back",
        (Some(true), Some(false)) => "large packets are lost: the MTU is too large for the path",
        (None, _) if link.handshake_age.is_none() => "there was never a handshake",
        _ => &format!("reached only through {}", link.detour.as_ref()?),
    };
    Some(format!("{}: {what}", link.machine))
}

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
            let found = trouble(&link);
            assert_eq!(found.is_some(), expected.is_some(), "{link:?}");
            let text = found.unwrap_or_default();
            assert!(text.contains(expected.unwrap_or_default()), "{text}");
        }
        let links = [
            link(Some(true), Some(true), true),
            link(Some(false), None, false),
        ];
        let view = view(ResourceId::new("shop/w/1"), &links);
        assert_eq!((view.well, view.handshake_s), (1, Some(7)));
        assert!(!is_fully_connected(std::slice::from_ref(&view)));
        let text = text(&[view]);
        assert!(text.contains("1 of 2   1.5 ms"), "{text}");
    }
}
