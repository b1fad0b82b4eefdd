//! The networks of node pools, and those in which no machine can be a jump node.

use quorate_manifest::manifest::{Cluster, NodePool};
use std::collections::BTreeSet;

/// Returns the network of a pool's machines, as in [`crate::topology::Node::underlay`].
#[must_use]
pub fn pool_network(pool: &NodePool) -> String {
    if pool.hosts.is_empty() {
        let region = pool.region.as_ref().unwrap_or(&pool.provider);
        format!("{}/{region}", pool.provider)
    } else {
        pool.provider.clone()
    }
}

/// Returns the networks that can have private machines but no public machine. Quorate can set up a machine there only
/// if it has a direct route, such as a VPN.
#[must_use]
pub fn networks_without_jump_node(spec: &Cluster) -> BTreeSet<String> {
    let pools = || spec.node_pools.iter();
    let private = pools().filter(|it| it.is_private() && it.node_range().1 > 0);
    let mut networks: BTreeSet<String> = private.map(pool_network).collect();
    for pool in pools().filter(|it| !it.is_private() && it.node_range().0 > 0) {
        networks.remove(&pool_network(pool));
    }
    networks
}
