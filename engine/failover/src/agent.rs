//! The agent of one machine: which machines it pings and queries, and which it considers lost. All times are in ticks.
//!
//! The kernel replies to pings, so a machine whose agent has exited is not lost. Witnesses (the agents of control plane
//! nodes) ping all machines. Other agents ping one peer at a time, so that idle traffic grows only linearly with the
//! number of machines. An agent that gets no reply from a machine queries the witnesses and relay nodes for their
//! reports.

mod measurements;
mod reachability;
mod relays;
mod voting;

pub use measurements::PingKind;

use crate::ballot::{Avoidance, Ballot};
use crate::path::{PathWatch, SLOW_PROBE_AFTER, UNREACHABLE_AFTER};
use crate::quality::PathQuality;
use crate::settings::FailoverSettings;
use crate::witness::{ACTIVE_DURATION, Witness};
use litemap::LiteMap;
use relays::RelayRoute;
use serde::{Deserialize, Serialize};
use std::collections::{BTreeMap, BTreeSet};
use std::net::Ipv4Addr;

/// The interval between pings while all peers reply.
const PING_INTERVAL: u64 = 2;

/// After this many ticks without a reply from one peer, ping all peers: others may be unreachable too.
const ALERT_AFTER: u32 = 5;

/// After this many ticks without a reply, the agent has decided whether the peer is lost or needs a relay, so it
/// queries other agents less often.
const DECIDED_AFTER: u32 = 35;

/// The interval between queries before [`DECIDED_AFTER`], and after it.
const QUERY_INTERVAL: u64 = 5;
const SLOW_QUERY_INTERVAL: u64 = 20;

/// How long an agent pings all peers after [`ALERT_AFTER`] or a received query: longer than any query interval.
const ALERT_DURATION: u32 = 25;

/// How long a report is valid. This tolerates one missing response.
const REPORT_TTL: u32 = 45;

/// After this many ticks without a reply, connections to the machine are closed. Open connections survive shorter
/// outages and the switch to a relay.
const GONE_AFTER: u32 = 25;

/// The time until the witnesses agree that a machine is lost: the next ping, its timeout, and one query.
pub const DETECTION_TICKS: u64 = PING_INTERVAL + UNREACHABLE_AFTER as u64 + 1;

/// An agent's response to a query from another agent.
#[derive(Debug, Clone, PartialEq, Eq, Default, Serialize, Deserialize)]
pub struct AgentReport {
    /// The machines that the responding agent cannot reach, each with the number of ticks without a reply.
    #[serde(rename = "silent")]
    pub unreachable: BTreeMap<Ipv4Addr, u32>,
    /// The machines to which the responding agent can relay packets.
    pub reaches: BTreeSet<Ipv4Addr>,
}

/// The messages to send in one tick.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub struct AgentMessages {
    /// The sequence number of all pings of this tick, to be passed to [`FailoverAgent::record_reply`].
    pub sequence: u16,
    /// Pings of the mesh's MTU through the direct tunnel. Send these and `pod_pings` before the other pings.
    pub large_pings: Vec<Ipv4Addr>,
    /// Pings to pods, each as the address of the node and the address of the pod.
    pub pod_pings: Vec<(Ipv4Addr, Ipv4Addr)>,
    /// Witnesses to poll for their ballot (their vote on what to avoid), with one datagram in each direction.
    pub polls: Vec<Ipv4Addr>,
    /// Pings that take the same route as all other packets.
    pub pings: Vec<Ipv4Addr>,
    /// Pings that take the direct tunnel although other traffic is relayed.
    pub direct_pings: Vec<Ipv4Addr>,
    /// Agents to query for a report.
    pub queries: Vec<Ipv4Addr>,
}

/// An agent's assessment of a machine.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum PeerHealth {
    /// No reply from the machine is overdue.
    Responds,
    /// The machine is not lost, but traffic should avoid it: see [`Self::avoided_if`].
    Avoided,
    /// A reply from the machine is overdue, but no majority of the witnesses considers the machine lost.
    Unknown,
    /// Neither this agent nor a majority of the witnesses can reach the machine. New connections should avoid it.
    Lost,
    /// The machine has been lost for so long that open connections should be closed too.
    Gone,
}

