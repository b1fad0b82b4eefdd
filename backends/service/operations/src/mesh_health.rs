//! Tests the mesh from each machine: handshakes, small packets, and packets that fill the MTU.

use crate::health::{Cause, PingTotals};
use crate::messages::Messages;
use crate::world::RealWorld;
use quorate_driver::StopRequests;
use quorate_hosts::LinkHealth;
use quorate_model::call::ApiError;
use quorate_model::graph::mesh_mtu;
use quorate_model::jump_nodes::ssh_addresses;
use quorate_model::mesh::MeshPeer;
use quorate_model::observation::Observation;
use quorate_model::resource::ResourceId;
use quorate_reconcile::engine::Engine;
use serde::Serialize;
use std::time::Duration;

/// A silent peer takes 3 s, and the login a few more. `quorate status` tests slower machines.
const CHECK_TIMEOUT: Duration = Duration::from_secs(30);
/// That time is allowed once for each group of this many machines, because SSH sessions are limited.
const MACHINES_PER_GROUP: usize = 32;

/// The results of one machine.
#[derive(Debug, Serialize)]
pub struct MeshStatus {
    /// The machine that has sent the packets.
    pub machine: ResourceId,
    /// Peers from which large packets come back.
    pub well: usize,
    /// Problems with other peers, in words.
    pub trouble: Vec<String>,
    /// The slowest round trip, in milliseconds.
    pub rtt_ms: Option<f64>,
    /// The oldest handshake, in seconds.
    pub handshake_s: Option<u64>,
}

/// Tests the mesh after an apply that converged, because a mesh that is set up may still lose large packets, or
/// all. Returns nothing if the test takes too long or is stopped.
pub(crate) async fn after_apply(
    world: &RealWorld,
    engine: &Engine,
    signals: &mut StopRequests,
    messages: Messages,
) -> Vec<MeshStatus> {
    let Some(seen) = engine.observation() else {
        return Vec::new();
    };
    let peers: Vec<_> = engine.journal_state().peers.values().cloned().collect();
    let groups = peers.len().div_ceil(MACHINES_PER_GROUP).max(1) as u32;
    tokio::select! {
        views = test_all(world, peers, seen) => views,
        _ = signals.recv() => Vec::new(),
        () = tokio::time::sleep(CHECK_TIMEOUT * groups) => {
            messages.line("warning: the mesh test timed out; `quorate status` runs it again");
            Vec::new()
        }
    }
}

/// Tests the mesh from every machine that has answered the observation.
async fn test_all(world: &RealWorld, peers: Vec<MeshPeer>, seen: &Observation) -> Vec<MeshStatus> {
    let mtu = mesh_mtu(&world.manifest);
    let addresses = ssh_addresses(&peers);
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
            Ok(links) => status_of(machine, &links),
            Err(error) => failed_test(machine, &error),
        });
    }
    views
}

/// The result of a machine on which the test has failed.
pub fn failed_test(machine: ResourceId, error: &ApiError) -> MeshStatus {
    MeshStatus {
        machine,
        well: 0,
        trouble: vec![error.to_string()],
        rtt_ms: None,
        handshake_s: None,
    }
}

/// What the pings through a tunnel show to be wrong, if anything.
pub fn cause(link: &LinkHealth) -> Option<Cause> {
    PingTotals::of([link]).cause()
}

/// Summarizes the tunnels of one machine.
pub fn status_of(machine: ResourceId, links: &[LinkHealth]) -> MeshStatus {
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
pub fn trouble(link: &LinkHealth) -> Option<String> {
    let what = match cause(link) {
        Some(Cause::Unreachable) => "no packet comes back",
        Some(Cause::Loss) => &format!("{} of {} pings are lost", link.pings_lost, link.pings_sent),
        Some(Cause::LargePackets) if link.pings_lost > 0 => {
            "all large and some small packets are lost"
        }
        Some(Cause::LargePackets) => "large packets are lost: the MTU is too large for the path",
        Some(Cause::Delay) => &format!("a round trip takes {} ms", link.min_rtt?.as_millis()),
        None if link.ping_ok.is_none() && link.handshake_age.is_none() => {
            "there was never a handshake"
        }
        _ => &format!("reached only through {}", link.detour.as_ref()?),
    };
    Some(format!("{}: {what}", link.machine))
}
