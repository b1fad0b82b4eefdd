//! Packets between two peers behind different NATs: they go through a third one, and need it to run.

use super::SimNet;
use crate::ids::EndpointId;
use quorate_manifest::time::{Span, Time};
use std::collections::{BTreeMap, BTreeSet};

/// The hubs of all such pairs.
#[derive(Debug, Clone, Default)]
pub(super) struct NatRelays {
    /// By sender and receiver.
    between: BTreeMap<(EndpointId, EndpointId), EndpointId>,
    /// Endpoints that pass nothing on.
    stopped: BTreeSet<EndpointId>,
}

impl SimNet {
    /// Sets the hubs through which an endpoint sends, each after the receiver.
    pub fn set_hubs(
        &mut self,
        from: EndpointId,
        hubs: impl IntoIterator<Item = (EndpointId, EndpointId)>,
    ) {
        self.change();
        let between = &mut self.hubs.between;
        between.retain(|(sender, _), _| *sender != from);
        between.extend(hubs.into_iter().map(|(to, hub)| ((from, to), hub)));
    }

    /// Says whether the machine of an endpoint runs.
    pub fn set_forwarding(&mut self, endpoint: EndpointId, runs: bool) {
        if runs {
            self.hubs.stopped.remove(&endpoint)
        } else {
            self.hubs.stopped.insert(endpoint)
        };
    }

    /// The endpoint through which one sends to another.
    #[must_use]
    #[inline]
    pub fn relay_node_between(&self, from: EndpointId, to: EndpointId) -> Option<EndpointId> {
        if !self.has_hubs() {
            return None;
        }
        self.hubs.between.get(&(from, to)).copied()
    }

    #[inline]
    pub(super) fn has_hubs(&self) -> bool {
        !self.hubs.between.is_empty()
    }

    pub(super) fn forwards(&self, hub: EndpointId) -> bool {
        !self.hubs.stopped.contains(&hub)
    }

    pub(super) fn is_open_through(&self, now: Time, [from, hub, to]: [EndpointId; 3]) -> bool {
        // WireGuard drops a packet that its receiver expects from another relay node. This applies only to private
        // machines, so that runs with existing hosts keep their released traces.
        let is_expected = self.relay_node_between(to, from) == Some(hub)
            || !(self.endpoint(from).is_private() || self.endpoint(to).is_private());
        is_expected
            && self.forwards(hub)
            && [(from, hub), (hub, to), (from, to)]
                .iter()
                .all(|(from, to)| self.is_directly_open(now, *from, *to))
    }

    pub(super) fn delay_through(&mut self, now: Time, way: [EndpointId; 3]) -> Option<Span> {
        let [from, hub, to] = way;
        if !self.is_open_through(now, way) {
            return None;
        }
        Some(self.direct_delay(now, from, hub)? + self.direct_delay(now, hub, to)?)
    }
}
