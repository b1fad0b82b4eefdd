//! The health checks that `quorate run` performs for providers that serve only static records. An unhealthy address is
//! removed from its record set, and is added back when it responds again.
//!
//! If all addresses of a name are unhealthy, all are published, as with Quorate's own name servers, because this
//! machine may have lost its network. This module is independent of the provider, and decides nothing about machines.

use super::{HostedAdapter, HostedRecordSet, HostedZoneApi};
use crate::adapter::{recorded_addresses, without_last_dot};
use hickory_proto::rr::Name;
use quorate_adapter_contract::NoteHandler;
use quorate_manifest::time::Time;
use quorate_model::call::ApiError;
use quorate_model::dns_checks::record_filter;
use quorate_model::random::hash_name;
use quorate_name_server::check::{CheckTarget, HealthCheck};
use quorate_name_server::health::{HealthChange, HealthTracker, rank_message};
use quorate_name_server::net::KernelNetwork;
use quorate_name_server::serve::{HealthProber, watch_rank};
use std::collections::{BTreeMap, BTreeSet};
use std::net::{IpAddr, Ipv4Addr};
use std::time::Duration;
use tokio::sync::mpsc::{Receiver, Sender, channel};
use tokio::task::{AbortHandle, JoinSet};
use tokio::time::{Instant, MissedTickBehavior, interval};

/// How often the names are reread, because the engine may have changed their addresses.
const READ_INTERVAL: Duration = Duration::from_secs(60);

/// How often a failed change is retried.
const RETRY_INTERVAL: Duration = Duration::from_secs(10);

/// One of our names that has a health check.
struct WatchedName {
    origin: Name,
    name: Name,
    check: HealthCheck,
    /// The addresses that the engine has written for the name.
    desired: BTreeSet<Ipv4Addr>,
    /// The addresses that the provider currently serves.
    published: BTreeSet<Ipv4Addr>,
    /// Whether a change has failed, and the failure has been reported.
    is_failure_reported: bool,
}

impl WatchedName {
    fn target(&self, address: Ipv4Addr) -> CheckTarget {
        CheckTarget {
            address: IpAddr::V4(address),
            check: self.check.clone(),
        }
    }

    /// Returns the addresses that should be published.
    fn addresses_to_publish(&self, health: &HealthTracker) -> BTreeSet<Ipv4Addr> {
        let desired = self.desired.iter().copied();
        let state = |address| health.state(&self.target(address));
        let is_included = record_filter(desired.clone().map(state));
        desired.filter(|it| is_included(state(*it))).collect()
    }
}

/// One measurement of an address: its health, or the rank that it publishes (see `quorate_model::dns_checks`).
enum Reading {
    Healthy(bool),
    Rank(Option<u8>),
}

/// The running checks: one task for each address and check.
struct RunningChecks {
    tasks: JoinSet<()>,
    running: BTreeMap<CheckTarget, AbortHandle>,
    sender: Sender<(CheckTarget, Reading)>,
}

impl RunningChecks {
    fn new() -> (Self, Receiver<(CheckTarget, Reading)>) {
        let (sender, results) = channel(64);
        let checks = Self {
            tasks: JoinSet::new(),
            running: BTreeMap::new(),
            sender,
        };
        (checks, results)
    }

    fn set_targets(&mut self, targets: &BTreeSet<CheckTarget>) {
        let Self {
            tasks,
            running,
            sender,
        } = self;
        running.retain(|target, task| {
            let stays = targets.contains(target);
            if !stays {
                task.abort();
            }
            stays
        });
        for target in targets {
            running
                .entry(target.clone())
                .or_insert_with(|| tasks.spawn(check_periodically(target.clone(), sender.clone())));
        }
        while tasks.try_join_next().is_some() {}
    }
}

async fn check_periodically(target: CheckTarget, results: Sender<(CheckTarget, Reading)>) {
    let prober = HealthProber::new(KernelNetwork, &target);
    let period = Duration::from_nanos(target.check.interval.0.0);
    // Spreads the checks of all addresses over time.
    let spread = hash_name(&target.to_string()) % 1_000;
    tokio::time::sleep(period.mul_f64(spread as f64 / 1_000.0)).await;
    let mut ticks = interval(period);
    ticks.set_missed_tick_behavior(MissedTickBehavior::Delay);
    let checks = async {
        loop {
            ticks.tick().await;
            let healthy = Reading::Healthy(prober.check().await.is_ok());
            if results.send((target.clone(), healthy)).await.is_err() {
                return;
            }
        }
    };
    // If the queue is full, drop this reading. The next one replaces it.
    let report = |rank| drop(results.try_send((target.clone(), Reading::Rank(rank))));
    tokio::join!(checks, watch_rank(KernelNetwork, &target, report));
}

