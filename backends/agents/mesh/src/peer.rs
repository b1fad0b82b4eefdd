//! One peer: its tunnel, its endpoint and its counters.
//!
//! boringtun implements the tunnel's states and timers ([`Tunn`]), and reads its own clock. This file adds what
//! boringtun leaves to its host: roaming, persistent keepalive, the time of the last handshake, and sessions that
//! survive a change of the preshared key. It does not know the peer's allowed IPs.

mod timers;

use crate::datagrams::{DatagramBatch, PeerEndpoint};
use crate::keys::PresharedKey;
use crate::packets::PacketBatch;
use boringtun::noise::rate_limiter::RateLimiter;
use boringtun::noise::{Packet, Tunn, TunnResult};
use boringtun::x25519::{PublicKey, StaticSecret};
use quorate_model::mesh::MeshKey;
use std::net::IpAddr;
use std::sync::Arc;
use std::time::Duration;

/// Bytes that encryption adds to a packet: type, receiver, counter and tag.
pub(crate) const OVERHEAD_BYTES: usize = 32;
/// The size of the longest control message: a handshake initiation.
const MESSAGE_BYTES: usize = 148;
/// WireGuard message types, which are the first byte of a datagram.
const RESPONSE: u8 = 2;
const COOKIE_REPLY: u8 = 3;
const DATA: u8 = 4;

/// The two clocks of the host.
#[derive(Debug, Clone, Copy, Default)]
pub struct ClockReading {
    /// Monotonic time since any fixed start.
    pub steady: Duration,
    /// Wall clock time since 1970, UTC.
    pub wall: Duration,
}

/// The device's keys and the rate limiter, which all tunnels share.
#[derive(Clone)]
pub(crate) struct DeviceIdentity {
    pub(crate) secret: StaticSecret,
    pub(crate) public: PublicKey,
    pub(crate) limiter: Arc<RateLimiter>,
}

/// The tunnel with the previous preshared key. A preshared key is used only in handshakes: data uses the old session
/// until a handshake with the new key succeeds. All handshakes belong to the new tunnel.
struct FormerTunnel {
    index: u32,
    tunnel: Tunn,
}

pub(crate) struct TunnelPeer {
    key: MeshKey,
    /// The index by which the peer addresses our tunnel.
    index: u32,
    tunnel: Option<Tunn>,
    former: Option<FormerTunnel>,
    pub(crate) preshared: Option<PresharedKey>,
    pub(crate) endpoint: Option<PeerEndpoint>,
    pub(crate) keepalive_s: u16,
    pub(crate) rx_bytes: u64,
    pub(crate) tx_bytes: u64,
    pub(crate) last_handshake: Option<Duration>,
    /// The session of our last handshake response, which is established once the peer uses it.
    unconfirmed: Option<u32>,
    /// When an authenticated message was last sent or received.
    last_activity: Duration,
    /// When data was first sent since the last received message. boringtun compares times only at each tick, so it
    /// cannot order events between two ticks.
    awaiting_reply_since: Option<Duration>,
    /// When data was first received since the last sent message.
    owing_reply_since: Option<Duration>,
}

impl TunnelPeer {
    pub(crate) fn new(key: MeshKey) -> Self {
        Self {
            key,
            index: 0,
            tunnel: None,
            former: None,
            preshared: None,
            endpoint: None,
            keepalive_s: 0,
            rx_bytes: 0,
            tx_bytes: 0,
            last_handshake: None,
            unconfirmed: None,
            last_activity: Duration::ZERO,
            awaiting_reply_since: None,
            owing_reply_since: None,
        }
    }

    /// Replaces the tunnel and discards its sessions. Without a device key there is no tunnel.
    pub(crate) fn reset_tunnel(&mut self, identity: Option<&DeviceIdentity>, index: u32) {
        (
            self.unconfirmed,
            self.awaiting_reply_since,
            self.owing_reply_since,
        ) = (None, None, None);
        self.former = None;
        self.create_tunnel(identity, index);
    }

    /// Like [`Self::reset_tunnel`], but an established session is used until a new session exists.
    pub(crate) fn replace_tunnel(&mut self, identity: Option<&DeviceIdentity>, index: u32) {
        let has_session = |tunnel: &Tunn| tunnel.time_since_last_handshake().is_some();
        if let Some(tunnel) = self.tunnel.take_if(|tunnel| has_session(tunnel)) {
            let index = self.index;
            self.former = Some(FormerTunnel { index, tunnel });
        }
        self.create_tunnel(identity, index);
    }

    /// Whether one of our tunnels has this index.
    pub(crate) fn has_index(&self, index: u32) -> bool {
        let former = self.former.as_ref();
        self.index == index || former.is_some_and(|former| former.index == index)
    }

    fn create_tunnel(&mut self, identity: Option<&DeviceIdentity>, index: u32) {
        self.index = index;
        self.tunnel = identity.map(|identity| {
            let public = PublicKey::from(self.key.0);
            let secret = identity.secret.clone();
            let limiter = Some(identity.limiter.clone());
            let preshared = self.preshared.map(|key| key.0);
            Tunn::new(secret, public, preshared, None, index, limiter)
        });
    }

    /// The tunnel that data is sent through.
    fn data_tunnel(&mut self) -> Option<&mut Tunn> {
        let has_session =
            |former: &FormerTunnel| former.tunnel.time_since_last_handshake().is_some();
        self.former = self.former.take().filter(has_session);
        match &mut self.former {
            Some(former) => Some(&mut former.tunnel),
            None => self.tunnel.as_mut(),
        }
    }