impl PeerHealth {
    /// Returns `Avoided` if `is_avoided` is true and the machine is not lost; otherwise returns `self`.
    #[must_use]
    pub fn avoided_if(self, is_avoided: bool) -> Self {
        match self {
            // The replies from a degraded provider are often late, so `Unknown` counts too.
            Self::Responds | Self::Unknown if is_avoided => Self::Avoided,
            other => other,
        }
    }

    /// Whether the machine is lost or gone.
    #[must_use]
    pub fn is_lost(self) -> bool {
        self >= Self::Lost
    }
}

/// What the agent knows about another machine.
#[derive(Debug, Clone, Default)]
struct Peer {
    /// False if the peer and this machine are behind different NATs.
    has_tunnel: bool,
    /// The relay node that the mesh links use if there is no tunnel.
    default_relay: Option<Ipv4Addr>,
    path: PathWatch,
    relay: Option<RelayRoute>,
    /// The peer's last report, with its age.
    report: Option<(AgentReport, u32)>,
    /// Whether the peer was lost at the previous tick.
    was_lost: bool,
    /// When traffic last returned from a relay to the direct tunnel.
    relay_ended_at: Option<u64>,
    /// Whether the peer has failed to follow a witness's current order to use a relay.
    ignores_order: bool,
    /// The measured loss and delay of the path. Only witnesses use this field and the following ones.
    quality: PathQuality,
    /// The address of the pod that is pinged to check the pod network of the peer's node.
    probe_pod: Option<Ipv4Addr>,
    /// The peer's agent is known to poll ballots until this tick.
    polls_until: u64,
    /// Whether the peer is lost or avoided.
    is_out_of_service: bool,
    /// When the peer last returned to service.
    returned_at: Option<u64>,
}

impl Peer {
    /// The kind of ping from which the quality of the path is measured.
    fn measured_kind(&self) -> PingKind {
        if self.relay.is_some() && self.has_tunnel {
            PingKind::Direct
        } else {
            PingKind::Routed
        }
    }

    /// Whether a witness has its first measurements of the path, and they show nothing unusual.
    fn is_measured(&self) -> bool {
        let quality = &self.quality;
        quality.baseline_round_trip.is_some()
            && quality.recent().gaps == 0.0
            && !quality.is_suspect()
            && (self.probe_pod.is_none() || quality.pod.has_succeeded)
    }
}

/// The agent of one machine.
#[derive(Debug, Clone)]
pub struct FailoverAgent {
    settings: FailoverSettings,
    peers: LiteMap<Ipv4Addr, Peer>,
    /// The peers in the order in which they are pinged, shuffled so that no provider waits long for a ping.
    ping_order: Vec<Ipv4Addr>,
    ticks: u64,
    /// The remaining ticks during which the agent pings all peers.
    alert_ticks: u32,
    /// The ticks that a simulation has skipped.
    skipped_ticks: u64,
    witness: Witness,
    /// The number of ready pods on each node.
    ready_pods: BTreeMap<Ipv4Addr, u32>,
    /// The ballot of each other witness, with the tick at which it arrived.
    ballots: BTreeMap<Ipv4Addr, (Ballot, u64)>,
    avoidance: Avoidance,
}

impl FailoverAgent {
    /// Creates an agent without peers.
    #[must_use]
    pub fn new(settings: FailoverSettings) -> Self {
        Self {
            settings,
            peers: LiteMap::new(),
            ping_order: Vec::new(),
            ticks: 0,
            alert_ticks: ALERT_DURATION,
            skipped_ticks: 0,
            witness: Witness::default(),
            ready_pods: BTreeMap::new(),
            ballots: BTreeMap::new(),
            avoidance: Avoidance::default(),
        }
    }

