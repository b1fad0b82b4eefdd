//! The routes on which SSH reaches a machine that has no public address.
//!
//! Every public machine of the cluster can be a jump node. This module does not know which routes work.

use crate::mesh::MeshPeer;
use crate::resource::ResourceId;
use quorate_manifest::manifest::Manifest;
use std::collections::BTreeMap;
use std::net::Ipv4Addr;

/// The networks that a machine is in.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct MachineSite {
    /// The machine.
    pub machine: ResourceId,
    /// Its private network, as in [`MeshPeer::underlay`].
    pub underlay: String,
    /// Whether it accepts connections at a public address.
    pub is_public: bool,
    /// Its address in the private network.
    pub private: Option<Ipv4Addr>,
    /// Its mesh address, if it has joined the mesh.
    pub mesh: Option<Ipv4Addr>,
}

impl From<&MeshPeer> for MachineSite {
    fn from(peer: &MeshPeer) -> Self {
        Self {
            machine: peer.machine.clone(),
            underlay: peer.underlay.clone(),
            is_public: peer.public.is_some() && !peer.dial_out,
            private: peer.private,
            mesh: Some(peer.address),
        }
    }
}

/// Returns whether a peer's machine was created without a public address.
#[must_use]
pub fn is_private(peer: &MeshPeer) -> bool {
    peer.is_at_provider() && peer.public.is_none() && peer.private.is_some()
}

/// Returns whether the manifest creates the machines of this machine's pool without a public address.
#[must_use]
pub fn is_in_private_pool(manifest: &Manifest, machine: &ResourceId) -> bool {
    let mut pools = manifest.spec.node_pools.iter();
    pools.any(|pool| pool.name == machine.pool() && pool.is_private())
}

/// Returns the SSH address of each peer: the public one, or the private one of a private machine.
#[must_use]
pub fn ssh_addresses(peers: &[MeshPeer]) -> Vec<(ResourceId, Ipv4Addr)> {
    let address = |peer: &MeshPeer| peer.public.or(peer.private.filter(|_| is_private(peer)));
    let peers = peers.iter();
    peers
        .filter_map(|peer| Some((peer.machine.clone(), address(peer)?)))
        .collect()
}

/// The network that carries the last hop of a route.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum RouteKind {
    /// A jump node in the machine's own network connects to its private address.
    PrivateNetwork,
    /// A jump node in another network connects to its mesh address.
    Mesh,
    /// Quorate connects to the private address itself. This requires a VPN, or that Quorate runs in that network.
    Direct,
}

/// One way to reach a private machine.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct SshRoute {
    /// The network of the last hop.
    pub kind: RouteKind,
    /// The jump node. Only a direct route has none.
    pub jump_node: Option<ResourceId>,
    /// The address of the machine on this route.
    pub address: Ipv4Addr,
}

/// Returns the routes to a private machine, in the order of [`RouteKind`]. Consecutive mesh routes use
/// different providers if possible, so that the loss of one provider delays a login only once.
pub fn routes<'a>(
    target: &MachineSite,
    machines: impl IntoIterator<Item = &'a MachineSite>,
) -> Vec<SshRoute> {
    let public = machines.into_iter();
    let public = public.filter(|it| it.is_public && it.machine != target.machine);
    let (same_network, mut other_networks): (Vec<_>, Vec<_>) =
        public.partition(|it| it.underlay == target.underlay);
    other_networks.retain(|it| it.mesh.is_some());
    let mut per_provider = BTreeMap::<&str, usize>::new();
    other_networks.sort_by_cached_key(|&site| {
        let provider = site.underlay.split('/').next().unwrap_or_default();
        *per_provider
            .entry(provider)
            .and_modify(|it| *it += 1)
            .or_default()
    });
    let route = |kind, jump_node: Option<&MachineSite>, address: Option<Ipv4Addr>| {
        Some(SshRoute {
            kind,
            jump_node: jump_node.map(|it| it.machine.clone()),
            address: address?,
        })
    };
    let same_network = same_network.into_iter();
    let same_network =
        same_network.map(|it| route(RouteKind::PrivateNetwork, Some(it), target.private));
    let other_networks = other_networks.into_iter();
    let other_networks = other_networks.map(|it| route(RouteKind::Mesh, Some(it), target.mesh));
    let direct = route(RouteKind::Direct, None, target.private);
    same_network
        .chain(other_networks)
        .chain([direct])
        .flatten()
        .collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    fn site(name: &str, underlay: &str, is_public: bool) -> MachineSite {
        MachineSite {
            machine: ResourceId::new(format!("shop/{name}/1")),
            underlay: underlay.to_owned(),
            is_public,
            private: Some(Ipv4Addr::new(10, 20, 0, 5)),
            mesh: Some(Ipv4Addr::new(10, 88, 0, 5)),
        }
    }

    fn describe_routes(target: &MachineSite, machines: &[MachineSite]) -> Vec<String> {
        let text = |route: &SshRoute| match &route.jump_node {
            Some(jump_node) => format!("{jump_node} {}", route.address),
            None => route.address.to_string(),
        };
        routes(target, machines).iter().map(text).collect()
    }

    #[test]
    fn own_network_comes_first_then_alternating_providers_then_the_direct_route() {
        let target = site("w", "aws/fra", false);
        let machines = [
            site("a", "gcp/fra", true),
            site("b", "gcp/ams", true),
            site("c", "azure/sto", true),
            site("d", "aws/fra", true),
            site("e", "aws/fra", false),
            target.clone(),
        ];
        let expected = [
            "shop/d/1 10.20.0.5",
            "shop/a/1 10.88.0.5",
            "shop/c/1 10.88.0.5",
            "shop/b/1 10.88.0.5",
            "10.20.0.5",
        ];
        assert_eq!(describe_routes(&target, &machines), expected);
    }

    #[test]
    fn mesh_route_needs_both_machines_in_the_mesh() {
        let outside = |site| MachineSite { mesh: None, ..site };
        let (target, near) = (site("w", "a/1", false), outside(site("near", "a/1", true)));
        let far = site("far", "b/1", true);
        let expected = ["shop/near/1 10.20.0.5", "10.20.0.5"];
        let machines = [near.clone(), outside(far.clone())];
        assert_eq!(describe_routes(&target, &machines), expected);
        assert_eq!(describe_routes(&outside(target), &[near, far]), expected);
    }
}
