//! Checks the cluster and its machines before and after drills.

use super::PreparedDrill;
use super::error::{MachineTrouble, SeriesError};
use crate::cluster_observer::SshObserver;
use crate::observer::ClusterObserver as _;
use quorate_model::resource::ResourceId;
use std::collections::BTreeSet;
use std::time::{Duration, Instant};

/// How long a cluster may take to become healthy after a drill.
const HEALTHY_TIMEOUT: Duration = Duration::from_secs(300);

/// Waits until every member follows one leader and every node is Ready.
pub(super) async fn wait_until_healthy(
    observer: &SshObserver,
    members: &[ResourceId],
) -> Result<(), SeriesError> {
    let begun = Instant::now();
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
        if begun.elapsed() > HEALTHY_TIMEOUT {
            return Err(SeriesError::Unhealthy {
                waited: HEALTHY_TIMEOUT,
                leaders,
                nodes,
            });
        }
        tokio::time::sleep(Duration::from_millis(500)).await;
    }
}

/// Checks that every machine answers and that no fault is left on it.
pub(super) async fn check_machines(ready: &PreparedDrill) -> Result<(), SeriesError> {
    let mut trouble = Vec::new();
    for member in &ready.targets.machines {
        let begun = Instant::now();
        let left = loop {
            match ready.injector.leftovers(&member.id).await {
                Err(_) if begun.elapsed() < Duration::from_secs(60) => {
                    tokio::time::sleep(Duration::from_secs(1)).await;
                }
                ended => break ended,
            }
        };
        let machine = member.label.clone();
        match left {
            Ok(faults) if faults.is_empty() => {}
            Ok(faults) => trouble.push(MachineTrouble::Leftovers { machine, faults }),
            Err(source) => trouble.push(MachineTrouble::NoAnswer { machine, source }),
        }
    }
    if trouble.is_empty() {
        Ok(())
    } else {
        Err(SeriesError::Machines(trouble))
    }
}
