//! The simulated network: how long a packet currently takes from one endpoint to another.
//!
//! Between any two endpoints there is a link in each direction, with delay, jitter, loss and faults. A packet's outcome
//! depends on the link's state when the packet is sent. This module does not depend on what packets carry, or on
//! whether a process listens at the other end.

mod connections;
mod faults;
mod flow;
mod mesh;
mod paths;
mod relay_nodes;
mod relays;
mod tcp;

pub use faults::{LinkEffect, NetFaultId};
pub use flow::FlowLimits;
pub use tcp::{CallBytes, FULL_PACKET, SMALL_PACKET, call_round_trips};

use crate::ids::EndpointId;
use faults::{FaultyLinks, NetFaults};
use paths::PathLengths;
use quorate_manifest::manifest::ProviderKind;
use quorate_manifest::time::{Span, Time};
use quorate_model::catalog::Distances;
use quorate_model::random::{Seed, SeededRng, below, hash_name, mix};
use std::collections::BTreeMap;
use tcp::{MAX_DELAY, RTO_MIN};

/// The location of an endpoint.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub struct EndpointLocation {
    /// The provider instance; empty for an endpoint outside the cluster's providers.
    pub provider: String,
    /// The kind of provider.
    pub kind: ProviderKind,
    /// The region.
    pub region: String,
    /// The zone.
    pub zone: String,
}

/// An endpoint of the network. [`SimNet::add`] numbers endpoints from 0.
#[derive(Debug, Clone)]
pub struct NetEndpoint {
    /// A name that is the same in every run: it keys the random streams.
    pub name: String,
    /// The endpoint's location; `None` if it has a fixed `distance` instead.
    pub location: Option<EndpointLocation>,
    /// For endpoints without a location: the round-trip time to any other endpoint.
    pub distance: Span,
    /// Whether the endpoint is part of the mesh, so that packets to other peers go through tunnels.
    pub meshed: bool,
    /// Whether the endpoint accepts no inbound connections.
    pub behind_nat: bool,
}

impl NetEndpoint {
    /// Whether this is a machine that was created without a public address.
    #[must_use]
    #[inline]
    pub fn is_private(&self) -> bool {
        let is_created = |location: &EndpointLocation| location.kind != ProviderKind::Static;
        self.behind_nat && self.location.as_ref().is_some_and(is_created)
    }
}

/// The link index for a pair of endpoints between which no packet was sent yet.
const NO_LINK: u32 = u32::MAX;

/// The network's data for one endpoint.
#[derive(Debug, Clone)]
struct EndpointLinks {
    /// The index of the endpoint's location in [`PathLengths`].
    location: usize,
    name_hash: u64,
    /// The index of the link to each other endpoint, or [`NO_LINK`]. The list is shorter if the last endpoints have no
    /// link.
    to: Vec<u32>,
}

/// A link in one direction.
#[derive(Debug, Clone)]
struct NetLink {
    /// The latency in this direction; `reverse` is the latency of the opposite direction.
    path: paths::PathLength,
    rng: SeededRng,
    /// The [`SimNet::version`] in which the link was found to be *plain*: direct, open and without a fault.
    plain_version: u64,
    reverse: paths::PathLength,
    /// The version in which both directions were found to be plain.
    both_plain_version: u64,
}

/// A link and its reverse link, both direct, open and without a fault.
#[derive(Debug, Clone, Copy)]
pub(crate) struct PlainTrip<'a>(&'a NetLink);

impl PlainTrip<'_> {
    /// The round-trip time for these random bits. The first two quarters of the bits determine one jitter each.
    #[inline(always)]
    pub(crate) fn time(self, bits: u64) -> Span {
        let NetLink { path, reverse, .. } = self.0;
        let jitters = below(bits, path.jitter.0) + below(bits << 16, reverse.jitter.0);
        Span(path.delay.0 + reverse.delay.0 + jitters)
    }

    /// An upper bound for the round-trip time.
    #[inline(always)]
    pub(crate) fn longest(self) -> Span {
        let NetLink { path, reverse, .. } = self.0;
        Span(path.delay.0 + path.jitter.0 + reverse.delay.0 + reverse.jitter.0)
    }
}

