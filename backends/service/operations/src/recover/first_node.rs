//! The first part of `quorate recover`: an apply that stops once the first control plane node runs with the lost
//! cluster's CAs. The etcd data can then be restored before other nodes join.

use crate::world::RealWorld;
use quorate_cluster::ClusterCas;
use quorate_driver::{
    Adapter, Adapters, DriveError, RunObserver, RunResult, StopRequest, StopRequests, drive,
};
use quorate_model::call::Verb;
use quorate_reconcile::engine::Task;
use quorate_reconcile::journal::JournalState;
use quorate_state::StateStore;
use std::sync::Arc;
use tokio::sync::mpsc::{UnboundedSender, unbounded_channel};

/// Runs the task until `kubeadm init` has succeeded. Also returns whether the user has asked to stop.
pub(crate) async fn drive_until_initialized(
    task: Task,
    cas: &Arc<ClusterCas>,
    world: &RealWorld,
    store: &mut StateStore,
    observer: &mut dyn RunObserver,
    signals: &mut StopRequests,
) -> (Result<RunResult, DriveError>, bool) {
    let (stop, mut stops) = unbounded_channel();
    let adapters = adapters_stopping_after_init(world, cas, &stop);
    let mut is_interrupted = false;
    let forward = async {
        while let Some(signal) = signals.recv().await {
            is_interrupted = true;
            let _ended = stop.send(signal);
        }
        std::future::pending::<()>().await;
    };
    let result = tokio::select! {
        biased;
        result = drive(task, store, &adapters, observer, &mut stops) => result,
        () = forward => unreachable!("it waits for ever"),
    };
    (result, is_interrupted)
}

/// Whether the state records that the cluster was initialized.
pub(crate) fn is_initialized(store: &StateStore) -> bool {
    let journal = store.journal().unwrap_or_default();
    JournalState::replay(&journal).initialised
}

/// Returns the world's adapters, wrapped to install the CAs before `kubeadm init` and to request a stop after it. The
/// stop request reaches the engine before the response to the init does, so no step that depends on the init starts.
fn adapters_stopping_after_init(
    world: &RealWorld,
    cas: &Arc<ClusterCas>,
    stop: &UnboundedSender<StopRequest>,
) -> Adapters {
    let mut adapters = world.driver_adapters.clone();
    let (Some(inner), Some(cluster)) = (adapters.cluster.take(), &world.cluster) else {
        return adapters;
    };
    let (cluster, cas) = (Arc::clone(cluster), Arc::clone(cas));
    let stop = stop.clone();
    let wrapped: Adapter = Arc::new(move |call| {
        if call.verb != Verb::Init {
            return inner(call);
        }
        let (inner, cluster) = (Arc::clone(&inner), Arc::clone(&cluster));
        let (cas, stop) = (Arc::clone(&cas), stop.clone());
        Box::pin(async move {
            cluster.put_cas(&call, &cas).await?;
            let response = inner(call).await;
            if response.is_ok() {
                let _ended = stop.send(StopRequest::Restart);
            }
            response
        })
    });
    adapters.cluster = Some(wrapped);
    adapters
}
