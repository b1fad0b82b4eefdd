//! The data path and timers of a device.

use super::{ClockReading, Device, PeerCell};
use crate::datagrams::{DatagramBatch, PeerEndpoint};
use crate::offload::{MalformedPacket, Offload, split};
use crate::packets::PacketBatch;
use crate::peer::TunnelPeer;
use boringtun::noise::handshake::parse_handshake_anon;
use boringtun::noise::{Packet, Tunn, TunnResult};
use quorate_model::mesh::MeshKey;
use std::net::{IpAddr, Ipv4Addr, Ipv6Addr};
use std::sync::{Arc, MutexGuard};

impl Device {
    /// Encrypts a packet from the host, which may be a large packet that contains many segments.
    ///
    /// # Errors
    /// If the packet contradicts its offload header. In that case nothing is sent.
    pub fn outbound(
        &self,
        packet: &mut [u8],
        offload: Offload,
        now: &ClockReading,
        out: &mut DatagramBatch,
    ) -> Result<(), MalformedPacket> {
        let cell = destination(packet).and_then(|to| self.allowed.longest_match(to));
        let Some(cell) = cell else {
            return Ok(());
        };
        let mut peer = cell.lock();
        split(packet, offload, |segment| peer.seal(segment, now, out))
    }

    /// Decrypts datagrams from one endpoint into `host`, and adds replies such as handshake responses to `net`. Each
    /// datagram is `stride` bytes long; the last one may be shorter.
    ///
    /// # Panics
    /// If `stride` is 0.
    pub fn inbound(
        &self,
        (bytes, stride): (&[u8], usize),
        from: PeerEndpoint,
        now: &ClockReading,
        net: &mut DatagramBatch,
        host: &mut PacketBatch,
    ) {
        let mut locked: Option<(u32, &Arc<PeerCell>, MutexGuard<'_, TunnelPeer>)> = None;
        // Consecutive packets mostly have the same source, which is looked up once.
        let mut last_source: Option<(IpAddr, bool)> = None;
        for datagram in bytes.chunks(stride) {
            let Ok(packet) = Tunn::parse_incoming_packet(datagram) else {
                continue;
            };
            let index = match packet {
                Packet::HandshakeInit(_) => {
                    locked = None;
                    self.handle_initiation(datagram, from, now, net, host);
                    continue;
                }
                Packet::HandshakeResponse(message) => message.receiver_idx >> 8,
                Packet::PacketCookieReply(message) => message.receiver_idx >> 8,
                Packet::PacketData(message) => message.receiver_idx >> 8,
            };
            if locked.as_ref().is_none_or(|(locked, ..)| *locked != index) {
                // Unlocks one peer before the next is locked, so that two threads cannot deadlock.
                drop(locked.take());
                last_source = None;
                locked = self
                    .by_index
                    .get(&index)
                    .map(|cell| (index, cell, cell.lock()));
            }
            if let Some((_, cell, peer)) = &mut locked {
                let is_allowed = |source| match last_source {
                    Some((address, is_allowed)) if address == source => is_allowed,
                    Some(_) | None => {
                        let is_allowed = self.is_allowed_source(source, cell);
                        last_source = Some((source, is_allowed));
                        is_allowed
                    }
                };
                peer.open(datagram, from, now, is_allowed, (net, host));
            }
        }
    }

    fn is_allowed_source(&self, source: IpAddr, cell: &Arc<PeerCell>) -> bool {
        let owner = self.allowed.longest_match(source);
        owner.is_some_and(|owner| Arc::ptr_eq(owner, cell))
    }

    /// Handles a handshake initiation. The rate limit is checked before any public-key cryptography.
    fn handle_initiation(
        &self,
        datagram: &[u8],
        from: PeerEndpoint,
        now: &ClockReading,
        net: &mut DatagramBatch,
        host: &mut PacketBatch,
    ) {
        let Some(identity) = &self.identity else {
            return;
        };
        let mut cookie = [0; 64];
        let address = Some(from.remote.ip());
        let message = match identity
            .limiter
            .verify_packet(address, datagram, &mut cookie)
        {
            Ok(Packet::HandshakeInit(message)) => message,
            Ok(_) => unreachable!("it was parsed as an initiation"),
            Err(TunnResult::WriteToNetwork(cookie)) => return net.push(from, cookie),
            Err(_) => return,
        };
        let Ok(initiator) = parse_handshake_anon(&identity.secret, &identity.public, &message)
        else {
            return;
        };
        if let Some(cell) = self.peers.get(&MeshKey(initiator.peer_static_public)) {
            let is_allowed = |source| self.is_allowed_source(source, cell);
            cell.lock()
                .open(datagram, from, now, is_allowed, (net, host));
        }
    }

    /// Runs the timers of all peers. Call it about four times per second.
    pub fn tick(&self, now: &ClockReading, out: &mut DatagramBatch) {
        if let Some(identity) = &self.identity {
            identity.limiter.reset_count();
        }
        for cell in self.peers.values() {
            cell.lock().tick(now, out);
        }
    }

    /// Clears the local address of the peers at `endpoint`, because the host no longer has that address. The host's
    /// routes then choose another source address.
    pub fn forget_local(&self, endpoint: PeerEndpoint) {
        for cell in self.peers.values() {
            let mut peer = cell.lock();
            if let Some(path) = peer.endpoint.as_mut().filter(|path| **path == endpoint) {
                path.local = None;
            }
        }
    }
}

/// The destination of an IP packet.
fn destination(packet: &[u8]) -> Option<IpAddr> {
    match packet.first()? >> 4 {
        4 => {
            let address: [u8; 4] = packet.get(16..20)?.try_into().expect("four bytes");
            Some(Ipv4Addr::from(address).into())
        }
        6 => {
            let address: [u8; 16] = packet.get(24..40)?.try_into().expect("sixteen bytes");
            Some(Ipv6Addr::from(address).into())
        }
        _ => None,
    }
}
