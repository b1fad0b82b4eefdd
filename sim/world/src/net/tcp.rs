//! How long TCP takes for a call: slow start, and the retransmission of lost segments.
//!
//! A sender transmits one *flight* (a window of segments) per round trip. The constants are Linux's defaults. This
//! module does not depend on endpoints or routes.

use super::flow::FlowLimits;
use quorate_manifest::time::Span;
use quorate_model::random::SeededRng;

/// The size of a full packet between two machines, in bytes.
pub const FULL_PACKET: u32 = 1_500;

/// The largest size of a ping, a handshake, an acknowledgment or a heartbeat, in bytes.
pub const SMALL_PACKET: u32 = 200;

/// The header bytes of a packet: WireGuard (80), IP (20) and TCP with timestamps (32).
const HEADERS: u64 = 132;

/// The data in a full packet.
const SEGMENT: u64 = FULL_PACKET as u64 - HEADERS;

/// The number of segments in the first flight (RFC 6928).
const INITIAL_WINDOW: u64 = 10;

const MAX_WINDOW: u64 = FlowLimits::DEFAULT.window_bytes as u64 / SEGMENT;

/// The minimum time by which a retransmission timeout exceeds the round trip (`TCP_RTO_MIN`).
pub(super) const RTO_MIN: Span = Span::from_ms(200);

/// The timeout of a handshake (RFC 6298, 2.1). It also applies until the first data is acknowledged: Linux takes that
/// timeout from earlier connections to the same host, and losses have raised it to a second or more.
pub(super) const INITIAL_TIMEOUT: Span = Span::from_secs(1);

/// The first timeout of a client that had to repeat its handshake (RFC 6298, 5.7).
pub(super) const FALLBACK_TIMEOUT: Span = Span::from_secs(3);

/// A transfer counts as failed if packet loss delays it for longer than this.
pub(super) const MAX_DELAY: Span = Span::from_secs(60);

/// The sizes of a request and its response, in bytes. A size of zero stands for one small packet.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub struct CallBytes {
    /// The size of the request.
    pub request: u64,
    /// The size of the response.
    pub response: u64,
}

impl CallBytes {
    /// A typical TLS 1.3 handshake. The server's certificates need more than one packet.
    pub const TLS_HANDSHAKE: Self = Self {
        request: 500,
        response: 3_000,
    };

    /// The number of round trips that slow start adds.
    #[inline]
    #[must_use]
    pub fn slow_start_round_trips(self) -> u64 {
        further_flights(self.request) + further_flights(self.response)
    }
}

/// The number of round trips of a call on a new connection without TLS, if no packet is lost: one for the handshake,
/// one for the request and its response, and those of slow start.
#[must_use]
pub fn call_round_trips(request: u64, response: u64) -> u64 {
    2 + CallBytes { request, response }.slow_start_round_trips()
}

/// The number of flights after the first. Each flight is twice as large as the previous one.
#[inline]
fn further_flights(mut bytes: u64) -> u64 {
    let (mut window, mut flights) = (INITIAL_WINDOW, 0);
    while bytes > window * SEGMENT {
        if window == MAX_WINDOW {
            return flights + (bytes - 1) / (MAX_WINDOW * SEGMENT);
        }
        bytes -= window * SEGMENT;
        (window, flights) = (MAX_WINDOW.min(2 * window), flights + 1);
    }
    flights
}

/// The path of a connection, as the sender of a message sees it.
#[derive(Debug, Clone, Copy)]
pub(super) struct LossyPath {
    pub(super) round_trip: Span,
    /// The share of the message's packets that is lost, in thousandths.
    pub(super) data_loss: u32,
    /// The share of the acknowledgments that is lost, in thousandths.
    pub(super) ack_loss: u32,
}

/// The size of the largest packet of a message.
pub(super) fn packet_size(bytes: u64) -> u32 {
    (bytes.min(SEGMENT) + HEADERS) as u32
}

#[derive(Default)]
struct FlightResult {
    arrived: u64,
    /// The number of segments that the sender knows to have arrived.
    acknowledged: u64,
    /// Whether an acknowledgment has shown that an earlier segment is missing.
    shows_gap: bool,
}

