//! What a peer sends because of time: handshakes, retries and keepalives.

use super::{ClockReading, MESSAGE_BYTES, TunnelPeer};
use crate::datagrams::DatagramBatch;
use boringtun::noise::{Tunn, TunnResult};
use std::time::Duration;

const INITIATION: u8 = 1;
/// Data was received and nothing sent since: an empty packet is due (whitepaper, section 6.5).
const PASSIVE_KEEPALIVE: Duration = Duration::from_secs(10);
/// Data was sent and nothing received since: a handshake is due after the 10 s in which the peer
/// must answer, and 5 s for the answer to a handshake (whitepaper, sections 6.1 and 6.5).
const RESPONSE_TIMEOUT: Duration = Duration::from_secs(15);

impl TunnelPeer {
    /// Sends what is due by time: handshakes, retries, keepalives. Call it a few times per second.
    pub(crate) fn tick(&mut self, now: &ClockReading, out: &mut DatagramBatch) {
        let Some(tunnel) = &mut self.tunnel else {
            return;
        };
        // Also without an endpoint: boringtun reads the time only here.
        let mut due = match tunnel.update_timers(out.room(MESSAGE_BYTES)) {
            TunnResult::WriteToNetwork(message) => Some(message.len()),
            // Without an answer for 90 s, or a session for 540 s, boringtun waits for the next
            // packet. Persistent keepalive begins a new handshake below.
            TunnResult::Err(_)
            | TunnResult::Done
            | TunnResult::WriteToTunnelV4(..)
            | TunnResult::WriteToTunnelV6(..) => None,
        };
        if due.is_none()
            && let Some(former) = &mut self.former
        {
            due = match former.tunnel.update_timers(out.room(MESSAGE_BYTES)) {
                // The next session must use the new preshared key.
                TunnResult::WriteToNetwork(message) if message[0] == INITIATION => {
                    length(tunnel.format_handshake_initiation(out.room(MESSAGE_BYTES), false))
                }
                other => length(other),
            };
        }
        let Some(to) = self.endpoint else {
            return;
        };
        let since = |at: Option<Duration>| at.map(|at| now.steady.saturating_sub(at));
        if due.is_none() && since(self.unanswered) >= Some(RESPONSE_TIMEOUT) {
            self.unanswered = None;
            due = length(tunnel.format_handshake_initiation(out.room(MESSAGE_BYTES), false));
        }
        let interval = Duration::from_secs(self.keepalive_s.into());
        let idle = now.steady.saturating_sub(self.last_passed);
        let asked = self.keepalive_s > 0 && idle >= interval;
        if due.is_none() && (asked || since(self.owed) >= Some(PASSIVE_KEEPALIVE)) {
            let tunnel = self.data_tunnel().expect("the tunnel exists");
            due = keep_alive(tunnel, out.room(MESSAGE_BYTES));
        }
        if let Some(len) = due {
            self.sent(to, len, now, out);
        }
    }

    /// Sends a keepalive at once when it is enabled, which opens a way through a NAT.
    pub(crate) fn start_keepalive(&mut self, now: &ClockReading, out: &mut DatagramBatch) {
        let to = self.endpoint;
        let (Some(tunnel), Some(to)) = (self.data_tunnel(), to) else {
            return;
        };
        if let Some(len) = keep_alive(tunnel, out.room(MESSAGE_BYTES)) {
            self.sent(to, len, now, out);
        }
    }
}

fn keep_alive(tunnel: &mut Tunn, room: &mut [u8]) -> Option<usize> {
    length(if tunnel.time_since_last_handshake().is_some() {
        tunnel.encapsulate(&[], room)
    } else {
        // An empty packet would only fill the queue.
        tunnel.format_handshake_initiation(room, false)
    })
}

/// The length of a message to the network, if there is one.
fn length(message: TunnResult<'_>) -> Option<usize> {
    match message {
        TunnResult::WriteToNetwork(message) => Some(message.len()),
        TunnResult::Done
        | TunnResult::Err(_)
        | TunnResult::WriteToTunnelV4(..)
        | TunnResult::WriteToTunnelV6(..) => None,
    }
}
