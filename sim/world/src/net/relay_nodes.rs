//! Packets between two peers behind different NATs. They pass through a relay node, which must be running.

use super::SimNet;
use crate::ids::EndpointId;
use quorate_manifest::time::{Span, Time};
use std::collections::{BTreeMap, BTreeSet};

/// The relay nodes of all pairs of peers behind different NATs.
#[derive(Debug, Clone, Default)]
pub(super) struct NatRelays {
    /// The relay node for each sender and receiver.
    between: BTreeMap<(EndpointId, EndpointId), EndpointId>,
    /// Endpoints that do not forward packets.
    stopped: BTreeSet<EndpointId>,
}

impl SimNet {
    /// Sets the relay nodes through which an endpoint sends, as pairs of receiver and relay node.
    pub fn set_relay_nodes(
        &mut self,
        from: EndpointId,
        relays: impl IntoIterator<Item = (EndpointId, EndpointId)>,
    ) {
        self.invalidate_links();
        let between = &mut self.relay_nodes.between;
        between.retain(|(sender, _), _| *sender != from);
        between.extend(relays.into_iter().map(|(to, relay)| ((from, to), relay)));
    }

    /// Sets whether an endpoint forwards packets, which it does while its machine is running.
    pub fn set_forwarding(&mut self, endpoint: EndpointId, is_running: bool) {
        if is_running {
            self.relay_nodes.stopped.remove(&endpoint)
        } else {
            self.relay_nodes.stopped.insert(endpoint)
        };
    }

    /// The relay node through which `from` sends to `to`.
    #[must_use]
    #[inline]
    pub fn relay_node_between(&self, from: EndpointId, to: EndpointId) -> Option<EndpointId> {
        if !self.has_relay_nodes() {
            return None;
        }
        self.relay_nodes.between.get(&(from, to)).copied()
    }

    #[inline]
    pub(super) fn has_relay_nodes(&self) -> bool {
        !self.relay_nodes.between.is_empty()
    }

    pub(super) fn forwards(&self, relay: EndpointId) -> bool {
        !self.relay_nodes.stopped.contains(&relay)
    }

    pub(super) fn is_open_through(&self, now: Time, [from, relay, to]: [EndpointId; 3]) -> bool {
        // WireGuard drops a packet that its receiver expects from another relay node. The model applies this only to
        // private machines, so that runs with existing hosts keep their released trace hashes.
        let is_expected = self.relay_node_between(to, from) == Some(relay)
            || !(self.endpoint(from).is_private() || self.endpoint(to).is_private());
        is_expected
            && self.forwards(relay)
            && [(from, relay), (relay, to), (from, to)]
                .iter()
                .all(|(from, to)| self.is_directly_open(now, *from, *to))
    }

    pub(super) fn delay_through(&mut self, now: Time, route: [EndpointId; 3]) -> Option<Span> {
        let [from, relay, to] = route;
        if !self.is_open_through(now, route) {
            return None;
        }
        Some(self.direct_delay(now, from, relay)? + self.direct_delay(now, relay, to)?)
    }
}
