//! Measures the network for the metrics, and steers Kubernetes requests away from degraded control plane nodes.

use crate::metrics::ServiceMetrics;
use quorate_manifest::text::plain;
use quorate_model::mesh::MeshPeer;
use quorate_operations::Messages;
use quorate_operations::health::{NetworkView, degraded_machines, diagnose};
use quorate_operations::world::RealWorld;
use quorate_reconcile::journal::JournalState;
use quorate_state::{StateStore, StoreError};
use std::path::Path;
use std::time::Duration;
use tokio::task::spawn_blocking;

/// The pause before each measurement.
const INTERVAL: Duration = Duration::from_secs(30);

/// Runs until it is dropped, and logs each new incident.
pub(crate) async fn run(
    world: &RealWorld,
    state_dir: &Path,
    metrics: &ServiceMetrics,
    messages: Messages,
) {
    let mut logged_incidents = Vec::new();
    loop {
        tokio::time::sleep(INTERVAL).await;
        let state_dir = state_dir.to_owned();
        let peers = spawn_blocking(move || current_peers(&state_dir)).await;
        let peers = peers
            .expect("reading the state does not panic")
            .unwrap_or_else(|error| {
                messages.line(&format!("the network cannot be measured: {error}"));
                Vec::new()
            });
        let network =
            NetworkView::read_in_background(world, &peers, &metrics.network.responding(&peers))
                .await;
        let incidents = diagnose(&world.manifest, &network);
        metrics
            .network
            .observe(&world.manifest, &network, &incidents);
        if let Some(cluster) = &world.cluster {
            cluster.set_degraded(degraded_machines(&incidents));
        }
        let already_logged = std::mem::take(&mut logged_incidents);
        for incident in incidents.iter().filter(|it| it.is_active()) {
            let key = (incident.scope.clone(), incident.cause, incident.traffic);
            if !already_logged.contains(&key) {
                messages.line(&plain(&incident.summary(None)));
            }
            logged_incidents.push(key);
        }
    }
}

/// Reads the peers from the state, because a [`RealWorld`] has only the peers that existed when it was opened.
fn current_peers(state_dir: &Path) -> Result<Vec<MeshPeer>, StoreError> {
    let journal = StateStore::open_read_only(state_dir)?.journal()?;
    Ok(JournalState::replay(&journal)
        .peers
        .values()
        .cloned()
        .collect())
}
