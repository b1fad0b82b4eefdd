//! Applies changes of the configuration to a device and its peers.

use super::{ClockReading, Device, PeerCell};
use crate::datagrams::DatagramBatch;
use crate::keys::PrivateKey;
use crate::peer::{DeviceIdentity, TunnelPeer};
use crate::uapi::{DeviceChange, PeerChange};
use boringtun::noise::rate_limiter::RateLimiter;
use boringtun::x25519::PublicKey;
use quorate_model::mesh::MeshKey;
use std::sync::{Arc, Mutex};

/// Above this many handshake messages per second, senders have to prove their address with a
/// cookie. An initiation counts twice: before its sender is known, and again in its tunnel.
const HANDSHAKES_PER_S: u64 = 200;
/// boringtun numbers sessions with 24 bits for the peer and 8 for the session.
const INDEX_BITS: u32 = 24;

impl Device {
    /// Applies a change.
    pub fn configure(
        &mut self,
        change: &DeviceChange,
        now: &ClockReading,
        out: &mut DatagramBatch,
    ) {
        if let Some(port) = change.listen_port {
            self.listen_port = port;
        }
        if let Some(fwmark) = change.fwmark {
            self.fwmark = fwmark;
        }
        if let Some(private) = &change.private_key {
            self.set_private(private.clone());
        }
        if change.replace_peers {
            self.remove_peers(|_| true);
        }
        for peer in &change.peers {
            self.configure_peer(peer, now, out);
        }
    }

    fn set_private(&mut self, private: Option<PrivateKey>) {
        if self.private == private {
            return;
        }
        self.identity = private.as_ref().map(|private| {
            let public = PublicKey::from(private.public().0);
            DeviceIdentity {
                secret: private.secret().clone(),
                public,
                limiter: Arc::new(RateLimiter::new(&public, HANDSHAKES_PER_S)),
            }
        });
        // A device is not its own peer.
        if let Some(own) = private.as_ref().map(PrivateKey::public) {
            self.remove_peers(|key| *key == own);
        }
        self.private = private;
        for cell in self.peers.values().cloned().collect::<Vec<_>>() {
            self.reset_tunnel(&cell);
        }
    }

    /// Gives a peer a new tunnel with a new index.
    fn reset_tunnel(&mut self, cell: &Arc<PeerCell>) {
        let index = self.draw_index();
        cell.lock().reset_tunnel(self.identity.as_ref(), index);
        self.index_tunnel(cell, index);
    }

    /// The same after a change of the preshared key: the established session continues.
    fn replace_tunnel(&mut self, cell: &Arc<PeerCell>) {
        let index = self.draw_index();
        cell.lock().replace_tunnel(self.identity.as_ref(), index);
        self.index_tunnel(cell, index);
    }

    /// Assigns the index, and those of the peer's former tunnels, to the peer.
    fn index_tunnel(&mut self, cell: &Arc<PeerCell>, index: u32) {
        let peer = cell.lock();
        self.by_index
            .retain(|index, held| !Arc::ptr_eq(held, cell) || peer.listens_under(*index));
        drop(peer);
        self.by_index.insert(index, cell.clone());
    }

    fn draw_index(&mut self) -> u32 {
        loop {
            self.next_index = self.next_index.wrapping_add(1) & ((1 << INDEX_BITS) - 1);
            if !self.by_index.contains_key(&self.next_index) {
                return self.next_index;
            }
        }
    }

    fn remove_peers(&mut self, gone: impl Fn(&MeshKey) -> bool) {
        self.peers.retain(|key, _| !gone(key));
        self.by_index.retain(|_, cell| !gone(&cell.key));
        self.allowed.retain(|cell| !gone(&cell.key));
    }

    fn configure_peer(&mut self, change: &PeerChange, now: &ClockReading, out: &mut DatagramBatch) {
        if change.remove {
            return self.remove_peers(|key| *key == change.key);
        }
        let own = self.private.as_ref().map(PrivateKey::public);
        let known = self.peers.get(&change.key).cloned();
        if own == Some(change.key) || (known.is_none() && change.update_only) {
            return;
        }
        let fresh = known.is_none();
        let cell = known.unwrap_or_else(|| {
            let peer = Mutex::new(TunnelPeer::new(change.key));
            let key = change.key;
            Arc::new(PeerCell { key, peer })
        });
        self.peers.insert(change.key, cell.clone());
        let mut peer = cell.lock();
        let preshared = change.preshared_key.unwrap_or(peer.preshared);
        let outdated = preshared != peer.preshared;
        peer.preshared = preshared;
        if let Some(remote) = change.endpoint {
            peer.endpoint = Some(remote.into());
        }
        let asked = change.keepalive_s.unwrap_or(peer.keepalive_s);
        let switched_on = peer.keepalive_s == 0 && asked > 0;
        peer.keepalive_s = asked;
        drop(peer);
        if fresh {
            self.reset_tunnel(&cell);
        } else if outdated {
            self.replace_tunnel(&cell);
        }
        self.allow(change, &cell);
        if switched_on {
            cell.lock().start_keepalive(now, out);
        }
    }

    fn allow(&mut self, change: &PeerChange, cell: &Arc<PeerCell>) {
        if change.replace_allowed {
            self.allowed.retain(|owner| !Arc::ptr_eq(owner, cell));
        }
        for (network, keep) in &change.allowed {
            if *keep {
                self.allowed.insert(*network, cell.clone());
            } else {
                self.allowed
                    .remove(*network, |owner| Arc::ptr_eq(owner, cell));
            }
        }
    }
}