    fn now(&self) -> u64 {
        self.ticks + self.skipped_ticks
    }

    /// Replaces the settings, and keeps all measurements.
    pub fn set_settings(&mut self, settings: FailoverSettings) {
        self.settings = settings;
    }

    /// Sets the other machines of the mesh, each with whether there is a tunnel to it.
    pub fn set_peers(&mut self, peers: impl IntoIterator<Item = (Ipv4Addr, bool)>) {
        let mut previous = std::mem::take(&mut self.peers);
        for (address, has_tunnel) in peers {
            let peer = previous.remove(&address).unwrap_or_default();
            self.peers.insert(address, Peer { has_tunnel, ..peer });
        }
        for (_, peer) in &mut self.peers {
            peer.relay
                .take_if(|it| previous.contains_key(&it.relay_node));
        }
        let own = self.settings.address;
        self.ping_order = self.peers.keys().copied().collect();
        self.ping_order
            .sort_by_key(|peer| address_hash([own, *peer]));
    }

    /// Whether this agent is a witness.
    #[must_use]
    pub fn is_witness(&self) -> bool {
        self.settings.witnesses.contains(&self.settings.address)
    }

    /// Advances the agent by one tick, and returns the messages to send.
    pub fn tick(&mut self) -> AgentMessages {
        self.ticks += 1;
        self.alert_ticks = self.alert_ticks.saturating_sub(1);
        for (_, peer) in &mut self.peers {
            peer.path.tick();
            if peer.path.unreachable_for() == ALERT_AFTER {
                self.alert_ticks = ALERT_DURATION;
            }
            peer.report.take_if(|(_, age)| {
                *age += 1;
                *age > REPORT_TTL || peer.path.is_unreachable()
            });
        }
        if self.settings.measures() {
            self.vote();
        }
        self.count_ballots();
        let mut messages = AgentMessages {
            sequence: self.ticks as u16,
            direct_pings: self.update_relays(),
            pings: self.pings(),
            queries: self.queries(),
            polls: self.polls(),
            ..AgentMessages::default()
        };
        if self.settings.measures() {
            self.measure(&mut messages);
        }
        messages
    }

    fn pings(&mut self) -> Vec<Ipv4Addr> {
        let is_ping_tick = self.ticks.is_multiple_of(PING_INTERVAL);
        let to_all = self.alert_ticks > 0 || self.is_witness();
        let slot = (self.ticks / PING_INTERVAL).checked_rem(self.ping_order.len() as u64);
        let next = slot.map(|slot| self.ping_order[slot as usize]);
        let mut pings = Vec::new();
        for (address, peer) in &mut self.peers {
            let is_watched = to_all || peer.relay.is_some() || next == Some(*address);
            if peer.path.needs_ping() || (is_ping_tick && is_watched) {
                peer.path.record_ping();
                pings.push(*address);
            }
        }
        pings
    }

    fn queries(&mut self) -> Vec<Ipv4Addr> {
        let lost: BTreeSet<Ipv4Addr> = self.lost().collect();
        let is_witness = self.is_witness();
        let (mut query_witnesses, mut query_relays, mut has_new_loss) = (false, false, false);
        for (address, peer) in &mut self.peers {
            let (unreachable_for, is_lost) = (peer.path.unreachable_for(), lost.contains(address));
            has_new_loss |= is_lost && !peer.was_lost;
            peer.was_lost = is_lost;
            let is_due = match unreachable_for {
                ..UNREACHABLE_AFTER => continue,
                UNREACHABLE_AFTER..DECIDED_AFTER => self.ticks.is_multiple_of(QUERY_INTERVAL),
                DECIDED_AFTER.. => self.ticks.is_multiple_of(SLOW_QUERY_INTERVAL),
            };
            query_witnesses |= is_due || (is_witness && !is_lost && unreachable_for < GONE_AFTER);
            query_relays |= is_due;
        }
        let default_relays = self.awaited_relay_nodes();
        let queried = self.peers.iter().filter(|(address, peer)| {
            // A query makes an agent ping all machines, so all agents learn of a loss at once.
            let is_queried = (is_witness && has_new_loss)
                || (query_witnesses && self.settings.witnesses.contains(address))
                || (query_relays && self.settings.relay_nodes.contains(address))
                || default_relays.contains(*address);
            is_queried && !peer.path.is_unreachable()
        });
        queried.map(|(address, _)| *address).collect()
    }

