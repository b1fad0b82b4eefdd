//! Reads, concurrently, everything that `quorate status` shows.

use super::diagnosis::{degraded_machines, diagnose};
use super::incident::Incident;
use super::listeners::{ListenerStatus, listeners};
use super::network::{NetworkView, request_reports};
use super::outage::{Outage, OutageWatch, collect_responses};
use crate::world::{RealWorld, provider_warnings};
use quorate_cluster::WorkloadReplicas;
use quorate_driver::DriveError;
use quorate_model::call::{AdapterId, ApiError};
use quorate_model::jump_nodes::ssh_addresses;
use quorate_model::mesh::MeshPeer;
use quorate_reconcile::engine::{Engine, Mode};
use quorate_reconcile::journal::JournalState;
use std::collections::BTreeSet;
use std::sync::Arc;
use tokio::sync::watch;
use tokio::task::JoinSet;

/// The health information that an observation does not include.
#[derive(Debug, Default)]
pub struct ClusterHealth {
    /// The machines' measurements. Empty if the mesh was not tested.
    pub network: NetworkView,
    /// The faults that explain those measurements.
    pub incidents: Vec<Incident>,
    /// The listeners of all load balancers, if the mesh was tested.
    pub listeners: Vec<ListenerStatus>,
    /// All Deployments and StatefulSets, if Kubernetes was initialized.
    pub workloads: Option<Result<Vec<WorkloadReplicas>, ApiError>>,
    /// Warnings about the providers' accounts.
    pub account_warnings: Vec<String>,
}

/// Observes the world and measures its health. The observation does not wait for a provider that is down, so it may be
/// incomplete, and callers must not apply a plan that is made from it.
pub async fn survey(
    world: &RealWorld,
    tests_mesh: bool,
) -> Result<(Engine, ClusterHealth), DriveError> {
    let peers = world.peers();
    let mesh_peers = if tests_mesh { &peers[..] } else { &[] };
    let (outage, watch) = watch::channel(Outage::default());
    let watch = OutageWatch(watch);
    let adapters = watch.wrap(&world.driver_adapters);
    let mut task = world.task(Mode::Observe, None, false);
    // The wrapped adapters already retry calls, so the engine must not.
    task.limits.attempts = 1;
    let (engine, mut network, workloads, account_warnings) = tokio::join!(
        Box::pin(world.observe_through(task, &adapters)),
        measure_sample(world, mesh_peers, &outage),
        workloads(world, &peers, &watch),
        account_warnings(world, &watch),
    );
    let engine = engine?;
    // While a region is down, the sample must suffice: tests from all machines of a large cluster take too long.
    if outage.borrow().providers.is_empty() {
        let observed = engine.observation().expect("the world was observed");
        let remaining = mesh_peers.iter().map(|it| it.machine.clone());
        let remaining: BTreeSet<_> = remaining
            .filter(|it| observed.responds(it) && network.report(it).is_none())
            .collect();
        network.reports.extend(
            request_reports(world, &remaining, mesh_peers, mesh_peers, remaining.len())
                .join_all()
                .await,
        );
    }
    let incidents = diagnose(&world.manifest, &network);
    let health = ClusterHealth {
        listeners: listeners(&world.manifest, &network, &incidents),
        network,
        incidents,
        workloads,
        account_warnings,
    };
    Ok((engine, health))
}

/// Tests the mesh from a sample of machines, and publishes the outage to the other requests.
async fn measure_sample(
    world: &RealWorld,
    peers: &[MeshPeer],
    updates: &watch::Sender<Outage>,
) -> NetworkView {
    let mut network = NetworkView::from_peers(&world.manifest, peers);
    let sample = network.sample();
    let responses = request_reports(world, &sample, peers, peers, sample.len());
    let mut outage = collect_responses(&mut network, &sample, responses).await;
    let mut degraded = degraded_machines(&diagnose(&world.manifest, &network));
    // Kubernetes requests cannot be going through a machine that is down, so they need no rerouting around it.
    degraded.retain(|it| !outage.machines.contains(it));
    outage.is_rerouted = world
        .cluster
        .as_ref()
        .is_some_and(|it| it.set_degraded(degraded));
    updates.send_replace(outage);
    network
}

async fn workloads(
    world: &RealWorld,
    peers: &[MeshPeer],
    watch: &OutageWatch,
) -> Option<Result<Vec<WorkloadReplicas>, ApiError>> {
    let cluster = world
        .cluster
        .as_ref()
        .filter(|_| JournalState::replay(&world.journal).initialised)?;
    let addresses = ssh_addresses(peers);
    Some(
        watch
            .read(&AdapterId::Cluster, None, || {
                cluster.workload_replicas(&addresses)
            })
            .await,
    )
}

async fn account_warnings(world: &RealWorld, watch: &OutageWatch) -> Vec<String> {
    let mut requests = JoinSet::new();
    for (name, adapter) in world.adapters.clone() {
        let (watch, id) = (watch.clone(), AdapterId::Provider(Arc::clone(&name)));
        requests.spawn(async move {
            tokio::select! {
                warnings = provider_warnings(&name, &*adapter) => warnings,
                why = watch.expiry(&id, None) => vec![format!("provider {name}: the state of the account is unknown: {why}")],
            }
        });
    }
    let mut warnings = requests.join_all().await;
    warnings.sort_unstable();
    warnings.concat()
}
