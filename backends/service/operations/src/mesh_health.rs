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

/// An unreachable peer takes 3 s to test, and the login a few more. Slower machines are left to `quorate status`.
const CHECK_TIMEOUT: Duration = Duration::from_secs(30);
/// `CHECK_TIMEOUT` is allowed once for each group of this many machines, because SSH sessions are limited.
const MACHINES_PER_GROUP: usize = 32;

/// The results of one machine.
#[derive(Debug, Serialize)]
pub struct MeshStatus {
    /// The machine that has sent the packets.
    pub machine: ResourceId,
    /// The number of peers whose tunnels have no problem, even with large packets.
    #[serde(rename = "well")]
    pub healthy_peers: usize,
    /// Descriptions of the problems with the other peers.
    pub trouble: Vec<String>,
    /// The longest round-trip time, in milliseconds.
    pub rtt_ms: Option<f64>,
    /// The age of the oldest handshake, in seconds.
    pub handshake_s: Option<u64>,
}

/// Tests the mesh after an apply that converged, because a configured mesh may still lose large packets, or all
/// packets. Returns no results if the test times out or is stopped.
pub(crate) async fn after_apply(
    world: &RealWorld,
    engine: &Engine,
    signals: &mut StopRequests,
    messages: Messages,
) -> Vec<MeshStatus> {
    let Some(observed) = engine.observation() else {
        return Vec::new();
    };
    let peers: Vec<_> = engine.journal_state().peers.values().cloned().collect();
    let groups = peers.len().div_ceil(MACHINES_PER_GROUP).max(1) as u32;
    tokio::select! {
        statuses = test_all(world, peers, observed) => statuses,
        _ = signals.recv() => Vec::new(),
        () = tokio::time::sleep(CHECK_TIMEOUT * groups) => {
            messages.line("warning: the mesh test timed out; `quorate status` runs it again");
            Vec::new()
        }
    }
}

/// Tests the mesh from every machine that responded to the observation.
async fn test_all(
    world: &RealWorld,
    peers: Vec<MeshPeer>,
    observed: &Observation,
) -> Vec<MeshStatus> {
    let mtu = mesh_mtu(&world.manifest);
    let addresses = ssh_addresses(&peers);
    let reachable = peers.iter().filter(|peer| observed.responds(&peer.machine));
    let requests = reachable.map(|peer| {
        let (hosts, machine) = (world.hosts.clone(), peer.machine.clone());
        let (peers, addresses) = (peers.clone(), addresses.clone());
        tokio::spawn(async move {
            let health = hosts.mesh_health(&machine, &peers, mtu, &addresses).await;
            (machine, health)
        })
    });
    let mut statuses = Vec::new();
    for request in requests.collect::<Vec<_>>() {
        let (machine, health) = request.await.expect("the question does not panic");
        statuses.push(match health {
            Ok(links) => status_of(machine, &links),
            Err(error) => failed_test(machine, &error),
        });
    }
    statuses
}

/// The result of a machine on which the test has failed.
pub fn failed_test(machine: ResourceId, error: &ApiError) -> MeshStatus {
    MeshStatus {
        machine,
        healthy_peers: 0,
        trouble: vec![error.to_string()],
        rtt_ms: None,
        handshake_s: None,
    }
}

/// The symptom that the pings through a tunnel show, if any.
pub fn cause(link: &LinkHealth) -> Option<Cause> {
    PingTotals::of([link]).cause()
}

/// Summarizes the tunnels of one machine.
pub fn status_of(machine: ResourceId, links: &[LinkHealth]) -> MeshStatus {
    let ms = |rtt: Duration| rtt.as_secs_f64() * 1e3;
    let longest_rtt = links.iter().filter_map(|link| link.rtt).max();
    let oldest_handshake = links.iter().filter_map(|link| link.handshake_age).max();
    let trouble: Vec<_> = links.iter().filter_map(describe_problem).collect();
    MeshStatus {
        machine,
        healthy_peers: links.len() - trouble.len(),
        trouble,
        rtt_ms: longest_rtt.map(ms),
        handshake_s: oldest_handshake.map(|age| age.as_secs()),
    }
}

/// Describes the problem with a tunnel, if any.
pub fn describe_problem(link: &LinkHealth) -> Option<String> {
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
        _ => &format!("reached only through {}", link.relay.as_ref()?),
    };
    Some(format!("{}: {what}", link.machine))
}
