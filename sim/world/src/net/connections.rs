//! TCP connections across links that lose packets.
//!
//! A route lists the endpoints that a connection passes through. A node port only translates addresses, so a load
//! balancer's connection passes through a node and ends at the machine of a pod.

use super::SimNet;
use super::faults::combined_loss;
use super::tcp::{
    CallBytes, FALLBACK_TIMEOUT, INITIAL_TIMEOUT, LossyPath, MAX_DELAY, SMALL_PACKET, packet_size,
};
use crate::ids::EndpointId;
use quorate_manifest::time::{Span, Time};

/// Linux 6.5 and later start to double a handshake's timeout only after this time (`tcp_syn_linear_timeouts`).
const LINEAR_SYN_TIMEOUTS: Span = Span::from_secs(5);

impl SimNet {
    /// Whether any link loses a share of its packets.
    #[inline]
    #[must_use]
    pub fn is_lossy(&self) -> bool {
        self.faults.has_loss()
    }

    /// Whether any link loses a share of its packets or delays them.
    #[must_use]
    pub fn is_degraded(&self) -> bool {
        self.faults.has_loss_or_delay()
    }

    /// Whether every fault drops a share of the packets, regardless of their size.
    #[must_use]
    pub fn has_only_random_loss(&self) -> bool {
        self.faults.has_only_random_loss()
    }

    /// Whether any fault affects the direct link.
    #[must_use]
    pub fn is_faulty(&self, from: EndpointId, to: EndpointId) -> bool {
        self.faults.affects(usize::from(from), usize::from(to))
    }

    /// The share of small packets that the direct link loses, in thousandths.
    #[must_use]
    pub fn loss_permille(&self, from: EndpointId, to: EndpointId) -> u32 {
        let (from, to) = (usize::from(from), usize::from(to));
        if self.faults.is_cut(from, to) {
            1_000
        } else {
            self.faults.loss(from, to, SMALL_PACKET)
        }
    }

    /// The round-trip time of one connection attempt. Returns `None` if either packet is lost.
    #[inline(always)]
    pub(crate) fn handshake(
        &mut self,
        now: Time,
        from: EndpointId,
        to: EndpointId,
    ) -> Option<Span> {
        if self.is_lossy() {
            self.ping(now, (from, to), false)
        } else {
            self.round_trip(now, from, to)
        }
    }

    /// The round-trip time of packets that are not lost. [`Self::loss_delay`] accounts for lost packets.
    #[inline(always)]
    pub(crate) fn lossless_trip(
        &mut self,
        now: Time,
        from: EndpointId,
        to: EndpointId,
    ) -> Option<Span> {
        if self.is_lossy() {
            Some(self.lossy_path(now, [(from, to)], 0)?.round_trip)
        } else {
            self.round_trip(now, from, to)
        }
    }

    /// The time that a new connection adds to a call's single round trip. Returns `None` if the call never completes.
    pub(crate) fn new_connection_delay(
        &mut self,
        now: Time,
        [from, to]: [EndpointId; 2],
        call: CallBytes,
    ) -> Option<Span> {
        let (mut waited, mut timeout) = (Span::ZERO, INITIAL_TIMEOUT);
        while waited < MAX_DELAY {
            if let Some(rtt) = self.handshake(now, from, to) {
                let setup = rtt.times(1 + call.slow_start_round_trips());
                let (mut request, response) = self.message_delays(now, &[from, to], call)?;
                if waited > Span::ZERO && request > Span::ZERO {
                    request = request.max(FALLBACK_TIMEOUT);
                }
                return Some(waited + setup + request + response);
            }
            waited += timeout;
            if waited >= LINEAR_SYN_TIMEOUTS {
                timeout += timeout;
            }
        }
        None
    }

    /// The time that packet loss adds to a call on an open connection. Returns `None` if the call never completes.
    pub(crate) fn loss_delay(
        &mut self,
        now: Time,
        route: &[EndpointId],
        call: CallBytes,
    ) -> Option<Span> {
        let (request, response) = self.message_delays(now, route, call)?;
        Some(request + response)
    }

    /// Like [`Self::loss_delay`], for the request and the response separately.
    fn message_delays(
        &mut self,
        now: Time,
        route: &[EndpointId],
        call: CallBytes,
    ) -> Option<(Span, Span)> {
        if !self.is_lossy() {
            return Some((Span::ZERO, Span::ZERO));
        }
        let hops = route.windows(2).map(|hop| (hop[0], hop[1]));
        let outbound = self.lossy_path(now, hops.clone(), call.request)?;
        let inbound = self.lossy_path(now, hops.map(|(a, b)| (b, a)), call.response)?;
        let rng = &mut self.link(usize::from(route[0]), usize::from(route[1])).rng;
        Some((
            outbound.delay(call.request, rng)?,
            inbound.delay(call.response, rng)?,
        ))
    }

    /// The path of a message with this size, including relays. Returns `None` if a link is cut.
    fn lossy_path(
        &self,
        now: Time,
        hops: impl IntoIterator<Item = (EndpointId, EndpointId)>,
        bytes: u64,
    ) -> Option<LossyPath> {
        let (mut round_trip, mut data_loss, mut ack_loss) = (Span::ZERO, 0, 0);
        for (a, b) in hops.into_iter().filter(|(a, b)| a != b) {
            for (ends, size, loss) in [
                ((a, b), packet_size(bytes), &mut data_loss),
                ((b, a), SMALL_PACKET, &mut ack_loss),
            ] {
                let (route, length) = self.route(now, ends, false)?;
                for link in route[..length].windows(2) {
                    let (from, to) = (usize::from(link[0]), usize::from(link[1]));
                    let (path, effect) = (self.path(from, to), self.faults.added_delay(from, to));
                    round_trip +=
                        path.delay + effect.add + Span((path.jitter + effect.jitter).0 / 2);
                    *loss = combined_loss(*loss, self.faults.loss(from, to, size));
                }
            }
        }
        Some(LossyPath {
            round_trip,
            data_loss,
            ack_loss,
        })
    }
}
