//! Applies configuration changes to a device and its peers.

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
            self.set_private_key(private.clone());
        }
        if change.replace_peers {
            self.remove_peers(|_| true);
        }
        for peer in &change.peers {
            self.configure_peer(peer, now, out);
        }
    }

    fn set_private_key(&mut self, private: Option<PrivateKey>) {
        if self.private_key == private {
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
        self.private_key = private;
        for cell in self.peers.values().cloned().collect::<Vec<_>>() {
            self.reset_tunnel(&cell);
        }
    }

    /// Gives a peer a new tunnel with a new index.
    fn reset_tunnel(&mut self, cell: &Arc<PeerCell>) {
        let index = self.allocate_index();
        cell.lock().reset_tunnel(self.identity.as_ref(), index);
        self.index_tunnel(cell, index);
    }

    /// Gives a peer a new tunnel after a change of the preshared key. The established session continues.
    fn replace_tunnel(&mut self, cell: &Arc<PeerCell>) {
        let index = self.allocate_index();
        cell.lock().replace_tunnel(self.identity.as_ref(), index);
        self.index_tunnel(cell, index);
    }

    /// Maps `index` to the peer, and drops the indices that none of its tunnels uses any more.
    fn index_tunnel(&mut self, cell: &Arc<PeerCell>, index: u32) {
        let peer = cell.lock();
        self.by_index
            .retain(|index, owner| !Arc::ptr_eq(owner, cell) || peer.has_index(*index));
        drop(peer);
        self.by_index.insert(index, cell.clone());
    }

    fn allocate_index(&mut self) -> u32 {
        loop {
            self.next_index = self.next_index.wrapping_add(1) & ((1 << INDEX_BITS) - 1);
            if !self.by_index.contains_key(&self.next_index) {
                return self.next_index;
            }
        }
    }

    fn remove_peers(&mut self, is_removed: impl Fn(&MeshKey) -> bool) {
        self.peers.retain(|key, _| !is_removed(key));
        self.by_index.retain(|_, cell| !is_removed(&cell.key));
        self.allowed.retain(|cell| !is_removed(&cell.key));
    }

    fn configure_peer(&mut self, change: &PeerChange, now: &ClockReading, out: &mut DatagramBatch) {
        if change.remove {
            return self.remove_peers(|key| *key == change.key);
        }
        let own = self.private_key.as_ref().map(PrivateKey::public);
        let existing = self.peers.get(&change.key).cloned();
        if own == Some(change.key) || (existing.is_none() && change.update_only) {
            return;
        }
        let is_new = existing.is_none();
        let cell = existing.unwrap_or_else(|| {
            let peer = Mutex::new(TunnelPeer::new(change.key));
            let key = change.key;
            Arc::new(PeerCell { key, peer })
        });
        self.peers.insert(change.key, cell.clone());
        let mut peer = cell.lock();
        let preshared = change.preshared_key.unwrap_or(peer.preshared);
        let has_new_preshared = preshared != peer.preshared;
        peer.preshared = preshared;
        if let Some(remote) = change.endpoint {
            peer.endpoint = Some(remote.into());
        }
        let keepalive_s = change.keepalive_s.unwrap_or(peer.keepalive_s);
        let starts_keepalive = peer.keepalive_s == 0 && keepalive_s > 0;
        peer.keepalive_s = keepalive_s;
        drop(peer);
        if is_new {
            self.reset_tunnel(&cell);
        } else if has_new_preshared {
            self.replace_tunnel(&cell);
        }
        self.update_allowed_ips(change, &cell);
        if starts_keepalive {
            cell.lock().start_keepalive(now, out);
        }
    }

    fn update_allowed_ips(&mut self, change: &PeerChange, cell: &Arc<PeerCell>) {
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
