//! A WireGuard device: takes datagrams, packets, time and configuration, and returns datagrams and
//! packets.
//!
//! The device knows no socket, interface or thread, and takes the time as an argument. The exception is that
//! boringtun's tunnels read their own clock (handshake timers) and random numbers (ephemeral keys). The data path takes
//! `&self` and locks one peer at a time, so that workers share a device; configuration takes `&mut self`.

mod configure;
mod traffic;

use crate::allowed::AllowedIps;
use crate::keys::PrivateKey;
pub use crate::peer::ClockReading;
use crate::peer::{DeviceIdentity, TunnelPeer};
use crate::uapi::{DeviceView, PeerView};
use quorate_model::mesh::MeshKey;
use std::collections::{BTreeMap, HashMap};
use std::sync::{Arc, Mutex, MutexGuard};

/// A peer behind its own lock. The key is outside the lock, so that it can be read without locking.
struct PeerCell {
    key: MeshKey,
    peer: Mutex<TunnelPeer>,
}

impl PeerCell {
    fn lock(&self) -> MutexGuard<'_, TunnelPeer> {
        self.peer
            .lock()
            .expect("no thread panics while it holds a peer")
    }
}

/// A WireGuard device.
pub struct Device {
    private_key: Option<PrivateKey>,
    identity: Option<DeviceIdentity>,
    peers: BTreeMap<MeshKey, Arc<PeerCell>>,
    /// The peers by tunnel index, which incoming datagrams carry in their receiver index.
    by_index: HashMap<u32, Arc<PeerCell>>,
    allowed: AllowedIps<Arc<PeerCell>>,
    next_index: u32,
    listen_port: u16,
    fwmark: u32,
}

impl Device {
    /// Creates a device without a key or peers. `seed` should differ at each start, so that datagrams for an earlier
    /// device match no session.
    #[must_use]
    pub fn new(seed: u32) -> Self {
        Self {
            private_key: None,
            identity: None,
            peers: BTreeMap::new(),
            by_index: HashMap::new(),
            allowed: AllowedIps::default(),
            next_index: seed,
            listen_port: 0,
            fwmark: 0,
        }
    }

    /// The device's UDP port, as configured or as the host chose it.
    #[must_use]
    pub fn listen_port(&self) -> u16 {
        self.listen_port
    }

    /// Sets the port that the host listens on.
    pub fn set_listen_port(&mut self, port: u16) {
        self.listen_port = port;
    }

    /// The fwmark of the device's datagrams; 0 for none.
    #[must_use]
    pub fn fwmark(&self) -> u32 {
        self.fwmark
    }

    /// Returns the device's state, including the private key.
    #[must_use]
    pub fn view(&self) -> DeviceView {
        DeviceView {
            private_key: self.private_key.clone(),
            listen_port: self.listen_port,
            fwmark: self.fwmark,
            peers: self
                .peers
                .values()
                .map(|cell| self.peer_view(cell))
                .collect(),
        }
    }

    fn peer_view(&self, cell: &Arc<PeerCell>) -> PeerView {
        let peer = cell.lock();
        PeerView {
            key: cell.key,
            preshared_key: peer.preshared,
            endpoint: peer.endpoint.map(|endpoint| endpoint.remote),
            last_handshake: peer.last_handshake,
            rx_bytes: peer.rx_bytes,
            tx_bytes: peer.tx_bytes,
            keepalive_s: peer.keepalive_s,
            allowed: self.allowed.networks(|owner| Arc::ptr_eq(owner, cell)),
        }
    }
}
