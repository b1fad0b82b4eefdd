//! The first part of `quorate recover`: an apply that ends when the first control plane runs, with the
//! certificate authorities of the lost cluster. Then its data can be restored before others join.

use crate::world::RealWorld;
use quorate_cluster::ClusterAuthorities;
use quorate_driver::{
    Adapter, Adapters, DriveError, RunObserver, RunResult, StopRequest, StopRequests, drive,
};
use quorate_model::call::Verb;
use quorate_reconcile::engine::Task;
use quorate_reconcile::journal::JournalState;
use quorate_state::StateStore;
use std::sync::Arc;
use tokio::sync::mpsc::{UnboundedSender, unbounded_channel};

/// Runs the task until `kubeadm init` has succeeded.
pub(crate) async fn drive_until_initialized(
    task: Task,
    authorities: &Arc<ClusterAuthorities>,
    world: &RealWorld,
    store: &mut StateStore,
    observer: &mut dyn RunObserver,
    signals: &mut StopRequests,
) -> Result<RunResult, DriveError> {
    let (stop, mut stops) = unbounded_channel();
    let ports = stopping_after_init(world, authorities, &stop);
    let forward = async {
        while let Some(signal) = signals.recv().await {
            let _ended = stop.send(signal);
        }
        std::future::pending::<()>().await;
    };
    tokio::select! {
        biased;
        ended = drive(task, store, &ports, observer, &mut stops) => ended,
        () = forward => unreachable!("it waits for ever"),
    }
}

/// Whether the state knows a cluster that was initialised.
pub(crate) fn is_initialized(store: &StateStore) -> bool {
    let journal = store.journal().unwrap_or_default();
    JournalState::replay(&journal).initialised
}

/// The adapters of this world. The request to stop is there before the answer of `kubeadm init`, so the
/// engine starts nothing that follows from it.
fn stopping_after_init(
    world: &RealWorld,
    authorities: &Arc<ClusterAuthorities>,
    stop: &UnboundedSender<StopRequest>,
) -> Adapters {
    let mut ports = world.ports.clone();
    let (Some(port), Some(cluster)) = (ports.cluster.take(), &world.cluster) else {
        return ports;
    };
    let (cluster, authorities) = (Arc::clone(cluster), Arc::clone(authorities));
    let stop = stop.clone();
    let wrapped: Adapter = Arc::new(move |call| {
        if call.verb != Verb::Init {
            return port(call);
        }
        let (port, cluster) = (Arc::clone(&port), Arc::clone(&cluster));
        let (authorities, stop) = (Arc::clone(&authorities), stop.clone());
        Box::pin(async move {
            cluster.put_cas(&call, &authorities).await?;
            let response = port(call).await;
            if response.is_ok() {
                let _ended = stop.send(StopRequest::Terminate);
            }
            response
        })
    });
    ports.cluster = Some(wrapped);
    ports
}
