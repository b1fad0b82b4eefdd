//! Checks the cluster and its machines before and after drills.

use super::PreparedDrill;
use super::error::{MachineProblem, SeriesError};
use crate::cluster_observer::SshObserver;
use crate::observer::ClusterObserver as _;
use quorate_model::resource::ResourceId;
use std::collections::BTreeSet;
use std::time::{Duration, Instant};

/// The timeout for the cluster to become healthy before each drill.
const HEALTHY_TIMEOUT: Duration = Duration::from_secs(300);

/// Waits until all etcd members follow the same leader and every node is Ready.
pub(super) async fn wait_until_healthy(
    observer: &SshObserver,
    members: &[ResourceId],
) -> Result<(), SeriesError> {
    let started = Instant::now();
    loop {
        let mut leaders = BTreeSet::new();
        for machine in members {
            leaders.insert(
                observer
                    .member(machine)
                    .await
                    .map_or(0, |status| status.leader),
            );
        }
        let nodes = observer.nodes().await;
        let ready = nodes
            .as_ref()
            .is_some_and(|nodes| nodes.values().all(|ready| *ready));
        if ready && leaders.len() == 1 && !leaders.contains(&0) {
            return Ok(());
        }
        if started.elapsed() > HEALTHY_TIMEOUT {
            return Err(SeriesError::Unhealthy {
                waited: HEALTHY_TIMEOUT,
                leaders,
                nodes,
            });
        }
        tokio::time::sleep(Duration::from_millis(500)).await;
    }
}

/// Checks that every machine responds and has no leftover fault.
pub(super) async fn check_machines(prepared: &PreparedDrill) -> Result<(), SeriesError> {
    let mut problems = Vec::new();
    for target in &prepared.targets.machines {
        let started = Instant::now();
        let leftovers = loop {
            match prepared.injector.leftovers(&target.id).await {
                Err(_) if started.elapsed() < Duration::from_secs(60) => {
                    tokio::time::sleep(Duration::from_secs(1)).await;
                }
                result => break result,
            }
        };
        let machine = target.label.clone();
        match leftovers {
            Ok(faults) if faults.is_empty() => {}
            Ok(faults) => problems.push(MachineProblem::Leftovers { machine, faults }),
            Err(source) => problems.push(MachineProblem::NoResponse { machine, source }),
        }
    }
    if problems.is_empty() {
        Ok(())
    } else {
        Err(SeriesError::Machines(problems))
    }
}
