//! Measures the mesh from one machine: handshakes, small packets, and packets that fill the MTU.
//!
//! Does not decide what counts as healthy.

use crate::job::JobRunner;
use crate::links;
use crate::routes::{Relays, parse_relay};
use crate::{LIMIT, MachineAdapter, MachineJob};
use quorate_model::call::ApiError;
use quorate_model::mesh::MeshPeer;
use quorate_model::resource::ResourceId;
use std::net::Ipv4Addr;
use std::time::Duration;

const HEALTH: &str = include_str!("../scripts/health.sh");

/// Bytes of an IPv4 header without options and an ICMP echo header (RFC 791, RFC 792).
const PING_OVERHEAD: u16 = 28;

/// The state of one peer, measured from another machine.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct LinkHealth {
    /// The peer's machine.
    pub machine: ResourceId,
    /// The time since the last handshake. None: there was none, or the two peers use a relay node. A
    /// tunnel in use has a handshake every 2 minutes; an idle one has not.
    pub handshake_age: Option<Duration>,
    /// Bytes received from it.
    pub rx: u64,
    /// Bytes sent to it.
    pub tx: u64,
    /// Whether it answers small packets; none if the machine has no `ping`.
    pub ping_ok: Option<bool>,
    /// Whether it answers packets that fill the mesh's MTU and must not be fragmented.
    pub ping_large_ok: Option<bool>,
    /// The average round trip of small packets.
    pub rtt: Option<Duration>,
    /// The relay node, if the failover agent routes around their tunnel. Between NATs, any relay node will do.
    pub detour: Option<ResourceId>,
}

impl<R: JobRunner> MachineAdapter<R> {
    /// Measures the peers of `machine`. `mtu` is the mesh's, in bytes. Takes about 3 s if a peer
    /// does not answer.
    ///
    /// # Errors
    /// If the machine does not answer or has no mesh peer.
    pub async fn mesh_health(
        &self,
        machine: &ResourceId,
        peers: &[MeshPeer],
        mtu: u16,
        addresses: &[(ResourceId, Ipv4Addr)],
    ) -> Result<Vec<LinkHealth>, ApiError> {
        let at = self.machine(machine, addresses)?;
        let peers: Vec<_> = peers
            .iter()
            .filter(|peer| peer.machine != *machine)
            .collect();
        let list: Vec<_> = peers.iter().map(|peer| peer.address.to_string()).collect();
        let job = MachineJob::reading("measure the mesh", &[HEALTH], LIMIT)
            .with("Q_PEERS", list.join(" "))
            .with("Q_LARGE", mtu.saturating_sub(PING_OVERHEAD).to_string());
        let output = at.run(job).await?.stdout;
        Ok(peers
            .iter()
            .map(|peer| peer_health(peer, &peers, &output))
            .collect())
    }
}

fn peer_health(peer: &MeshPeer, all: &[&MeshPeer], output: &str) -> LinkHealth {
    let facts = |name| {
        output
            .lines()
            .filter_map(move |line| line.strip_prefix(name)?.strip_prefix(' '))
    };
    let now: Option<u64> = facts("now").next().and_then(|now| now.parse().ok());
    let key = peer.key.to_string();
    let live = facts("live-peer")
        .filter_map(links::parse_active_peer)
        .find(|live| live.key == key);
    let shaken = live
        .as_ref()
        .map(|live| live.handshake_s)
        .filter(|at| *at > 0);
    let age = now.zip(shaken).map(|(now, at)| now.saturating_sub(at));
    let address = peer.address.to_string();
    let mut ping = facts("ping").map(|line| line.split(' ').collect::<Vec<_>>());
    let ping = ping.find(|words| words.len() == 4 && words[0] == address);
    let got = |place: usize| ping.as_ref().map(|words| words[place] != "0");
    let rtt_ms: Option<f64> = ping.as_ref().and_then(|words| words[3].parse().ok());
    let relays: Relays = facts("detour").filter_map(parse_relay).collect();
    let relay_node = relays.get(&peer.address).filter(|_| live.is_some());
    let relay_node =
        relay_node.and_then(|relay_node| all.iter().find(|it| it.address == *relay_node));
    LinkHealth {
        detour: relay_node.map(|relay_node| relay_node.machine.clone()),
        machine: peer.machine.clone(),
        handshake_age: age.map(Duration::from_secs),
        rx: live.as_ref().map_or(0, |live| live.received),
        tx: live.as_ref().map_or(0, |live| live.sent),
        ping_ok: got(1),
        ping_large_ok: got(2),
        rtt: rtt_ms.and_then(|ms| Duration::try_from_secs_f64(ms / 1000.0).ok()),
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
             ping 10.88.0.2 3 0 0.512\n\
             ping 10.88.0.3 0 0 -\n\
             live-peer {}\t(none)\t192.0.2.2:51820\t10.88.0.2/32\t1700000070\t7\t8\toff\n\
             live-peer {}\t(none)\t(none)\t10.88.0.3/32\t0\t0\t9\t25\n",
            MeshKey([2; 32]),
            MeshKey([3; 32]),
        );
        let well = peer_health(&peer(2), &[&peer(4)], &output);
        assert_eq!(well.handshake_age, Some(Duration::from_secs(30)));
        assert_eq!((well.rx, well.tx), (7, 8));
        assert_eq!(
            (well.ping_ok, well.ping_large_ok),
            (Some(true), Some(false))
        );
        assert_eq!(well.rtt, Some(Duration::from_micros(512)));
        let silent = peer_health(&peer(3), &[&peer(4)], &output);
        assert_eq!((silent.handshake_age, silent.rtt), (None, None));
        assert_eq!((silent.ping_ok, silent.tx), (Some(false), 9));
        assert_eq!((well.detour, silent.detour), (Some(peer(4).machine), None));
        let unseen = peer_health(&peer(4), &[&peer(4)], &output);
        assert_eq!((unseen.ping_ok, unseen.rx), (None, 0));
    }
}