/// The network. A link is created when its first packet is sent, because most pairs of a large cluster never need one.
#[derive(Debug, Clone)]
pub struct SimNet {
    seed: Seed,
    paths: PathLengths,
    endpoints: Vec<NetEndpoint>,
    links_of: Vec<EndpointLinks>,
    links: Vec<NetLink>,
    faults: NetFaults,
    /// The links of cuts that have ended, but whose mesh handshakes may still be in progress.
    reopened: Vec<FaultyLinks>,
    /// The time at which the last of these handshakes completes.
    handshakes_until: Time,
    /// The relay nodes between peers behind different NATs.
    relay_nodes: relay_nodes::NatRelays,
    /// The relay node that a failover agent has chosen, by sender and receiver.
    relays: BTreeMap<(EndpointId, EndpointId), EndpointId>,
    /// Counts the changes of faults, relay nodes and relays, starting at 1.
    version: u64,
    /// See [`Self::take_change`].
    has_changed: bool,
}

impl SimNet {
    /// A network without endpoints.
    #[must_use]
    pub fn new(seed: Seed, distances: Distances) -> Self {
        // In each run, all latencies from the catalogue are scaled by one random factor between 0.9 and 1.1.
        let stretch_permille = 900 + seed.stream("net", "stretch").below(201);
        Self {
            seed,
            paths: PathLengths::new(distances, stretch_permille),
            endpoints: Vec::new(),
            links_of: Vec::new(),
            links: Vec::new(),
            faults: NetFaults::default(),
            reopened: Vec::new(),
            handshakes_until: Time::ZERO,
            relay_nodes: relay_nodes::NatRelays::default(),
            relays: BTreeMap::new(),
            version: 1,
            has_changed: false,
        }
    }

    /// Increments the version, so that no link is known to be plain any more.
    fn invalidate_links(&mut self) {
        self.version += 1;
        self.has_changed = true;
    }

    /// Whether faults, relay nodes or relays may have changed since the last call.
    #[inline]
    pub(crate) fn take_change(&mut self) -> bool {
        std::mem::take(&mut self.has_changed)
    }

    /// Sets a measured round-trip time between the machines of two providers, or within one provider.
    ///
    /// # Panics
    /// If a fault has already been injected.
    pub fn set_measured_rtt(&mut self, between: (&str, &str), rtt: Span) {
        assert!(
            self.faults.never_had_faults(),
            "paths are measured before faults"
        );
        self.paths.set_measured_rtt(between, rtt);
        // Discard all links, so that they are recreated with the new paths.
        self.links.clear();
        self.links_of.iter_mut().for_each(|links| links.to.clear());
    }

    /// The factor by which this run scales the catalogue's latencies, in thousandths.
    #[must_use]
    pub fn stretch_permille(&self) -> u64 {
        self.paths.stretch_permille()
    }

    /// Adds an endpoint that is on neither side of any active fault.
    pub fn add(&mut self, endpoint: NetEndpoint) -> EndpointId {
        self.add_under_faults(endpoint, |_| [false; 2])
    }

    /// Adds an endpoint. For each active fault, `sides` returns whether the endpoint is among its senders, and whether
    /// it is among its receivers.
    pub fn add_under_faults(
        &mut self,
        endpoint: NetEndpoint,
        sides: impl Fn(NetFaultId) -> [bool; 2],
    ) -> EndpointId {
        self.faults.add_endpoint(sides);
        self.links_of.push(EndpointLinks {
            location: self.paths.location_index(&endpoint),
            name_hash: hash_name(&endpoint.name),
            to: Vec::new(),
        });
        self.endpoints.push(endpoint);
        EndpointId::at(self.endpoints.len() - 1)
    }

    /// The endpoint with this ID.
    #[must_use]
    pub fn endpoint(&self, id: EndpointId) -> &NetEndpoint {
        &self.endpoints[usize::from(id)]
    }

