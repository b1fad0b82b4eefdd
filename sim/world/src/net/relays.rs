//! The relays that failover agents set, and the agents' pings. As in WireGuard, a packet passes only if its receiver
//! expects it from the same relay node.

use super::SimNet;
use super::tcp::SMALL_PACKET;
use crate::ids::EndpointId;
use quorate_manifest::time::{Span, Time};

/// The endpoints that a packet passes through, and how many of the three array elements are used.
type Route = ([EndpointId; 3], usize);

impl SimNet {
    /// Sets the relays through which an endpoint sends, as pairs of receiver and relay node.
    pub fn set_relays(
        &mut self,
        from: EndpointId,
        relays: impl IntoIterator<Item = (EndpointId, EndpointId)>,
    ) {
        self.invalidate_links();
        self.relays.retain(|(sender, _), _| *sender != from);
        self.relays
            .extend(relays.into_iter().map(|(to, relay)| ((from, to), relay)));
    }

    /// Whether any endpoint uses a relay.
    #[must_use]
    #[inline]
    pub fn has_relays(&self) -> bool {
        !self.relays.is_empty()
    }

    /// The pairs of endpoints that both use the same relay node, with the lower endpoint first.
    pub(crate) fn agreed_relays(&self) -> impl Iterator<Item = (EndpointId, EndpointId)> {
        let relays = self.relays.iter();
        relays
            .filter(|((a, b), relay)| a < b && self.relays.get(&(*b, *a)) == Some(relay))
            .map(|(ends, _)| *ends)
    }

    /// Whether either endpoint uses a relay to reach the other.
    #[inline]
    pub(crate) fn is_relayed(&self, a: EndpointId, b: EndpointId) -> bool {
        self.has_relays()
            && [(a, b), (b, a)]
                .iter()
                .any(|it| self.relays.contains_key(it))
    }

    /// The relay node of two relayed endpoints, if packets pass through it in this direction.
    pub(super) fn open_relay(
        &self,
        now: Time,
        from: EndpointId,
        to: EndpointId,
    ) -> Option<EndpointId> {
        let relay_of = |a, b| {
            self.relays
                .get(&(a, b))
                .copied()
                .or(self.relay_node_between(a, b))
        };
        let relay = relay_of(from, to).filter(|relay| relay_of(to, from) == Some(*relay))?;
        let is_open = |a, b| !self.is_relayed(a, b) && self.is_directly_open(now, a, b);
        (self.forwards(relay) && is_open(from, relay) && is_open(relay, to)).then_some(relay)
    }

    pub(super) fn route(
        &self,
        now: Time,
        (from, to): (EndpointId, EndpointId),
        direct: bool,
    ) -> Option<Route> {
        let relay = if direct {
            // An endpoint has an address for direct pings only while it uses a relay itself.
            self.relays.get(&(from, to))?;
            self.is_directly_open(now, from, to).then_some(None)?
        } else if self.is_relayed(from, to) {
            Some(self.open_relay(now, from, to)?)
        } else {
            self.is_open(now, from, to)
                .then(|| self.relay_node_between(from, to))?
        };
        Some((
            [from, relay.unwrap_or(to), to],
            2 + usize::from(relay.is_some()),
        ))
    }

    /// The round-trip time of a packet that is not retransmitted; `None` if it is lost. `direct` bypasses the relay.
    pub fn ping(
        &mut self,
        now: Time,
        ends: (EndpointId, EndpointId),
        direct: bool,
    ) -> Option<Span> {
        self.ping_with_size(now, ends, direct, SMALL_PACKET)
    }

    /// Like [`Self::ping`], with a request and a reply of this size.
    pub fn ping_with_size(
        &mut self,
        now: Time,
        (from, to): (EndpointId, EndpointId),
        direct: bool,
        bytes: u32,
    ) -> Option<Span> {
        let mut rtt = Span::ZERO;
        for ends in [(from, to), (to, from)] {
            let (route, length) = self.route(now, ends, direct)?;
            for hop in route[..length].windows(2) {
                let (from, to) = (usize::from(hop[0]), usize::from(hop[1]));
                let effect = self.faults.added_delay(from, to);
                let loss = self.faults.loss(from, to, bytes);
                let link = self.link(from, to);
                if link.rng.below(1_000) < u64::from(loss) {
                    return None;
                }
                let jitter = link.rng.below((link.path.jitter + effect.jitter).0 + 1);
                rtt += link.path.delay + effect.add + Span(jitter);
            }
        }
        Some(rtt)
    }
}