impl LossyPath {
    /// The time that lost packets add to a message. Returns `None` if the message does not arrive.
    pub(super) fn delay(self, bytes: u64, rng: &mut SeededRng) -> Option<Span> {
        if self.data_loss == 0 && self.ack_loss == 0 {
            return Some(Span::ZERO);
        }
        let without_loss = self.round_trip.times(further_flights(bytes));
        // The timeout is the round trip plus four times its variation, which is initially half a round trip (RFC 6298).
        let normal_timeout = self.round_trip + RTO_MIN.max(self.round_trip.times(2));
        let (mut missing, mut window) = (bytes.div_ceil(SEGMENT).max(1), INITIAL_WINDOW);
        let (mut elapsed, mut timeout) = (Span::ZERO, normal_timeout.max(INITIAL_TIMEOUT));
        // After a lost acknowledgment, the sender repeats a segment that has already arrived.
        let (mut is_recovering, mut is_duplicate) = (false, false);
        while elapsed - without_loss < MAX_DELAY {
            let (sent, has_more) = (window.min(missing), missing > window || is_duplicate);
            let flight = self.send(sent, rng);
            if !is_duplicate {
                missing -= flight.arrived;
            }
            if missing == 0 {
                return Some(elapsed - without_loss);
            }
            if flight.acknowledged > 0 {
                (elapsed, timeout) = (elapsed + self.round_trip, normal_timeout);
                is_duplicate = false;
            }
            if flight.shows_gap {
                // Fast recovery sends one segment for each that has left the network (RFC 6937).
                (window, is_recovering) = (flight.acknowledged, true);
            } else if flight.acknowledged > 0 && has_more {
                window = MAX_WINDOW.min(2 * flight.acknowledged);
            } else {
                if is_recovering {
                    (elapsed, timeout) = (elapsed + timeout, timeout.times(2));
                } else {
                    elapsed += self.probe_timeout(sent - flight.acknowledged);
                }
                is_duplicate |= flight.arrived > flight.acknowledged;
                (window, is_recovering) = (1, true);
            }
        }
        None
    }

    /// The delay of a tail loss probe (RFC 8985). With one segment in flight, it allows for a delayed acknowledgment.
    fn probe_timeout(self, in_flight: u64) -> Span {
        self.round_trip.times(2) + RTO_MIN.times(u64::from(in_flight == 1))
    }

    /// Sends one flight. The receiver acknowledges each segment, and each acknowledgment also covers the earlier ones.
    fn send(self, segments: u64, rng: &mut SeededRng) -> FlightResult {
        let mut flight = FlightResult::default();
        let mut passes = |loss: u32| rng.below(1_000) >= u64::from(loss);
        for sent in 1..=segments {
            if passes(self.data_loss) {
                flight.arrived += 1;
                if passes(self.ack_loss) {
                    flight.acknowledged = flight.arrived;
                    flight.shows_gap = flight.arrived < sent;
                }
            }
        }
        flight
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use quorate_model::random::Seed;

    #[test]
    fn each_flight_is_twice_as_large_up_to_the_largest_window() {
        let sizes = [0, 13_680, 13_681, 20_000, 41_040, 41_041, 1_000_000];
        assert_eq!(
            sizes.map(|it| call_round_trips(0, it)),
            [2, 2, 3, 3, 3, 4, 8]
        );
        assert_eq!(call_round_trips(20_000, 20_000), 4);
        // Eight flights carry 3.5 MB, and each further one 3.1 MB.
        assert_eq!(call_round_trips(0, 100_000_000), 1 + 8 + 31);
    }

    #[test]
    fn lost_segment_waits_for_a_probe_and_timeouts_that_double() {
        let mut draws = Seed(1).stream("tcp", "test");
        let path = |data_loss| LossyPath {
            round_trip: Span::from_ms(20),
            data_loss,
            ack_loss: 0,
        };
        let delays = (0..200).filter_map(|_| path(500).delay(100, &mut draws));
        let delays: std::collections::BTreeSet<_> = delays.map(|it| it.as_ms()).collect();
        assert!(delays.into_iter().take(4).eq([0, 240, 1_240, 3_240]));
        assert_eq!(path(1_000).delay(20_000, &mut draws), None);
    }
}