    /// All endpoints, ordered by ID.
    pub fn endpoints(&self) -> impl Iterator<Item = (EndpointId, &NetEndpoint)> {
        self.endpoints
            .iter()
            .enumerate()
            .map(|(index, endpoint)| (EndpointId::at(index), endpoint))
    }

    /// The latency of a packet that is sent now; `None` if it never arrives. TCP retransmits a lost packet, which only
    /// adds delay.
    #[inline(always)]
    pub fn packet_delay(&mut self, now: Time, from: EndpointId, to: EndpointId) -> Option<Span> {
        let Some(index) = self.plain_link(from, to) else {
            return self.routed_delay(now, from, to);
        };
        let NetLink { path, rng, .. } = &mut self.links[index];
        Some(Span(path.delay.0 + rng.below(path.jitter.0 + 1)))
    }

    /// Like [`Self::packet_delay`], for a packet and its response.
    #[inline(always)]
    pub fn round_trip(&mut self, now: Time, from: EndpointId, to: EndpointId) -> Option<Span> {
        let link = self
            .link_index(from, to)
            .and_then(|index| self.links.get_mut(index));
        let Some(link) = link.filter(|link| link.both_plain_version == self.version) else {
            return self.routed_round_trip(now, from, to);
        };
        let bits = link.rng.bits();
        Some(PlainTrip(link).time(bits))
    }

