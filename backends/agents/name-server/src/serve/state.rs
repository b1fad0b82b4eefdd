//! The state that a server's tasks share.

use super::counters::QueryCounters;
use super::{DnsServerEvent, EventHandler, ZonesLoaded};
use crate::authority::Authority;
use crate::config::DnsConfig;
use crate::health::{CheckTarget, HealthChange, HealthVote};
use crate::limit::{Limiter, RateLimit};
use crate::message::ServedZones;
use crate::zone::DnsZones;
use quorate_manifest::time::Time;
use quorate_model::random::Seed;
use std::net::SocketAddr;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError, RwLock};
use tokio::sync::{Notify, watch};
use tokio::time::Instant;

/// The zones and the rate limiter that queries use.
pub(super) struct QueryContext {
    pub(super) view: ServedZones,
    /// `None` if there is no rate limit.
    pub(super) limiter: Option<Arc<Mutex<Limiter>>>,
}

pub(super) struct DnsServerState {
    /// Seeds the record order and the limiter's table.
    pub(super) seed: Seed,
    pub(super) counters: QueryCounters,
    /// Requests a reload of the configuration file.
    pub(super) reload: Notify,
    authority: Mutex<Authority>,
    query_context: RwLock<Arc<QueryContext>>,
    rate: Mutex<Option<RateLimit>>,
    /// The addresses with a health check, and the other name servers. Both change with the configuration.
    pub(super) watched: watch::Sender<Arc<Vec<CheckTarget>>>,
    pub(super) peers: watch::Sender<Arc<Vec<SocketAddr>>>,
    stopped: watch::Sender<bool>,
    started: Instant,
    on_event: EventHandler,
}

fn locked<T>(mutex: &Mutex<T>) -> MutexGuard<'_, T> {
    mutex.lock().unwrap_or_else(PoisonError::into_inner)
}

impl DnsServerState {
    pub(super) fn new(seed: u64, on_event: EventHandler) -> Self {
        let seed = Seed(seed);
        let context = QueryContext {
            view: ServedZones::default(),
            limiter: None,
        };
        let order_seed = seed.stream("answers", "order").bits();
        Self {
            seed,
            counters: QueryCounters::default(),
            reload: Notify::new(),
            authority: Mutex::new(Authority::new(order_seed)),
            query_context: RwLock::new(Arc::new(context)),
            rate: Mutex::new(None),
            watched: watch::Sender::new(Arc::default()),
            peers: watch::Sender::new(Arc::default()),
            stopped: watch::Sender::new(false),
            started: Instant::now(),
            on_event,
        }
    }

    /// Returns the monotonic time since the server started.
    pub(super) fn now(&self) -> Time {
        Time(self.started.elapsed().as_nanos() as u64)
    }

    pub(super) fn query_context(&self) -> Arc<QueryContext> {
        let context = self
            .query_context
            .read()
            .unwrap_or_else(PoisonError::into_inner);
        Arc::clone(&context)
    }

    pub(super) fn emit(&self, event: &DnsServerEvent) {
        (self.on_event)(event);
    }

    /// Replaces the configuration.
    pub(super) fn load(&self, config: DnsConfig, zones: DnsZones) {
        let limiter = self.limiter(config.rate_limit);
        let zones = Arc::new(zones);
        let health_changes = {
            let mut authority = locked(&self.authority);
            let health_changes = authority.load(Arc::clone(&zones));
            self.publish(&authority, Some(limiter));
            health_changes
        };
        let serials = zones.zones.values();
        let loaded = ZonesLoaded {
            zones: serials
                .map(|zone| (zone.apex.to_string(), zone.soa.serial))
                .collect(),
            watched: zones.watches.len(),
        };
        self.watched.send_replace(Arc::new(zones.watches.clone()));
        self.peers.send_replace(Arc::new(config.peers));
        self.emit(&DnsServerEvent::Loaded(loaded));
        self.report(health_changes);
    }

    /// Returns the limiter for `rate`. If the rate is unchanged, keeps the existing limiter and its table.
    fn limiter(&self, rate: RateLimit) -> Option<Arc<Mutex<Limiter>>> {
        let mut current_rate = locked(&self.rate);
        if *current_rate == Some(rate) {
            return self.query_context().limiter.clone();
        }
        *current_rate = Some(rate);
        let seed = self.seed.stream("limiter", "table").bits();
        (rate.per_second != 0).then(|| Arc::new(Mutex::new(Limiter::new(rate, seed))))
    }

    pub(super) fn observe(&self, target: &CheckTarget, healthy: bool) {
        self.change(|authority, now| authority.observe(now, target, healthy));
    }

    pub(super) fn observe_rank(&self, target: &CheckTarget, rank: Option<u8>) {
        self.change(|authority, _| authority.observe_rank(target, rank));
    }

    pub(super) fn add_peer_votes(
        &self,
        peer: &str,
        votes: impl FnOnce(Time) -> Vec<(CheckTarget, HealthVote)>,
    ) {
        self.change(|authority, now| authority.add_peer_votes(now, peer, &votes(now)));
    }

    pub(super) fn expire_votes(&self) {
        self.change(Authority::expire_votes);
    }

    fn change(&self, change: impl FnOnce(&mut Authority, Time) -> Vec<HealthChange>) {
        let health_changes = {
            let mut authority = locked(&self.authority);
            // Read under the lock, so that time never goes back between two changes.
            let now = self.now();
            let health_changes = change(&mut authority, now);
            if !health_changes.is_empty() {
                self.publish(&authority, None);
            }
            health_changes
        };
        self.report(health_changes);
    }

    /// Publishes the zones and their health to the query tasks. `limiter` is `Some` to replace the limiter.
    fn publish(&self, authority: &Authority, limiter: Option<Option<Arc<Mutex<Limiter>>>>) {
        let view = authority.view();
        let mut context = self
            .query_context
            .write()
            .unwrap_or_else(PoisonError::into_inner);
        let limiter = limiter.unwrap_or_else(|| context.limiter.clone());
        *context = Arc::new(QueryContext { view, limiter });
    }

    pub(super) fn with_authority<T>(&self, read: impl FnOnce(&Authority, Time) -> T) -> T {
        let authority = locked(&self.authority);
        read(&authority, self.now())
    }

    fn report(&self, health_changes: Vec<HealthChange>) {
        for health_change in health_changes {
            self.emit(&DnsServerEvent::Health(health_change));
        }
    }

    pub(super) fn stop(&self) {
        self.stopped.send_replace(true);
    }

    /// Waits until the server stops.
    pub(super) async fn stopped(&self) {
        let mut stopped = self.stopped.subscribe();
        // The sender is in `self`, so the channel cannot be closed.
        let _ = stopped.wait_for(|stopped| *stopped).await;
    }
}
