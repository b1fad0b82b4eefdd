//! Tells the failover agents on the control plane nodes which machines traffic must avoid, without an observation.
//!
//! This module only reads the state, so it also works while `quorate run` holds the lock. Failures are left to the plan
//! that follows, which reports them.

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

/// How long the update of one witness may delay the plan. The witnesses are updated concurrently.
const WITNESS_TIMEOUT: Duration = Duration::from_secs(10);

/// Sends the avoided machines to each witness. Returns the number of updated witnesses and the number of all witnesses,
/// or `None` if none was contacted.
pub fn send_avoided(
    context: &ClusterContext,
    confirm: impl FnOnce(&str) -> bool,
) -> Option<(usize, usize)> {
    let manifest = &context.manifest;
    manifest.spec.failover.filter(|it| it.endpoints)?;
    let store = state::read_state(&context.state_location).ok()??;
    let world = context.open_world(Some(&store)).ok()?;
    let (witnesses, avoided) = witnesses_and_avoided(manifest, &world.peers());
    let question =
        "Change the endpoints of Services now, before the plan for load balancers and DNS records?";
    if witnesses.is_empty() || !confirm(question) {
        return None;
    }
    let update = Arc::new((world.addresses(&store), avoided));
    let responses = runtime::block_on(async {
        let tasks = witnesses.into_iter().map(|machine| {
            let (hosts, update) = (Arc::clone(&world.hosts), Arc::clone(&update));
            async move {
                timeout(
                    WITNESS_TIMEOUT,
                    hosts.set_avoided(&machine, &update.0, &update.1),
                )
                .await
            }
        });
        tasks.collect::<JoinSet<_>>().join_all().await
    });
    let updated = responses.iter().filter(|it| matches!(it, Ok(Ok(true))));
    Some((updated.count(), responses.len()))
}

/// Returns the existing control plane nodes, and the mesh addresses of all machines at avoided providers.
fn witnesses_and_avoided(
    manifest: &Manifest,
    peers: &[MeshPeer],
) -> (Vec<ResourceId>, Vec<Ipv4Addr>) {
    let spec = &manifest.spec;
    let peers_in_pools = |predicate: &dyn Fn(&NodePool) -> bool| {
        let pool = |peer: &MeshPeer| {
            spec.node_pools
                .iter()
                .find(|it| it.name == peer.machine.pool())
        };
        peers
            .iter()
            .filter(|it| pool(it).is_some_and(predicate))
            .collect::<Vec<_>>()
    };
    let witnesses = peers_in_pools(&|it| it.roles.contains(&Role::ControlPlane));
    let avoided = peers_in_pools(&|it| spec.avoids(&it.provider));
    (
        witnesses.iter().map(|it| it.machine.clone()).collect(),
        avoided.iter().map(|it| it.address).collect(),
    )
}
