//! Chooses the nodes for volume replicas: failure domains without a replica first, and among their nodes the least
//! filled one that has enough free space.
//!
//! Nodes are kept sorted, because a cluster can have thousands of nodes and volumes.

use std::collections::{BTreeMap, BTreeSet};

/// The remaining nodes with storage.
pub(super) struct ReplicaNodes {
    /// The bytes stored on each node.
    stored: Vec<u64>,
    /// The capacity of each node, in bytes.
    capacities: Vec<u64>,
    /// The failure domain of each node, for spreading replicas. `None` if the node stores no replicas.
    domain_of: Vec<Option<usize>>,
    /// The nodes of each domain, sorted by their stored bytes.
    domains: BTreeMap<usize, BTreeSet<(u64, usize)>>,
    /// The free bytes of each node for local volumes, if these have a disk of their own.
    local_free: Vec<Option<u64>>,
    /// Whether replicas may share a domain if there are too few domains.
    may_share: bool,
}

impl ReplicaNodes {
    pub(super) fn new(
        stored: Vec<u64>,
        capacities: Vec<u64>,
        local_free: Vec<Option<u64>>,
        domain_of: Vec<Option<usize>>,
        may_share: bool,
    ) -> Self {
        let mut domains = BTreeMap::<usize, BTreeSet<(u64, usize)>>::new();
        for (node, domain) in domain_of.iter().enumerate() {
            if let Some(domain) = domain {
                let nodes = domains.entry(*domain).or_default();
                nodes.insert((stored[node], node));
            }
        }
        Self {
            stored,
            capacities,
            domain_of,
            domains,
            local_free,
            may_share,
        }
    }

    fn has_space(&self, node: usize, bytes: u64) -> bool {
        self.domain_of[node].is_some() && bytes <= self.capacities[node] - self.stored[node]
    }

    /// Stores a replica of `bytes` bytes on a node. Returns whether the node had enough free space.
    pub(super) fn store(&mut self, node: usize, bytes: u64) -> bool {
        if !self.has_space(node, bytes) {
            return false;
        }
        let before = self.stored[node];
        self.stored[node] += bytes;
        let nodes = self.domain_of[node].and_then(|domain| self.domains.get_mut(&domain));
        if let Some(nodes) = nodes {
            nodes.remove(&(before, node));
            nodes.insert((before + bytes, node));
        }
        true
    }

    /// Like `store`, for a local volume.
    pub(super) fn store_locally(&mut self, node: usize, bytes: u64) -> bool {
        let Some(free) = self.local_free[node] else {
            return self.store(node, bytes);
        };
        self.local_free[node] = Some(free.checked_sub(bytes).unwrap_or(free));
        bytes <= free
    }

    /// Chooses nodes for `missing` more replicas of a volume that has replicas on `existing`. Returns fewer nodes if no
    /// more are available.
    pub(super) fn choose(&mut self, existing: &[usize], missing: usize, bytes: u64) -> Vec<usize> {
        // A volume has few replicas, so lists are faster than sets.
        let mut nodes_with_replica = existing.to_vec();
        let mut chosen = Vec::new();
        for _ in 0..missing {
            let Some(node) = self.best_node(&nodes_with_replica, bytes) else {
                break;
            };
            self.store(node, bytes);
            nodes_with_replica.push(node);
            chosen.push(node);
        }
        chosen
    }

    fn best_node(&self, nodes_with_replica: &[usize], bytes: u64) -> Option<usize> {
        let used_domains: Vec<_> = nodes_with_replica
            .iter()
            .map(|node| self.domain_of[*node])
            .collect();
        let best = self.domains.iter().filter_map(|(domain, nodes)| {
            let has_replica = used_domains.contains(&Some(*domain));
            let mut nodes = nodes.iter().filter(|_| self.may_share || !has_replica);
            let (stored, node) = nodes.find(|(_, node)| {
                !nodes_with_replica.contains(node) && self.has_space(*node, bytes)
            })?;
            Some((has_replica, *stored, *node))
        });
        best.min().map(|(.., node)| node)
    }
}
