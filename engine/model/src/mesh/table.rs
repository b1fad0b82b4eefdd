//! The table of all known peers, and its fingerprint.
//!
//! Each machine gets the whole table, and each machine that is added or removed changes it. Clones are therefore
//! copy-on-write, and each peer's fingerprint is computed once, not once for each machine that gets the table.

use super::MeshPeer;
use crate::random::mix;
use crate::resource::ResourceId;
use serde::{Deserialize, Deserializer, Serialize, Serializer};
use std::collections::BTreeMap;
use std::ops::Index;
use std::sync::{Arc, OnceLock};

/// All known peers, by machine.
#[derive(Debug, Clone, Default)]
pub struct PeerTable(Arc<TableData>);

#[derive(Debug, Clone, Default)]
struct TableData {
    /// Sorted by machine.
    peers: Vec<MeshPeer>,
    /// The fingerprint of each peer, in the same order.
    fingerprints: Vec<u64>,
    /// The fingerprint of the whole table, cached on first use.
    fingerprint: OnceLock<u64>,
}

impl PeerTable {
    /// Returns a hash that is equal for equal tables. Machines store it, so it must stay the same across releases.
    #[must_use]
    pub fn fingerprint(&self) -> u64 {
        let data = &*self.0;
        *data.fingerprint.get_or_init(|| {
            let peers = data.fingerprints.iter();
            peers.fold(mix(data.peers.len() as u64), |hash, peer| mix(hash ^ peer))
        })
    }

    /// The number of peers.
    #[must_use]
    pub fn len(&self) -> usize {
        self.0.peers.len()
    }

    /// Whether there are no peers.
    #[must_use]
    pub fn is_empty(&self) -> bool {
        self.0.peers.is_empty()
    }

    /// The peer on a machine.
    #[must_use]
    pub fn get(&self, machine: &ResourceId) -> Option<&MeshPeer> {
        self.position(machine).ok().map(|at| &self.0.peers[at])
    }

    /// Whether a machine is a peer.
    #[must_use]
    pub fn contains_key(&self, machine: &ResourceId) -> bool {
        self.position(machine).is_ok()
    }

    /// The machines of the peers, in order.
    pub fn keys(&self) -> impl Iterator<Item = &ResourceId> {
        self.values().map(|peer| &peer.machine)
    }

    /// The peers, in order of machine.
    pub fn values(&self) -> std::slice::Iter<'_, MeshPeer> {
        self.0.peers.iter()
    }

    /// Adds a peer, or replaces the one on its machine.
    pub fn insert(&mut self, peer: MeshPeer) {
        let fingerprint = peer.fingerprint();
        let position = self.position(&peer.machine);
        let data = self.data_mut();
        match position {
            Ok(at) => {
                data.peers[at] = peer;
                data.fingerprints[at] = fingerprint;
            }
            Err(at) => {
                data.peers.insert(at, peer);
                data.fingerprints.insert(at, fingerprint);
            }
        }
    }

    /// Removes the peer on a machine, if there is one.
    pub fn remove(&mut self, machine: &ResourceId) -> Option<MeshPeer> {
        let at = self.position(machine).ok()?;
        let data = self.data_mut();
        data.fingerprints.remove(at);
        Some(data.peers.remove(at))
    }

    fn position(&self, machine: &ResourceId) -> Result<usize, usize> {
        let peers = &self.0.peers;
        peers.binary_search_by(|peer| peer.machine.cmp(machine))
    }

    /// Returns the data for modification: unshares it from clones, and clears the cached fingerprint.
    fn data_mut(&mut self) -> &mut TableData {
        let data = Arc::make_mut(&mut self.0);
        data.fingerprint = OnceLock::new();
        data
    }
}

/// Avoids comparing the peers where possible: tables that share their data are equal, and tables with different
/// fingerprints are not.
impl PartialEq for PeerTable {
    fn eq(&self, other: &Self) -> bool {
        Arc::ptr_eq(&self.0, &other.0)
            || (self.fingerprint() == other.fingerprint() && self.0.peers == other.0.peers)
    }
}

impl Eq for PeerTable {}

impl Index<&ResourceId> for PeerTable {
    type Output = MeshPeer;

    fn index(&self, machine: &ResourceId) -> &MeshPeer {
        let peer = self.get(machine);
        peer.unwrap_or_else(|| panic!("{machine} is a peer"))
    }
}

impl FromIterator<MeshPeer> for PeerTable {
    fn from_iter<I: IntoIterator<Item = MeshPeer>>(peers: I) -> Self {
        let mut table = Self::default();
        peers.into_iter().for_each(|peer| table.insert(peer));
        table
    }
}

impl<const N: usize> From<[MeshPeer; N]> for PeerTable {
    fn from(peers: [MeshPeer; N]) -> Self {
        peers.into_iter().collect()
    }
}

/// Serializes the table as a map, keyed by machine.
impl Serialize for PeerTable {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        serializer.collect_map(self.values().map(|peer| (&peer.machine, peer)))
    }
}

impl<'de> Deserialize<'de> for PeerTable {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        let peers = BTreeMap::<ResourceId, MeshPeer>::deserialize(deserializer)?;
        Ok(peers.into_values().collect())
    }
}

/// Serializes the table as a list, for calls.
pub(crate) mod as_list {
    use super::{MeshPeer, PeerTable};
    use serde::{Deserialize, Deserializer, Serializer};

    pub(crate) fn serialize<S: Serializer>(
        table: &PeerTable,
        serializer: S,
    ) -> Result<S::Ok, S::Error> {
        serializer.collect_seq(table.values())
    }

    pub(crate) fn deserialize<'de, D: Deserializer<'de>>(
        deserializer: D,
    ) -> Result<PeerTable, D::Error> {
        let peers = Vec::<MeshPeer>::deserialize(deserializer)?;
        Ok(peers.into_iter().collect())
    }
}