    /// Encrypts a packet. Without a session, queues it and starts a handshake.
    pub(crate) fn seal(&mut self, packet: &[u8], now: &ClockReading, out: &mut DatagramBatch) {
        let to = self.endpoint;
        let (Some(tunnel), Some(to)) = (self.data_tunnel(), to) else {
            return;
        };
        let buffer = out.next_buffer((packet.len() + OVERHEAD_BYTES).max(MESSAGE_BYTES));
        if let TunnResult::WriteToNetwork(datagram) = tunnel.encapsulate(packet, buffer) {
            let (kind, len) = (datagram[0], datagram.len());
            self.expect_reply(kind, len, now);
            self.send(to, len, now, out);
        }
    }

    /// Records that a data message was sent, to which the peer must respond.
    fn expect_reply(&mut self, kind: u8, len: usize, now: &ClockReading) {
        if kind == DATA && len > OVERHEAD_BYTES {
            self.awaiting_reply_since.get_or_insert(now.steady);
        }
    }

    /// Sends the first `len` bytes of `out`'s next buffer, and updates the counters and timers.
    fn send(&mut self, to: PeerEndpoint, len: usize, now: &ClockReading, out: &mut DatagramBatch) {
        self.tx_bytes += len as u64;
        self.last_activity = now.steady;
        self.owing_reply_since = None;
        out.commit(to, len);
    }

    /// Decrypts a datagram whose receiver index or initiator key is this peer's. Passes the packet to the host if
    /// `is_allowed` accepts its source address.
    pub(crate) fn open(
        &mut self,
        datagram: &[u8],
        from: PeerEndpoint,
        now: &ClockReading,
        mut is_allowed: impl FnMut(IpAddr) -> bool,
        out: (&mut DatagramBatch, &mut PacketBatch),
    ) {
        let (net, host) = out;
        let mut former = self.former.as_mut();
        former = former.filter(|former| receiver_index(datagram) == Some(former.index));
        let is_for_former = former.is_some();
        let tunnel = match former {
            Some(former) => Some(&mut former.tunnel),
            None => self.tunnel.as_mut(),
        };
        let Some(tunnel) = tunnel else {
            return;
        };
        let buffer = host.next_buffer(datagram.len().max(MESSAGE_BYTES));
        let (mut response_index, mut flush, mut is_data) = (None, false, false);
        match tunnel.decapsulate(Some(from.remote.ip()), datagram, buffer) {
            TunnResult::Err(_) => return,
            TunnResult::Done => flush = true,
            TunnResult::WriteToNetwork(message) => {
                net.push(from, message);
                self.tx_bytes += message.len() as u64;
                if message[0] == COOKIE_REPLY {
                    // Under load, the sender has not proven its address yet.
                    return;
                }
                self.owing_reply_since = None;
                flush = true;
                response_index = message[4..8].try_into().ok().map(u32::from_le_bytes);
            }
            TunnResult::WriteToTunnelV4(packet, source) => {
                let len = packet.len();
                is_data = true;
                if is_allowed(source.into()) {
                    host.commit(len);
                }
            }
            TunnResult::WriteToTunnelV6(packet, source) => {
                let len = packet.len();
                is_data = true;
                if is_allowed(source.into()) {
                    host.commit(len);
                }
            }
        }
        self.on_authenticated(datagram, response_index, from, now);
        if is_data {
            self.owing_reply_since.get_or_insert(now.steady);
        }
        if is_for_former {
            // Queued packets wait for the new tunnel.
            return;
        }
        if matches!(datagram[0], RESPONSE | DATA) {
            // Both sides have the new preshared key.
            self.former = None;
        }
        if flush {
            self.flush(from, now, net);
        }
    }

    /// Updates the peer after an authenticated datagram. `response_index` is the session of our handshake response.
    fn on_authenticated(
        &mut self,
        datagram: &[u8],
        response_index: Option<u32>,
        from: PeerEndpoint,
        now: &ClockReading,
    ) {
        self.rx_bytes += datagram.len() as u64;
        match Tunn::parse_incoming_packet(datagram).expect("it was parsed before") {
            Packet::PacketCookieReply(_) => return,
            // Our response starts a new session, which the peer confirms by using it.
            Packet::HandshakeInit(_) => self.unconfirmed = response_index,
            Packet::HandshakeResponse(_) => self.last_handshake = Some(now.wall),
            Packet::PacketData(data) => {
                if self.unconfirmed == Some(data.receiver_idx) {
                    self.unconfirmed = None;
                    self.last_handshake = Some(now.wall);
                }
            }
        }
        self.last_activity = now.steady;
        self.awaiting_reply_since = None;
        self.endpoint = Some(from);
    }

    /// Sends the packets that waited for a session.
    fn flush(&mut self, to: PeerEndpoint, now: &ClockReading, net: &mut DatagramBatch) {
        loop {
            let tunnel = self.tunnel.as_mut().expect("a tunnel that just answered");
            // Enough for the longest packet of the interface.
            let buffer = net.next_buffer(usize::from(u16::MAX) + OVERHEAD_BYTES);
            let TunnResult::WriteToNetwork(datagram) = tunnel.decapsulate(None, &[], buffer) else {
                return;
            };
            let (kind, len) = (datagram[0], datagram.len());
            self.expect_reply(kind, len, now);
            self.send(to, len, now, net);
        }
    }
}

/// Returns the index of our tunnel that a datagram addresses. An initiation has none.
fn receiver_index(datagram: &[u8]) -> Option<u32> {
    let index = match Tunn::parse_incoming_packet(datagram).ok()? {
        Packet::HandshakeInit(_) => return None,
        Packet::HandshakeResponse(message) => message.receiver_idx,
        Packet::PacketCookieReply(message) => message.receiver_idx,
        Packet::PacketData(message) => message.receiver_idx,
    };
    Some(index >> 8)
}
