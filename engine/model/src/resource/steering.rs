//! How a load balancer chooses among the healthy backends of a listener.

use serde::{Deserialize, Serialize};
use std::net::Ipv4Addr;

/// The rules for choosing a backend. By default, all healthy backends get the same share of new connections.
#[derive(Debug, Clone, PartialEq, Eq, Default, Serialize, Deserialize)]
#[serde(default)]
pub struct Steering {
    /// The preference for backends at the load balancer's own provider.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub local: Option<LocalBackends>,
    /// Whether the failover agent keeps new connections away from avoided machines.
    pub follows_agent: bool,
    /// Whether the load balancer publishes its [rank](crate::dns_checks) for DNS health checks.
    pub publishes_rank: bool,
}

impl Steering {
    pub(super) fn is_default(&self) -> bool {
        *self == Self::default()
    }
}

/// The backends at the provider of a load balancer machine, and the share of all clients that arrives there.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct LocalBackends {
    /// The mesh addresses of the local backends.
    pub addresses: Vec<Ipv4Addr>,
    /// The number of the load balancer's machines at this provider.
    pub balancers: usize,
    /// The number of the load balancer's machines at all providers.
    pub all_balancers: usize,
}

impl LocalBackends {
    /// Returns how many of 1,000 connections are reserved for the local backends, given the numbers of usable
    /// backends at this provider and at the others. The remaining connections are spread over all usable backends.
    ///
    /// This is the largest share with which no backend gets more than twice its even share, even if the other providers
    /// keep nothing local. It needs no data from other load balancers, so HAProxy can calculate it per connection.
    #[must_use]
    pub fn reserved_per_mille(&self, local: usize, remote: usize) -> usize {
        (1_000 * local * self.all_balancers / (remote * self.balancers).max(1)).min(1_000)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn reserved(balancers: [usize; 3], nodes: [usize; 3]) -> [usize; 3] {
        [0, 1, 2].map(|at| {
            let local = LocalBackends {
                addresses: Vec::new(),
                balancers: balancers[at],
                all_balancers: balancers.iter().sum(),
            };
            local.reserved_per_mille(nodes[at], nodes.iter().sum::<usize>() - nodes[at])
        })
    }

    #[test]
    fn providers_of_similar_size_keep_all_connections() {
        assert_eq!(reserved([1; 3], [1, 1, 2]), [1_000; 3]);
        assert_eq!(reserved([1, 1, 0], [1, 9, 0]), [222, 1_000, 0]);
    }

    #[test]
    fn no_backend_gets_more_than_twice_its_even_share() {
        for balancers in [[1, 1, 1], [1, 0, 0], [2, 1, 0], [5, 1, 1]] {
            for nodes in (1..1_000).map(|it| [it / 100, it / 10 % 10, it % 10]) {
                let shares = reserved(balancers, nodes);
                let kept = [0, 1, 2].map(|at| shares[at] * balancers[at]);
                let all = 1_000 * balancers.iter().sum::<usize>();
                let spread = all - kept.iter().sum::<usize>();
                for (kept, count) in kept.into_iter().zip(nodes) {
                    let load = kept * nodes.iter().sum::<usize>() + spread * count;
                    assert!(load <= 2 * all * count, "{balancers:?} {nodes:?}");
                }
            }
        }
    }
}
