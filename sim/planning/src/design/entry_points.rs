//! The load balancer nodes of an entry point, and its backends. The failure table (the result of losing each domain)
//! and the availability calculation share these definitions.

use super::{Design, LostParts};
use quorate_manifest::manifest::{LbKind, LbRole, LoadBalancer, Role};

impl Design {
    /// The nodes of a load balancer whose addresses clients know. With a DNS name, these are all of its nodes. Without
    /// one, clients know only the first node's address, as in the simulated world.
    pub(crate) fn known_load_balancers(&self, balancer: &LoadBalancer) -> Vec<usize> {
        let pool_of = |at: usize| self.topology.pool_name(&self.nodes()[at]);
        let all = 0..self.nodes().len();
        let mut records = self.manifest.spec.dns.iter();
        if records.any(|dns| dns.load_balancer == balancer.name) {
            let is_member = |at: &usize| balancer.pools.iter().any(|pool| pool == pool_of(*at));
            return all.filter(is_member).collect();
        }
        let mut pools = balancer.pools.iter();
        let first = pools.find_map(|pool| all.clone().find(|at| pool == pool_of(*at)));
        first.into_iter().collect()
    }

    /// The nodes to which a listener forwards: all API servers or all workers, or only those in its target pools.
    pub(crate) fn backends(&self, listener: &LbRole) -> Vec<usize> {
        let backend_role = match listener.kind {
            LbKind::Api => Role::ControlPlane,
            LbKind::Ingress => Role::Worker,
        };
        let is_target = |at: &usize| {
            let pool = self.topology.pool_name(&self.nodes()[*at]);
            listener.target_pools.is_empty()
                || listener.target_pools.iter().any(|name| name == pool)
        };
        self.nodes_with_role(backend_role)
            .filter(is_target)
            .collect()
    }

    /// Whether a remaining ingress backend can no longer reach another worker, because their relay node is lost and no
    /// other relay remains. Both nodes stay Ready, so a share of all requests fails.
    pub(crate) fn has_lost_relay(&self, listener: &LbRole, lost: &LostParts) -> bool {
        listener.kind == LbKind::Ingress
            && self.separated_nodes(lost).any(|[first, second]| {
                self.nodes()[second].has_role(Role::Worker)
                    && self.backends(listener).contains(&first)
            })
    }
}
