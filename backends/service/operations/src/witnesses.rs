//! Tells the failover agents of the control plane nodes which machines traffic avoids, without an observation.
//!
//! It only reads the state, so it also works while `quorate run` has that. Whatever fails here is left to the plan that
//! follows, which reports it.

use crate::context::ClusterContext;
use crate::{runtime, state};
use quorate_manifest::manifest::{Manifest, NodePool, Role};
use quorate_model::mesh::MeshPeer;
use quorate_model::resource::ResourceId;
use std::net::Ipv4Addr;
use std::sync::Arc;
use std::time::Duration;
use tokio::task::JoinSet;
use tokio::time::timeout;

/// The plan waits so long for a witness that does not answer. The others do not wait for it.
const LIMIT: Duration = Duration::from_secs(10);

/// Returns how many witnesses have the news, and how many there are. None if no witness was asked.
pub fn tell(
    context: &ClusterContext,
    confirm: impl FnOnce(&str) -> bool,
) -> Option<(usize, usize)> {
    let manifest = &context.manifest;
    manifest.spec.failover.filter(|it| it.endpoints)?;
    let store = state::read_state(&context.place).ok()??;
    let world = context.open_world(Some(&store)).ok()?;
    let (witnesses, avoided) = witnesses_and_avoided(manifest, &world.peers());
    let question =
        "Change the endpoints of Services now, before the plan for load balancers and DNS records?";
    if witnesses.is_empty() || !confirm(question) {
        return None;
    }
    let news = Arc::new((world.addresses(&store), avoided));
    let responses = runtime::block_on(async {
        let tasks = witnesses.into_iter().map(|machine| {
            let (hosts, news) = (Arc::clone(&world.hosts), Arc::clone(&news));
            async move { timeout(LIMIT, hosts.set_avoided(&machine, &news.0, &news.1)).await }
        });
        tasks.collect::<JoinSet<_>>().join_all().await
    });
    let told = responses.iter().filter(|it| matches!(it, Ok(Ok(true))));
    Some((told.count(), responses.len()))
}

/// The control plane nodes among the machines that exist, and the mesh addresses of those at avoided providers.
fn witnesses_and_avoided(
    manifest: &Manifest,
    peers: &[MeshPeer],
) -> (Vec<ResourceId>, Vec<Ipv4Addr>) {
    let spec = &manifest.spec;
    let of_pools = |test: &dyn Fn(&NodePool) -> bool| {
        let pool = |peer: &MeshPeer| {
            spec.node_pools
                .iter()
                .find(|it| it.name == peer.machine.pool())
        };
        peers
            .iter()
            .filter(|it| pool(it).is_some_and(test))
            .collect::<Vec<_>>()
    };
    let witnesses = of_pools(&|it| it.roles.contains(&Role::ControlPlane));
    let avoided = of_pools(&|it| spec.avoids(&it.provider));
    (
        witnesses.iter().map(|it| it.machine.clone()).collect(),
        avoided.iter().map(|it| it.address).collect(),
    )
}
