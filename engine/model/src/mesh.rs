//! The mesh: its peers, and the tunnels that are derived from them.
//!
//! This module knows neither WireGuard's packets nor how a machine is configured.

mod key;
mod table;
#[cfg(test)]
mod tests;
mod tunnels;

pub use key::{InvalidMeshKey, MeshKey};
pub use table::PeerTable;
pub(crate) use table::as_list;
pub use tunnels::{MeshTunnel, tunnels};

use crate::random::{hash_name, mix};
use crate::resource::{ResourceId, ResourceSpec};
use ipnet::Ipv4Net;
use serde::{Deserialize, Serialize};
use std::net::{Ipv4Addr, SocketAddrV4};

/// One peer, with everything that the others need to reach it.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct MeshPeer {
    /// Its machine.
    pub machine: ResourceId,
    /// Its public key.
    pub key: MeshKey,
    /// Its mesh address, which never changes.
    pub address: Ipv4Addr,
    /// The UDP port on which it listens.
    pub port: u16,
    /// The network that the mesh runs on: a provider's network in one region, or the provider's name for existing
    /// hosts. Peers in the same underlay reach each other at their private addresses.
    pub underlay: String,
    /// Whether it is behind a NAT, so that peers in other underlays cannot connect to it.
    pub dial_out: bool,
    /// Its public address: on its interface, or by 1:1 NAT.
    pub public: Option<Ipv4Addr>,
    /// Its address in the underlay.
    pub private: Option<Ipv4Addr>,
    /// Its pod subnet, which other peers reach through it.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub pods: Option<Ipv4Net>,
}

/// The addresses of a machine.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub struct MachineAddresses {
    /// See [`MeshPeer::public`].
    pub public: Option<Ipv4Addr>,
    /// See [`MeshPeer::private`].
    pub private: Option<Ipv4Addr>,
}

impl MeshPeer {
    /// The name of the provider at which its machine was created.
    #[must_use]
    pub fn provider(&self) -> &str {
        let parts = self.underlay.split_once('/');
        parts.map_or(&self.underlay, |(provider, _)| provider)
    }

    /// Creates a peer from a spec. Returns `None` if the spec is not a [`ResourceSpec::Peer`].
    #[must_use]
    pub fn new(
        machine: &ResourceId,
        spec: &ResourceSpec,
        key: MeshKey,
        addresses: MachineAddresses,
    ) -> Option<Self> {
        let ResourceSpec::Peer {
            address,
            port,
            mtu: _,
            underlay,
            dial_out,
            pods,
            access: _,
        } = spec
        else {
            return None;
        };
        Some(Self {
            machine: machine.clone(),
            key,
            address: *address,
            port: *port,
            underlay: underlay.clone(),
            dial_out: *dial_out,
            public: addresses.public,
            private: addresses.private,
            pods: *pods,
        })
    }

    /// Whether its underlay is a provider's network in a region, and not a network of existing hosts.
    #[must_use]
    pub fn is_at_provider(&self) -> bool {
        self.underlay.contains('/')
    }

    /// Whether it is behind the NAT of a cloud subnet, and not an existing host.
    fn uses_subnet_nat(&self) -> bool {
        self.dial_out && self.is_at_provider()
    }

    fn fingerprint(&self) -> u64 {
        hash_name(&serde_json::to_string(self).expect("a peer is plain data"))
    }

    /// Returns all networks that are routed to this peer.
    fn networks(&self) -> impl Iterator<Item = Ipv4Net> {
        std::iter::once(Ipv4Net::from(self.address)).chain(self.pods)
    }

    /// Whether either peer can connect to the other. If not, they need a relay node.
    #[must_use]
    pub fn has_tunnel_to(&self, other: &Self) -> bool {
        self.endpoint(other).is_some() || other.endpoint(self).is_some()
    }

    /// Returns the endpoint at which `from` connects to this peer, or `None` if this peer must connect first. An
    /// existing host behind a NAT is reachable only from behind the same NAT; a private machine is reachable from its
    /// whole network.
    fn endpoint(&self, from: &Self) -> Option<SocketAddrV4> {
        let is_local = self.underlay == from.underlay
            && (from.dial_out || !self.dial_out || self.uses_subnet_nat());
        let private = self.private.filter(|_| is_local);
        let public = self.public.filter(|_| !self.dial_out);
        let address = private.or(public)?;
        Some(SocketAddrV4::new(address, self.port))
    }
}

/// Returns the fingerprint of a machine's links, which changes with their spec and with any peer.
#[must_use]
pub fn links_fingerprint(spec_hash: u64, table_hash: u64, machine: &ResourceId) -> u64 {
    mix(spec_hash ^ mix(table_hash ^ machine.stable_hash()))
}
