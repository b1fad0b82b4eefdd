//! Measures the mesh from one machine: handshakes, small packets, and packets that fill the MTU. The same job reads the
//! status of that machine's failover agent and load balancer.
//!
//! Does not decide what counts as healthy.

use crate::job::JobRunner;
use crate::links;
use crate::routes::{Relays, parse_relay};
use crate::{LIMIT, MachineAdapter, MachineJob};
use quorate_model::call::ApiError;
use quorate_model::mesh::MeshPeer;
use quorate_model::resource::ResourceId;
use std::collections::BTreeMap;
use std::net::Ipv4Addr;
use std::time::Duration;

const HEALTH: &str = include_str!("../scripts/health.sh");
const SERVING: &str = include_str!("../scripts/serving.sh");

/// With more peers than this, a machine sends fewer pings to each, so that the test itself causes no packet loss.
const FEW_PEERS: usize = 32;

/// Bytes of an IPv4 header without options and an ICMP echo header (RFC 791, RFC 792).
const PING_OVERHEAD: u16 = 28;

/// The state of one peer, measured from another machine.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct LinkHealth {
    /// The peer's machine.
    pub machine: ResourceId,
    /// The time since the last handshake. `None` if there was no handshake, or if the two peers use a relay node. A
    /// tunnel in use has a handshake every 2 minutes; an idle tunnel does not.
    pub handshake_age: Option<Duration>,
    /// Bytes received from the peer.
    pub rx: u64,
    /// Bytes sent to the peer.
    pub tx: u64,
    /// Whether the peer replies to small pings. `None` if the machine has no `ping`.
    pub ping_ok: Option<bool>,
    /// Whether the peer replies to pings that fill the mesh's MTU and must not be fragmented.
    pub ping_large_ok: Option<bool>,
    /// The average round trip of small packets.
    pub rtt: Option<Duration>,
    /// The shortest round trip of small packets, which a busy CPU hardly changes.
    pub min_rtt: Option<Duration>,
    /// The number of small pings that were sent.
    pub pings_sent: u32,
    /// The number of small pings that got no reply.
    pub pings_lost: u32,
    /// The relay node, if the failover agent routes around the direct tunnel. Between NATs, any relay node works.
    pub relay: Option<ResourceId>,
}

impl LinkHealth {
    /// Returns the state of a peer that has no measurements.
    #[must_use]
    pub fn unmeasured(machine: ResourceId) -> Self {
        Self {
            machine,
            handshake_age: None,
            rx: 0,
            tx: 0,
            ping_ok: None,
            ping_large_ok: None,
            rtt: None,
            min_rtt: None,
            pings_sent: 0,
            pings_lost: 0,
            relay: None,
        }
    }
}

/// The network as one machine sees it.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub struct NetworkReport {
    /// The state of the machine's peers.
    pub links: Vec<LinkHealth>,
    /// The failover agent's status as JSON. `None` if no agent runs, or if the agent is too old to write a status.
    pub agent_status: Option<String>,
    /// The number of healthy servers in each HAProxy backend that could be read.
    pub backends: BTreeMap<String, u32>,
}

impl<R: JobRunner> MachineAdapter<R> {
    /// Measures the peers of `machine`. `mtu` is the mesh's MTU, in bytes. Takes about 2 s if a peer does not reply.
    ///
    /// # Errors
    /// If the machine does not respond or has no mesh peer.
    pub async fn mesh_health(
        &self,
        machine: &ResourceId,
        peers: &[MeshPeer],
        mtu: u16,
        addresses: &[(ResourceId, Ipv4Addr)],
    ) -> Result<Vec<LinkHealth>, ApiError> {
        let report = self.network_report(machine, peers, peers, mtu, addresses);
        Ok(report.await?.links)
    }

    /// Reads the counters of all `peers`, and sends pings to those in `pinged`.
    ///
    /// # Errors
    /// As [`Self::mesh_health`].
    pub async fn network_report(
        &self,
        machine: &ResourceId,
        peers: &[MeshPeer],
        pinged: &[MeshPeer],
        mtu: u16,
        addresses: &[(ResourceId, Ipv4Addr)],
    ) -> Result<NetworkReport, ApiError> {
        let remote = self.machine(machine, addresses)?;
        let is_other = |peer: &&MeshPeer| peer.machine != *machine;
        let peers: Vec<_> = peers.iter().filter(is_other).collect();
        let pinged = pinged.iter().filter(is_other);
        let targets: Vec<_> = pinged.map(|peer| peer.address.to_string()).collect();
        let (pings, interval) = match targets.len() {
            ..=FEW_PEERS => ("20", "0.03"),
            _ => ("4", "0.15"),
        };
        let job = MachineJob::reading("measure the mesh", &[HEALTH, SERVING], LIMIT)
            .with("Q_PEERS", targets.join(" "))
            .with("Q_PINGS", pings.to_owned())
            .with("Q_INTERVAL", interval.to_owned())
            .with("Q_RUN", "/run".to_owned())
            .with("Q_LARGE", mtu.saturating_sub(PING_OVERHEAD).to_string());
        let output = remote.run(job).await?;
        let links = peers
            .iter()
            .map(|peer| peer_health(peer, &peers, &output.stdout));
        Ok(NetworkReport {
            links: links.collect(),
            agent_status: output.value("agent-status").map(str::to_owned),
            backends: output.stdout.lines().filter_map(parse_backend).collect(),
        })
    }
}

