//! How fast the node lifecycle controller taints the lost nodes of a zone
//! (<https://kubernetes.io/docs/concepts/architecture/nodes/#rate-limits-on-eviction>).

use crate::timers::{NEVER, Timers};
use quorate_manifest::time::Span;

/// A zone with fewer lost nodes is never partly disrupted. No flag changes this.
const MIN_LOST: usize = 3;

/// The nodes of one zone.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub struct ZoneHealth {
    /// The total number of nodes.
    pub nodes: usize,
    /// The number of nodes that are not ready.
    pub not_ready: usize,
}

/// The state of a zone.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum ZoneDisruption {
    /// Enough nodes are ready.
    Normal,
    /// At least three nodes, and by default at least 55% of the nodes, are not ready. Some nodes are still ready.
    Partial,
    /// No node is ready.
    Full,
}

impl ZoneHealth {
    /// The state of the zone.
    #[must_use]
    pub fn disruption(self, timers: &Timers) -> ZoneDisruption {
        let Self { nodes, not_ready } = self;
        if nodes > 0 && not_ready >= nodes {
            ZoneDisruption::Full
        } else if not_ready >= MIN_LOST && not_ready * 100 >= nodes * timers.unhealthy_percent {
            ZoneDisruption::Partial
        } else {
            ZoneDisruption::Normal
        }
    }

    /// The time between two NoExecute taints, or `None` if the zone evicts no pods.
    /// See also [`all_zones_down`].
    #[must_use]
    pub fn taint_interval(self, timers: &Timers) -> Option<Span> {
        let interval = match self.disruption(timers) {
            ZoneDisruption::Normal | ZoneDisruption::Full => timers.eviction,
            ZoneDisruption::Partial if self.nodes > timers.large_zone => timers.secondary_eviction,
            ZoneDisruption::Partial => NEVER,
        };
        (interval < NEVER).then_some(interval)
    }
}

/// Whether there are nodes and none is ready. Kubernetes then evicts no pods in any zone.
pub fn all_zones_down(zones: impl IntoIterator<Item = ZoneHealth>) -> bool {
    let mut zones = zones.into_iter().filter(|zone| zone.nodes > 0).peekable();
    zones.peek().is_some() && zones.all(|zone| zone.not_ready >= zone.nodes)
}
