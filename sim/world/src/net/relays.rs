//! Relays of the failover agents, and their pings. As in WireGuard, a packet passes only if its receiver expects
//! it from the same hub.

use super::SimNet;
use super::tcp::SMALL_PACKET;
use crate::ids::EndpointId;
use quorate_manifest::time::{Span, Time};

/// The endpoints that a packet passes, and how many they are.
type Way = ([EndpointId; 3], usize);

impl SimNet {
    /// Sets the hubs through which an endpoint sends, each after the receiver.
    pub fn set_relays(
        &mut self,
        from: EndpointId,
        hubs: impl IntoIterator<Item = (EndpointId, EndpointId)>,
    ) {
        self.change();
        self.relays.retain(|(sender, _), _| *sender != from);
        self.relays
            .extend(hubs.into_iter().map(|(to, hub)| ((from, to), hub)));
    }

    /// Whether any endpoint has one.
    #[must_use]
    #[inline]
    pub fn has_relays(&self) -> bool {
        !self.relays.is_empty()
    }

    /// The pairs whose ends use the same relay node, with the lower endpoint first.
    pub(crate) fn agreed_relays(&self) -> impl Iterator<Item = (EndpointId, EndpointId)> {
        let relays = self.relays.iter();
        relays
            .filter(|((a, b), hub)| a < b && self.relays.get(&(*b, *a)) == Some(hub))
            .map(|(ends, _)| *ends)
    }

    /// Whether one of the two has a detour to the other.
    #[inline]
    pub(crate) fn is_relayed(&self, a: EndpointId, b: EndpointId) -> bool {
        self.has_relays()
            && [(a, b), (b, a)]
                .iter()
                .any(|it| self.relays.contains_key(it))
    }

    /// The hub of two endpoints with a detour, if packets pass through it in this direction.
    pub(super) fn open_relay(
        &self,
        now: Time,
        from: EndpointId,
        to: EndpointId,
    ) -> Option<EndpointId> {
        let hub_of = |a, b| {
            self.relays
                .get(&(a, b))
                .copied()
                .or(self.relay_node_between(a, b))
        };
        let hub = hub_of(from, to).filter(|hub| hub_of(to, from) == Some(*hub))?;
        let is_open = |a, b| !self.is_relayed(a, b) && self.is_directly_open(now, a, b);
        (self.forwards(hub) && is_open(from, hub) && is_open(hub, to)).then_some(hub)
    }

    pub(super) fn way(
        &self,
        now: Time,
        (from, to): (EndpointId, EndpointId),
        direct: bool,
    ) -> Option<Way> {
        let hub = if direct {
            // Each end has the address for such pings only during its own detour.
            self.relays.get(&(from, to))?;
            self.is_directly_open(now, from, to).then_some(None)?
        } else if self.is_relayed(from, to) {
            Some(self.open_relay(now, from, to)?)
        } else {
            self.is_open(now, from, to)
                .then(|| self.relay_node_between(from, to))?
        };
        Some((
            [from, hub.unwrap_or(to), to],
            2 + usize::from(hub.is_some()),
        ))
    }

    /// The round trip of a packet that nobody repeats; none if it is lost. `direct`: in spite of a detour.
    pub fn ping(
        &mut self,
        now: Time,
        ends: (EndpointId, EndpointId),
        direct: bool,
    ) -> Option<Span> {
        self.ping_with_size(now, ends, direct, SMALL_PACKET)
    }

    /// The same for a ping whose request and reply have this size.
    pub fn ping_with_size(
        &mut self,
        now: Time,
        (from, to): (EndpointId, EndpointId),
        direct: bool,
        bytes: u32,
    ) -> Option<Span> {
        let mut trip = Span::ZERO;
        for ends in [(from, to), (to, from)] {
            let (way, length) = self.way(now, ends, direct)?;
            for hop in way[..length].windows(2) {
                let (from, to) = (usize::from(hop[0]), usize::from(hop[1]));
                let effect = self.faults.on(from, to);
                let loss = self.faults.loss(from, to, bytes);
                let link = self.link(from, to);
                if link.draws.below(1_000) < u64::from(loss) {
                    return None;
                }
                let jitter = link.draws.below((link.path.jitter + effect.jitter).0 + 1);
                trip += link.path.delay + effect.add + Span(jitter);
            }
        }
        Some(trip)
    }
}
