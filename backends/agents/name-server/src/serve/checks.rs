//! Runs the health checks: one task for each address that has a check.

use super::probe::HealthProber;
use super::rank::watch_rank;
use super::state::DnsServerState;
use crate::health::CheckTarget;
use crate::net::NetworkStack;
use quorate_model::random::hash_name;
use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;
use tokio::task::{AbortHandle, JoinSet};
use tokio::time::MissedTickBehavior;

/// How often outdated check results (votes) of the name servers are discarded.
const EXPIRY_INTERVAL: Duration = Duration::from_secs(1);

/// Runs until the server stops.
pub(super) async fn watch(net: impl NetworkStack, shared: Arc<DnsServerState>) {
    let mut watched = shared.watched.subscribe();
    watched.mark_changed();
    let mut running: BTreeMap<CheckTarget, AbortHandle> = BTreeMap::new();
    let mut tasks = JoinSet::new();
    loop {
        tokio::select! {
            biased;
            () = shared.stopped() => return,
            () = tokio::time::sleep(EXPIRY_INTERVAL) => {
                shared.expire_votes();
                continue;
            }
            changed = watched.changed() => if changed.is_err() { return },
        }
        let targets = Arc::clone(&watched.borrow_and_update());
        running.retain(|target, task| {
            let is_watched = targets.contains(target);
            if !is_watched {
                task.abort();
            }
            is_watched
        });
        for target in targets.iter() {
            running.entry(target.clone()).or_insert_with(|| {
                tasks.spawn(check_periodically(
                    net.clone(),
                    target.clone(),
                    Arc::clone(&shared),
                ))
            });
        }
        while tasks.try_join_next().is_some() {}
    }
}

async fn check_periodically(
    net: impl NetworkStack,
    target: CheckTarget,
    shared: Arc<DnsServerState>,
) {
    let prober = HealthProber::new(net.clone(), &target);
    let interval = Duration::from_nanos(target.check.interval.0.0);
    // Spreads the checks of all addresses and instances over time.
    let jitter = hash_name(&target.to_string()) ^ shared.seed.0;
    tokio::time::sleep(interval.mul_f64((jitter % 1_000) as f64 / 1_000.0)).await;
    let mut ticks = tokio::time::interval(interval);
    ticks.set_missed_tick_behavior(MissedTickBehavior::Delay);
    let checks = async {
        loop {
            ticks.tick().await;
            let result = prober.check().await;
            shared.observe(&target, result.is_ok());
        }
    };
    let ranks = watch_rank(net, &target, |rank| shared.observe_rank(&target, rank));
    tokio::join!(checks, ranks);
}