    /// The round trip between two endpoints, if it is known to involve no fault, relay node or relay.
    #[inline(always)]
    pub(crate) fn plain_trip(&self, from: EndpointId, to: EndpointId) -> Option<PlainTrip<'_>> {
        let link = self.links.get(self.link_index(from, to)?)?;
        (link.both_plain_version == self.version).then_some(PlainTrip(link))
    }

    #[inline(never)]
    fn routed_round_trip(&mut self, now: Time, from: EndpointId, to: EndpointId) -> Option<Span> {
        let outbound = self.packet_delay(now, from, to);
        let inbound = self.packet_delay(now, to, from);
        if let (Some(link), Some(_)) = (self.plain_link(from, to), self.plain_link(to, from)) {
            self.links[link].both_plain_version = self.version;
        }
        Some(outbound? + inbound?)
    }

    /// The index of a link that is known to be direct, open and without a fault. Most packets take such a link.
    #[inline(always)]
    fn plain_link(&self, from: EndpointId, to: EndpointId) -> Option<usize> {
        let index = self.link_index(from, to)?;
        (self.links.get(index)?.plain_version == self.version).then_some(index)
    }

    /// The index of a link. If there is no such link, returns `None` or an index that is out of range.
    #[inline(always)]
    fn link_index(&self, from: EndpointId, to: EndpointId) -> Option<usize> {
        Some(*self.links_of[usize::from(from)].to.get(usize::from(to))? as usize)
    }

    #[inline(never)]
    fn routed_delay(&mut self, now: Time, from: EndpointId, to: EndpointId) -> Option<Span> {
        if self.is_relayed(from, to) {
            let relay = self.open_relay(now, from, to)?;
            return Some(self.direct_delay(now, from, relay)? + self.direct_delay(now, relay, to)?);
        }
        match self.relay_node_between(from, to) {
            Some(relay) => self.delay_through(now, [from, relay, to]),
            None => {
                let delay = self.direct_delay(now, from, to)?;
                let (from, to) = (usize::from(from), usize::from(to));
                if !self.faults.affects(from, to) {
                    self.link(from, to).plain_version = self.version;
                }
                Some(delay)
            }
        }
    }

    fn direct_delay(&mut self, now: Time, from: EndpointId, to: EndpointId) -> Option<Span> {
        let (from, to) = (usize::from(from), usize::from(to));
        if !self.is_link_open(now, from, to) {
            return None;
        }
        let effect = self.faults.added_delay(from, to);
        let loss = self.faults.loss(from, to, SMALL_PACKET);
        let NetLink { path, rng, .. } = self.link(from, to);
        let jitter = rng.below((path.jitter + effect.jitter).0 + 1);
        let mut delay = path.delay + effect.add + Span(jitter);
        if loss > 0 {
            let mut timeout = RTO_MIN;
            while rng.below(1_000) < u64::from(loss) {
                delay += timeout;
                timeout += timeout;
                if timeout > MAX_DELAY {
                    return None;
                }
            }
        }
        Some(delay)
    }

    /// Whether a TCP connection in this direction has stalled because no acknowledgement comes back. After its
    /// retransmission timeout, such a connection sends nothing but its oldest segment (RFC 6298, 5.4; RFC 5681, 3.1).
    #[must_use]
    #[inline(always)]
    pub fn is_stalled(&self, now: Time, from: EndpointId, to: EndpointId) -> bool {
        let is_undisturbed = self.faults.is_empty() && !self.has_relays();
        !is_undisturbed
            && self.plain_link(to, from).is_none()
            && self.acks_are_missing(now, from, to)
    }

    #[inline(never)]
    fn acks_are_missing(&self, now: Time, from: EndpointId, to: EndpointId) -> bool {
        if self.is_relayed(from, to) {
            return self.open_relay(now, to, from).is_none();
        }
        let (from, to) = (usize::from(to), usize::from(from));
        if !self.faults.is_cut(from, to) {
            return false;
        }
        let ack_delay = self.path(from, to).delay + self.faults.added_delay(from, to).add;
        now.since(self.faults.history(from, to).cut_at) >= RTO_MIN + ack_delay + ack_delay
    }

    /// Whether packets pass in this direction. Draws no random numbers.
    #[must_use]
    #[inline]
    pub fn is_open(&self, now: Time, from: EndpointId, to: EndpointId) -> bool {
        self.plain_link(from, to).is_some() || self.has_open_route(now, from, to)
    }

    /// Like [`Self::is_open`], for both directions.
    #[must_use]
    #[inline(always)]
    pub fn is_open_both_ways(&self, now: Time, a: EndpointId, b: EndpointId) -> bool {
        let is_undisturbed =
            !self.is_disturbed(now) && !self.has_relays() && !self.has_relay_nodes();
        is_undisturbed || self.has_open_routes(now, a, b)
    }

    #[inline(never)]
    fn has_open_routes(&self, now: Time, a: EndpointId, b: EndpointId) -> bool {
        self.plain_trip(a, b).is_some() || (self.is_open(now, a, b) && self.is_open(now, b, a))
    }

    #[inline(never)]
    fn has_open_route(&self, now: Time, from: EndpointId, to: EndpointId) -> bool {
        if self.is_relayed(from, to) {
            return self.open_relay(now, from, to).is_some();
        }
        match self.relay_node_between(from, to) {
            Some(relay) => self.is_open_through(now, [from, relay, to]),
            None => self.is_directly_open(now, from, to),
        }
    }

    #[inline]
    fn is_directly_open(&self, now: Time, from: EndpointId, to: EndpointId) -> bool {
        !self.is_disturbed(now) || self.is_link_open(now, usize::from(from), usize::from(to))
    }

    /// Whether a fault cuts the link between two endpoints in either direction, and no relay is in use that could
    /// bypass the cut.
    #[must_use]
    pub fn are_cut_apart(&self, a: EndpointId, b: EndpointId) -> bool {
        let (a, b) = (usize::from(a), usize::from(b));
        !self.has_relays() && (self.faults.is_cut(a, b) || self.faults.is_cut(b, a))
    }

    /// The round-trip time between two endpoints in this run, with the fixed delay of faults but without jitter or
    /// loss.
    #[must_use]
    pub fn base_rtt(&self, a: EndpointId, b: EndpointId) -> Span {
        let (a, b) = (usize::from(a), usize::from(b));
        let one_way = |from, to| self.path(from, to).delay + self.faults.added_delay(from, to).add;
        one_way(a, b) + one_way(b, a)
    }

    /// Starts a fault on the links from some endpoints to others, and with `both_ways` also on the reverse links.
    /// Returns the fault's ID and the number of affected links.
    pub fn inject_fault(
        &mut self,
        now: Time,
        effect: LinkEffect,
        from: impl Fn(&NetEndpoint) -> bool,
        to: impl Fn(&NetEndpoint) -> bool,
        both_ways: bool,
    ) -> (NetFaultId, usize) {
        let links = FaultyLinks::of(&self.endpoints, from, to, both_ways);
        let count = links.count();
        self.invalidate_links();
        (self.faults.start(now, effect, links), count)
    }

    /// Ends a fault. A mesh path that opens again needs a handshake first if its session has
    /// expired. Returns when the last path is usable.
    pub fn end_fault(&mut self, now: Time, id: NetFaultId) -> Time {
        self.invalidate_links();
        if self.handshakes_until <= now {
            self.reopened.clear();
        }
        self.reopened.extend(self.faults.end(now, id));
        let usable = self.reopened.iter().map(|links| self.last_handshake(links));
        self.handshakes_until = usable.fold(now, Time::max);
        self.handshakes_until
    }

    /// When the last of these links becomes usable after its latest cut.
    fn last_handshake(&self, links: &FaultyLinks) -> Time {
        let size = self.endpoints.len();
        let meshed = (0..size).filter(|at| self.endpoints[*at].meshed);
        let meshed: Vec<usize> = meshed.collect();
        let pairs = meshed
            .iter()
            .flat_map(|from| meshed.iter().map(|to| (*from, *to)));
        let affected = pairs.filter(|(from, to)| links.contains(*from, *to));
        let usable = affected.map(|(from, to)| self.usable_from(from, to));
        usable.max().unwrap_or(Time::ZERO)
    }

    /// When the mesh carried packets again after the last cut of a link.
    fn usable_from(&self, from: usize, to: usize) -> Time {
        let [a, b] = [from, to].map(|at| &self.endpoints[at]);
        if !a.meshed || !b.meshed {
            return Time::ZERO;
        }
        let cuts = self.faults.history(from, to);
        if !cuts.session_expired {
            return cuts.open_at;
        }
        let nat = a.behind_nat || b.behind_nat;
        let wait = mesh::first_handshake(self.seed, (from, to), cuts.reopenings, nat);
        let one_way = self.path(from, to).delay;
        cuts.open_at + wait + one_way + one_way
    }

    /// Whether any link may be cut or slow now.
    #[inline]
    #[must_use]
    pub fn is_disturbed(&self, now: Time) -> bool {
        !self.faults.is_empty() || now < self.handshakes_until
    }

    /// Whether packets pass on a direct link, given the active faults and the handshakes in progress.
    fn is_link_open(&self, now: Time, from: usize, to: usize) -> bool {
        let open = !self.faults.is_cut(from, to);
        open && (now >= self.handshakes_until || now >= self.usable_from(from, to))
    }

    #[inline]
    fn path(&self, from: usize, to: usize) -> paths::PathLength {
        self.paths
            .between(self.links_of[from].location, self.links_of[to].location)
    }

    #[inline]
    fn link(&mut self, from: usize, to: usize) -> &mut NetLink {
        let existing = self.links_of[from].to.get(to).copied();
        let index = existing.filter(|index| *index != NO_LINK);
        let index = index.unwrap_or_else(|| self.new_link(from, to));
        &mut self.links[index as usize]
    }

    #[cold]
    fn new_link(&mut self, from: usize, to: usize) -> u32 {
        let key = mix(self.links_of[from].name_hash).wrapping_add(self.links_of[to].name_hash);
        let index = self.links.len() as u32;
        self.links.push(NetLink {
            path: self.path(from, to),
            rng: self.seed.stream_of(key, "link"),
            plain_version: 0,
            reverse: self.path(to, from),
            both_plain_version: 0,
        });
        let links = &mut self.links_of[from].to;
        if links.len() <= to {
            links.resize(to + 1, NO_LINK);
        }
        links[to] = index;
        index
    }
}

#[cfg(test)]
mod tests;
