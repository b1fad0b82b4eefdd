//! The nodes that cannot reach each other after the loss of their relay node.

use super::{Design, LostParts};
use quorate_manifest::manifest::Role;
use quorate_model::graph::failover_relay_nodes;

impl Design {
    /// The remaining nodes that cannot reach each other, because their relay node is lost and the failover agents have
    /// no other relay node. Each pair appears in both orders.
    pub(super) fn separated_nodes(&self, lost: &LostParts) -> impl Iterator<Item = [usize; 2]> {
        let has_other_relay = || {
            let mut backups = failover_relay_nodes(&self.topology).into_iter();
            backups.any(|node| lost.spares(node))
        };
        let at_risk =
            (!self.relay_nodes.is_empty() && !has_other_relay()).then_some(&self.relay_nodes);
        let pairs = at_risk.into_iter().flatten();
        let pairs = pairs.filter(move |it| !lost.spares(it.relay_node));
        pairs
            .map(|it| it.between)
            .filter(move |ends| ends.iter().all(|node| lost.spares(*node)))
    }

    /// The largest number of etcd members that any remaining member can reach, including itself.
    pub(crate) fn connected_members(&self, lost: &LostParts) -> usize {
        let members = self.nodes_with_role(Role::ControlPlane);
        let remaining: Vec<usize> = members.filter(|node| lost.spares(*node)).collect();
        let pairs = self.separated_nodes(lost);
        let pairs = pairs.filter(|ends| ends.iter().all(|node| remaining.contains(node)));
        let pairs: Vec<[usize; 2]> = pairs.collect();
        let unreachable = |member: &usize| pairs.iter().filter(|ends| ends[0] == *member).count();
        remaining.len() - remaining.iter().map(unreachable).min().unwrap_or(0)
    }
}