fn parse_backend(line: &str) -> Option<(String, u32)> {
    let (name, healthy) = line.strip_prefix("backend ")?.split_once(' ')?;
    Some((name.to_owned(), healthy.parse().ok()?))
}

/// Parses the measurements of one peer from the job's output. `peers` is used to look up its relay node.
fn peer_health(peer: &MeshPeer, peers: &[&MeshPeer], output: &str) -> LinkHealth {
    let facts = |name| {
        output
            .lines()
            .filter_map(move |line| line.strip_prefix(name)?.strip_prefix(' '))
    };
    let now: Option<u64> = facts("now").next().and_then(|now| now.parse().ok());
    let key = peer.key.to_string();
    let active = facts("live-peer")
        .filter_map(links::parse_active_peer)
        .find(|active| active.key == key);
    let handshake_s = active
        .as_ref()
        .map(|active| active.handshake_s)
        .filter(|at| *at > 0);
    let age = now.zip(handshake_s).map(|(now, at)| now.saturating_sub(at));
    let address = peer.address.to_string();
    let mut ping = facts("ping").map(|line| line.split(' ').collect::<Vec<_>>());
    // The fields: address, small pings sent, their replies, replies to large pings, minimum and average round trip.
    let ping = ping.find(|words| words.len() == 6 && words[0] == address);
    let count = |index: usize| ping.as_ref()?[index].parse::<u16>().ok().map(u32::from);
    let time = |index: usize| {
        let ms: f64 = ping.as_ref()?[index].parse().ok()?;
        Duration::try_from_secs_f64(ms / 1000.0).ok()
    };
    let pings_sent = count(1).unwrap_or(0);
    let relays: Relays = facts("detour").filter_map(parse_relay).collect();
    let relay_node = relays.get(&peer.address).filter(|_| active.is_some());
    let relay_node =
        relay_node.and_then(|relay_node| peers.iter().find(|it| it.address == *relay_node));
    LinkHealth {
        relay: relay_node.map(|relay_node| relay_node.machine.clone()),
        machine: peer.machine.clone(),
        handshake_age: age.map(Duration::from_secs),
        rx: active.as_ref().map_or(0, |active| active.received_bytes),
        tx: active.as_ref().map_or(0, |active| active.sent_bytes),
        ping_ok: count(2).map(|replies| replies > 0),
        ping_large_ok: count(3).map(|replies| replies > 0),
        min_rtt: time(4),
        rtt: time(5),
        pings_sent,
        pings_lost: pings_sent.saturating_sub(count(2).unwrap_or(0)),
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use quorate_model::mesh::MeshKey;

    fn peer(n: u8) -> MeshPeer {
        MeshPeer {
            machine: ResourceId::new(format!("shop/w/{n}")),
            key: MeshKey([n; 32]),
            address: Ipv4Addr::new(10, 88, 0, n),
            port: 51820,
            underlay: "a".to_owned(),
            dial_out: false,
            public: None,
            private: None,
            pods: None,
        }
    }

    #[test]
    fn peer_health_reads_handshakes_and_pings() {
        let output = format!(
            "now 1700000100\n\
             detour 10.88.0.2 10.88.0.4\n\
             ping 10.88.0.2 20 14 0 0.25 0.512\n\
             ping 10.88.0.3 20 0 0 - -\n\
             live-peer {}\t(none)\t192.0.2.2:51820\t10.88.0.2/32\t1700000070\t7\t8\toff\n\
             live-peer {}\t(none)\t(none)\t10.88.0.3/32\t0\t0\t9\t25\n",
            MeshKey([2; 32]),
            MeshKey([3; 32]),
        );
        let healthy = peer_health(&peer(2), &[&peer(4)], &output);
        assert_eq!(healthy.handshake_age, Some(Duration::from_secs(30)));
        assert_eq!((healthy.rx, healthy.tx), (7, 8));
        assert_eq!(
            (healthy.ping_ok, healthy.ping_large_ok),
            (Some(true), Some(false))
        );
        assert_eq!(healthy.rtt, Some(Duration::from_micros(512)));
        assert_eq!(healthy.min_rtt, Some(Duration::from_micros(250)));
        assert_eq!((healthy.pings_sent, healthy.pings_lost), (20, 6));
        let unreachable = peer_health(&peer(3), &[&peer(4)], &output);
        assert_eq!((unreachable.handshake_age, unreachable.rtt), (None, None));
        assert_eq!((unreachable.ping_ok, unreachable.tx), (Some(false), 9));
        assert_eq!(
            (healthy.relay, unreachable.relay),
            (Some(peer(4).machine), None)
        );
        let unseen = peer_health(&peer(4), &[&peer(4)], &output);
        assert_eq!((unseen.ping_ok, unseen.rx), (None, 0));
    }
}
