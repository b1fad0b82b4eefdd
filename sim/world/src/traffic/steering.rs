//! How a load balancer spreads new connections over the healthy backends of a listener.
//!
//! The rules are those of the real load balancers. This module does not depend on health checks or why a machine is
//! avoided.

use crate::ids::EndpointId;
use quorate_model::resource::LocalBackends;
use std::collections::BTreeSet;

/// The preferences of one listener. By default, all healthy backends get the same share.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub struct BackendSteering {
    /// The preference for the load balancer's own provider, and the backends at that provider.
    pub local: Option<(LocalBackends, BTreeSet<EndpointId>)>,
    /// The backends that are used only if no other one is healthy.
    pub bypassed: BTreeSet<EndpointId>,
    /// Whether the failover agents keep traffic off the load balancer itself. This raises its rank, a penalty: DNS
    /// publishes only the load balancers with the lowest rank.
    pub is_avoided: bool,
    /// Whether that rank also rises while this listener has no healthy backend.
    pub counts_for_rank: bool,
}

impl BackendSteering {
    /// The healthy backends that may get connections.
    pub(super) fn usable(&self, healthy: &[EndpointId]) -> Vec<EndpointId> {
        let mut usable = healthy.to_vec();
        if healthy.iter().any(|it| !self.bypassed.contains(it)) {
            usable.retain(|it| !self.bypassed.contains(it));
        }
        usable
    }

    /// The order in which backends get connections. Each backend occurs in proportion to its share.
    pub(super) fn rotation(&self, healthy: &[EndpointId]) -> Vec<EndpointId> {
        let usable = self.usable(healthy);
        let Some((rule, same_provider)) = &self.local else {
            return usable;
        };
        let mut local = usable.clone();
        local.retain(|it| same_provider.contains(it) && !self.bypassed.contains(it));
        match rule.reserved_per_mille(local.len(), usable.len() - local.len()) {
            0 => usable,
            1_000 => local,
            reserved => {
                let slots = (0..1_000 * usable.len().div_ceil(100)).map(|slot| {
                    let local_slots = slot * reserved / 1_000;
                    if (slot + 1) * reserved / 1_000 > local_slots {
                        local[local_slots % local.len()]
                    } else {
                        usable[(slot - local_slots) % usable.len()]
                    }
                });
                slots.collect()
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn local_backend_gets_its_share_unless_it_is_bypassed() {
        let rule = LocalBackends {
            addresses: Vec::new(),
            balancers: 1,
            all_balancers: 2,
        };
        let nodes: Vec<_> = (0..10).map(EndpointId).collect();
        let mut steering = BackendSteering {
            local: Some((rule, [nodes[0]].into())),
            ..BackendSteering::default()
        };
        assert_eq!(steering.rotation(&nodes[..3]), nodes[..1]);
        assert_eq!(steering.rotation(&nodes[1..]), nodes[1..]);
        // Of 1,000 connections, 222 are reserved for the local backend, which also gets a tenth of the others.
        let turns = steering.rotation(&nodes);
        assert_eq!(turns.iter().filter(|it| **it == nodes[0]).count(), 300);
        steering.bypassed.insert(nodes[0]);
        assert_eq!(steering.rotation(&nodes), nodes[1..]);
        assert_eq!(steering.rotation(&nodes[..1]), nodes[..1]);
    }
}
