//! The timers of a peer: handshakes, retries and keepalives.

use super::{ClockReading, MESSAGE_BYTES, TunnelPeer};
use crate::datagrams::DatagramBatch;
use boringtun::noise::{Tunn, TunnResult};
use std::time::Duration;

const INITIATION: u8 = 1;
/// If data was received and nothing was sent for this long, a keepalive is due (whitepaper, section 6.5).
const PASSIVE_KEEPALIVE: Duration = Duration::from_secs(10);
/// If data was sent and nothing was received for this long, a handshake is due: 10 s in which the peer must respond,
/// and 5 s for the response to a handshake (whitepaper, sections 6.1 and 6.5).
const RESPONSE_TIMEOUT: Duration = Duration::from_secs(15);

impl TunnelPeer {
    /// Sends the handshakes, retries and keepalives that are due. Call it a few times per second.
    pub(crate) fn tick(&mut self, now: &ClockReading, out: &mut DatagramBatch) {
        let Some(tunnel) = &mut self.tunnel else {
            return;
        };
        // This runs even without an endpoint, because boringtun reads the time only here.
        let mut due_len = match tunnel.update_timers(out.next_buffer(MESSAGE_BYTES)) {
            TunnResult::WriteToNetwork(message) => Some(message.len()),
            // Without a response for 90 s, or a session for 540 s, boringtun waits for the next packet. Persistent
            // keepalive starts a new handshake below.
            TunnResult::Err(_)
            | TunnResult::Done
            | TunnResult::WriteToTunnelV4(..)
            | TunnResult::WriteToTunnelV6(..) => None,
        };
        if due_len.is_none()
            && let Some(former) = &mut self.former
        {
            due_len = match former.tunnel.update_timers(out.next_buffer(MESSAGE_BYTES)) {
                // The next session must use the new preshared key.
                TunnResult::WriteToNetwork(message) if message[0] == INITIATION => message_length(
                    tunnel.format_handshake_initiation(out.next_buffer(MESSAGE_BYTES), false),
                ),
                other => message_length(other),
            };
        }
        let Some(to) = self.endpoint else {
            return;
        };
        let since = |at: Option<Duration>| at.map(|at| now.steady.saturating_sub(at));
        if due_len.is_none() && since(self.awaiting_reply_since) >= Some(RESPONSE_TIMEOUT) {
            self.awaiting_reply_since = None;
            due_len = message_length(
                tunnel.format_handshake_initiation(out.next_buffer(MESSAGE_BYTES), false),
            );
        }
        let interval = Duration::from_secs(self.keepalive_s.into());
        let idle = now.steady.saturating_sub(self.last_activity);
        let is_keepalive_due = self.keepalive_s > 0 && idle >= interval;
        if due_len.is_none()
            && (is_keepalive_due || since(self.owing_reply_since) >= Some(PASSIVE_KEEPALIVE))
        {
            let tunnel = self.data_tunnel().expect("the tunnel exists");
            due_len = keep_alive(tunnel, out.next_buffer(MESSAGE_BYTES));
        }
        if let Some(len) = due_len {
            self.send(to, len, now, out);
        }
    }

    /// Sends a keepalive as soon as persistent keepalive is enabled, which opens a path through a NAT.
    pub(crate) fn start_keepalive(&mut self, now: &ClockReading, out: &mut DatagramBatch) {
        let to = self.endpoint;
        let (Some(tunnel), Some(to)) = (self.data_tunnel(), to) else {
            return;
        };
        if let Some(len) = keep_alive(tunnel, out.next_buffer(MESSAGE_BYTES)) {
            self.send(to, len, now, out);
        }
    }
}

fn keep_alive(tunnel: &mut Tunn, buffer: &mut [u8]) -> Option<usize> {
    message_length(if tunnel.time_since_last_handshake().is_some() {
        tunnel.encapsulate(&[], buffer)
    } else {
        // Without a session, boringtun would only queue a keepalive, so start a handshake instead.
        tunnel.format_handshake_initiation(buffer, false)
    })
}

/// The length of a message to the network, if there is one.
fn message_length(message: TunnResult<'_>) -> Option<usize> {
    match message {
        TunnResult::WriteToNetwork(message) => Some(message.len()),
        TunnResult::Done
        | TunnResult::Err(_)
        | TunnResult::WriteToTunnelV4(..)
        | TunnResult::WriteToTunnelV6(..) => None,
    }
}
