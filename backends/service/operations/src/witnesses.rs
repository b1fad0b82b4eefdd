//! Tells the failover agents of the control plane nodes which machines traffic avoids, without an observation.
//!
//! It only reads the state, so it also works while `quorate run` has that. Whatever fails here is left to the plan that
//! follows, which reports it.

use crate::args::TrafficArgs;
use crate::live::apply::ask;
use crate::live::runtime;
use crate::live::world::{self, LiveWorld};
use crate::read_manifest::read_manifest_quietly;
use quorate_manifest::manifest::{Manifest, NodePool, Role};
use quorate_model::mesh::MeshPeer;
use quorate_model::resource::ResourceId;
use std::io::{self, IsTerminal as _};
use std::net::Ipv4Addr;
use std::sync::Arc;
use std::time::Duration;
use tokio::task::JoinSet;
use tokio::time::timeout;

/// The plan waits so long for a witness that does not answer. The others do not wait for it.
const LIMIT: Duration = Duration::from_secs(10);

/// Returns how many witnesses have the news, and how many there are. None if no witness was asked.
pub(super) fn tell(args: &TrafficArgs) -> Option<(usize, usize)> {
    let (manifest, live) = (read_manifest_quietly(&args.wanted)?, &args.wanted.live);
    manifest.spec.failover.filter(|it| it.endpoints)?;
    let dir = world::state_dir(live.state.as_deref(), &manifest.metadata.name);
    let store = world::journal_state(&dir).ok()??;
    let world = LiveWorld::open(&manifest, Some(&store), live.agent.as_deref()).ok()?;
    let (witnesses, avoided) = witnesses_and_avoided(&manifest, &world.peers());
    let question =
        "Change the endpoints of Services now, before the plan for load balancers and DNS records?";
    let agrees = || args.yes || (io::stdin().is_terminal() && ask::agrees(question));
    if witnesses.is_empty() || !agrees() {
        return None;
    }
    let news = Arc::new((world.addresses(&store), avoided));
    let answers = runtime::block_on(async {
        let tasks = witnesses.into_iter().map(|machine| {
            let (hosts, news) = (Arc::clone(&world.hosts), Arc::clone(&news));
            async move { timeout(LIMIT, hosts.set_avoided(&machine, &news.0, &news.1)).await }
        });
        tasks.collect::<JoinSet<_>>().join_all().await
    });
    let told = answers.iter().filter(|it| matches!(it, Ok(Ok(true))));
    Some((told.count(), answers.len()))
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