    /// Responds to a query from another agent.
    pub fn handle_query(&mut self) -> AgentReport {
        self.alert_ticks = ALERT_DURATION;
        let unreachable = self.peers.iter().filter(|(_, it)| it.path.is_unreachable());
        let relay_targets = self.peers.iter().filter(|(_, it)| it.can_be_relayed_to());
        AgentReport {
            unreachable: unreachable
                .map(|(at, it)| (*at, it.path.unreachable_for()))
                .collect(),
            reaches: relay_targets.map(|(address, _)| *address).collect(),
        }
    }

    /// Records another agent's response to a query.
    pub fn record_report(&mut self, from: Ipv4Addr, report: AgentReport) {
        if let Some(peer) = self.peers.get_mut(&from) {
            peer.report = Some((report, 0));
        }
    }

    fn report_of(&self, from: Ipv4Addr, max_age: u32) -> Option<&AgentReport> {
        let (report, age) = self.peers.get(&from)?.report.as_ref()?;
        (*age <= max_age).then_some(report)
    }

    /// Returns the machines that this agent cannot reach, regardless of what the witnesses report.
    pub fn unreachable(&self) -> impl Iterator<Item = Ipv4Addr> {
        let unreachable = self.peers.iter().filter(|(_, it)| it.path.is_unreachable());
        unreachable.map(|(address, _)| *address)
    }

    /// Returns the witnesses among which work can be divided: those that are reachable and not avoided. While a machine
    /// is lost, witnesses query each other, so a witness without a report has no running agent and is excluded.
    #[must_use]
    pub fn working_witnesses(&self) -> Vec<Ipv4Addr> {
        let has_loss = self.lost().next().is_some();
        let is_working =
            |peer: &Peer| !peer.path.is_unreachable() && (!has_loss || peer.report.is_some());
        let witnesses = self.settings.witnesses.iter().copied();
        witnesses
            .filter(|it| !self.avoidance.machines.contains_key(it))
            .filter(|it| *it == self.settings.address || self.peers.get(it).is_some_and(is_working))
            .collect()
    }

    /// Whether no reply is overdue, no traffic is relayed, and no machine is known to be degraded.
    #[must_use]
    pub fn is_at_rest(&self) -> bool {
        let mut peers = self.peers.values();
        peers.all(|peer| !peer.path.is_overdue() && peer.relay.is_none())
            && (!self.settings.measures()
                || (self.witness.is_at_rest() && self.peers.values().all(Peer::is_measured)))
            && self.avoidance.machines.is_empty()
    }

    /// Returns how many ticks must pass without a path change or a new decision before the agent's decisions are
    /// stable. Only the timed decisions of [`Self::ticks_until_return`] can follow after that.
    #[must_use]
    pub fn settling_ticks(&self) -> u64 {
        let voting = if self.witness.is_at_rest() && self.avoidance.machines.is_empty() {
            0
        } else {
            ACTIVE_DURATION
        };
        u64::from(SLOW_PROBE_AFTER) + voting + PING_INTERVAL * self.ping_order.len() as u64
    }
}

/// Returns a hash of the addresses, used as a pseudorandom sort key or time offset. Agents of different releases must
/// compute the same value.
fn address_hash<const N: usize>(addresses: [Ipv4Addr; N]) -> u64 {
    addresses.iter().fold(0, |hash: u64, address| {
        let hash = (hash ^ u64::from(address.to_bits())).wrapping_mul(0x9E37_79B9_7F4A_7C15);
        hash ^ hash >> 29
    })
}

#[cfg(test)]
mod tests;