impl<A: HostedZoneApi> HostedAdapter<A> {
    /// Runs the health checks forever.
    pub(super) async fn watch_addresses(&self, note: &NoteHandler) {
        let started = Instant::now();
        let now = || Time(started.elapsed().as_nanos() as u64);
        let mut names: Vec<WatchedName> = Vec::new();
        let mut health = HealthTracker::default();
        let (mut checks, mut results) = RunningChecks::new();
        let (mut reads, mut retries) = (interval(READ_INTERVAL), interval(RETRY_INTERVAL));
        reads.set_missed_tick_behavior(MissedTickBehavior::Delay);
        retries.set_missed_tick_behavior(MissedTickBehavior::Delay);
        loop {
            tokio::select! {
                _ = reads.tick() => match self.watched_names().await {
                    Ok(found) => {
                        names = found;
                        checks.set_targets(&track_names(&mut health, now(), &names));
                    }
                    Err(error) => tracing::debug!(%error, "cannot read the DNS records"),
                },
                _ = retries.tick() => {}
                Some((target, reading)) = results.recv() => {
                    let change = match reading {
                        Reading::Healthy(healthy) => health.observe(now(), &target, healthy),
                        Reading::Rank(rank) => health.observe_rank(&target, rank),
                    };
                    match change {
                        Some(change) => note(&change_message(&change)),
                        None => continue,
                    }
                }
            }
            for name in &mut names {
                let addresses = name.addresses_to_publish(&health);
                if addresses == name.published {
                    continue;
                }
                match self.publish(name, &addresses).await {
                    Ok(()) => name.published = addresses,
                    Err(error) if !name.is_failure_reported => {
                        name.is_failure_reported = true;
                        let name = without_last_dot(&name.name);
                        note(&format!("{name} keeps its addresses for now: {error}"));
                    }
                    Err(_) => {}
                }
            }
        }
    }

    async fn watched_names(&self) -> Result<Vec<WatchedName>, ApiError> {
        let all = self
            .all_names()
            .await?
            .into_iter()
            .filter_map(|found| found.ours);
        let watched = all.filter_map(|ours| {
            let check = self.zones.local_check(&ours.name)?;
            Some(WatchedName {
                check: check.clone(),
                desired: recorded_addresses(&ours.raw_labels),
                published: ours.addresses.iter().copied().collect(),
                is_failure_reported: false,
                origin: ours.zone,
                name: ours.name,
            })
        });
        // A name without addresses was changed manually, or is not fully created yet.
        Ok(watched.filter(|name| !name.published.is_empty()).collect())
    }

    /// Sets the addresses that the provider serves for a name.
    async fn publish(
        &self,
        name: &WatchedName,
        addresses: &BTreeSet<Ipv4Addr>,
    ) -> Result<(), ApiError> {
        let _exclusive = self.change_lock.write().await;
        let Some(zone) = self.zone(&name.origin).await? else {
            return Ok(());
        };
        let found = self.look_up(zone, &name.origin, &name.name).await?;
        let desired = found
            .ours
            .as_ref()
            .map(|ours| recorded_addresses(&ours.raw_labels));
        let (Some(old), true) = (found.set("A"), desired.as_ref() == Some(&name.desired)) else {
            // The engine has changed the name in the meantime. The next periodic read picks up the change.
            return Ok(());
        };
        let new = HostedRecordSet {
            values: addresses.iter().map(Ipv4Addr::to_string).collect(),
            ids: Vec::new(),
            ..old.clone()
        };
        self.put(&found.zone, Some(old), &new).await
    }
}

/// Tracks the addresses of `names`, and returns their targets. An address that is not published starts as unhealthy,
/// because an earlier run has removed it.
fn track_names(
    health: &mut HealthTracker,
    now: Time,
    names: &[WatchedName],
) -> BTreeSet<CheckTarget> {
    let targets = names.iter().flat_map(|name| {
        let desired = name.desired.iter();
        desired.map(move |at| (name.target(*at), name.published.contains(at)))
    });
    let targets: Vec<_> = targets.collect();
    health.watch(targets.iter().map(|(target, _)| target));
    for (target, _) in targets.iter().filter(|(_, published)| !published) {
        health.assume_unhealthy(now, target);
    }
    targets.into_iter().map(|(target, _)| target).collect()
}

fn change_message(change: &HealthChange) -> String {
    match change {
        HealthChange::Sick { target, .. } => format!("{target} does not respond"),
        HealthChange::Well { target } => format!("{target} responds again"),
        HealthChange::Ranked { target, rank } => rank_message(target, *rank),
        HealthChange::AllSick { records } => format!("no address of {records} responds"),
        HealthChange::SomeWell { records } => format!("an address of {records} responds again"),
    }
}
