//! The clients of a scenario, which send requests to a real cluster. Requests start at random times, regardless of
//! earlier responses, and each uses a new connection.
//!
//! A population is a group of clients. Each population uses its load balancer's DNS name, and is duplicated for each
//! entry point (a load balancer machine), to show which one fails. If the name does not resolve on this host, each
//! request tries the addresses in a random order, as round-robin DNS would return them.

use quorate_manifest::time::{Span, Time};
use quorate_model::random::{Seed, shuffle};
use quorate_world::traffic::{RequestError, RetrySettings};
use std::future::Future;
use std::net::SocketAddr;
use std::sync::{Arc, Mutex, PoisonError};
use std::time::{Duration, Instant};
use tokio::sync::watch;
use tokio::task::JoinSet;

/// The kind of a request.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum DrillRequestKind {
    /// Reads an object from the Kubernetes API.
    Read,
    /// Changes an object in the Kubernetes API.
    Write,
    /// Sends a request to a workload through its entry point.
    Ingress,
}

/// A group of clients that use the same entry points.
#[derive(Debug, Clone)]
pub struct DrillPopulation {
    /// The population's name in the scenario, or `name@pool/number` for a single entry point.
    pub name: String,
    /// The kind of request that the clients send.
    pub kind: DrillRequestKind,
    /// The DNS name and port, if clients use one and it resolves on this host.
    pub dns_endpoint: Option<(String, u16)>,
    /// The addresses of the entry points.
    pub entry_points: Vec<SocketAddr>,
    /// The mean time between two requests.
    pub interval: Span,
    /// The timeout for connecting to one address.
    pub connect_timeout: Duration,
    /// The total timeout of a request or, with retries, of each attempt.
    pub timeout: Duration,
    /// How clients retry after a failed attempt.
    pub retries: RetrySettings,
}

/// Returns how many writes these populations are expected to send in `duration`.
#[must_use]
pub fn expected_writes(populations: &[DrillPopulation], duration: Span) -> u64 {
    let writers = populations
        .iter()
        .filter(|clients| clients.kind == DrillRequestKind::Write);
    writers
        .map(|clients| duration.0 / clients.interval.0.max(1))
        .sum()
}

/// The clock for all timestamps that a drill records.
#[derive(Debug, Clone, Copy)]
pub struct DrillClock(Instant);

impl DrillClock {
    /// Starts a clock at zero.
    #[must_use]
    pub fn start() -> Self {
        Self(tokio::time::Instant::now().into_std())
    }

    /// Converts an instant to the clock's time.
    #[must_use]
    pub fn at(self, instant: Instant) -> Time {
        let elapsed = instant.saturating_duration_since(self.0);
        Time(elapsed.as_nanos() as u64)
    }

    /// Returns the clock's current time.
    #[must_use]
    pub fn now(self) -> Time {
        self.at(tokio::time::Instant::now().into_std())
    }
}

/// A completed request.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct DrillRequest {
    /// The index of the request's population.
    pub population: usize,
    /// The request's sequence number in the population, starting at 0.
    pub number: u64,
    /// When the request started.
    pub start: Time,
    /// When the client received the result.
    pub end: Time,
    /// The result of the last attempt.
    pub outcome: Result<(), RequestError>,
}

/// Sends requests.
pub trait RequestSender: Send + Sync + 'static {
    /// Sends one request to the first of `addresses` that accepts a connection. The caller enforces the timeout.
    fn send(
        &self,
        population: &DrillPopulation,
        number: u64,
        addresses: &[SocketAddr],
    ) -> impl Future<Output = Result<(), RequestError>> + Send;

    /// Returns the error responses so far, each with its time and a text that names the population and the error.
    fn refusals(&self) -> Vec<(Instant, String)> {
        Vec::new()
    }
}

/// The completed requests of all clients.
#[derive(Debug, Clone, Default)]
pub struct ClientRequestLog(Arc<Mutex<Vec<DrillRequest>>>);

impl ClientRequestLog {
    fn push(&self, request: DrillRequest) {
        self.0
            .lock()
            .unwrap_or_else(PoisonError::into_inner)
            .push(request);
    }

    /// Returns all requests so far, ordered by their end times.
    #[must_use]
    pub fn all(&self) -> Vec<DrillRequest> {
        let mut requests = self
            .0
            .lock()
            .unwrap_or_else(PoisonError::into_inner)
            .clone();
        requests.sort_by_key(|request| (request.end, request.start));
        requests
    }
}

/// Sends the requests of all populations until `stop` is true, then waits for the outstanding responses.
pub async fn run_clients<A: RequestSender>(
    sender: &Arc<A>,
    populations: &Arc<Vec<DrillPopulation>>,
    seed: u64,
    clock: DrillClock,
    log: &ClientRequestLog,
    stop: &watch::Receiver<bool>,
) {
    let mut senders = JoinSet::new();
    for index in 0..populations.len() {
        let (sender, populations) = (Arc::clone(sender), Arc::clone(populations));
        let (log, stop) = (log.clone(), stop.clone());
        senders.spawn(async move {
            run_population(&sender, &populations, index, seed, clock, &log, stop).await;
        });
    }
    while senders.join_next().await.is_some() {}
}

async fn run_population<A: RequestSender>(
    sender: &Arc<A>,
    populations: &Arc<Vec<DrillPopulation>>,
    index: usize,
    seed: u64,
    clock: DrillClock,
    log: &ClientRequestLog,
    mut stop: watch::Receiver<bool>,
) {
    let clients = &populations[index];
    let mut arrival_rng = Seed(seed).stream(&clients.name, "arrivals");
    let mut order_rng = Seed(seed).stream(&clients.name, "addresses");
    let mut backoff_rng = Seed(seed).stream(&clients.name, "pauses");
    let mut requests = JoinSet::new();
    let mut next_start = tokio::time::Instant::now();
    for number in 0.. {
        next_start += Duration::from_nanos(arrival_rng.exponential(clients.interval).0);
        tokio::select! {
            () = tokio::time::sleep_until(next_start) => {}
            _ = stop.wait_for(|stopped| *stopped) => break,
        }
        let mut addresses = clients.entry_points.clone();
        shuffle(&mut addresses, &mut order_rng);
        let backoff_seed = backoff_rng.bits();
        let (sender, populations, log) = (Arc::clone(sender), Arc::clone(populations), log.clone());
        requests.spawn(async move {
            let clients = &populations[index];
            let start = clock.now();
            let mut retry = 0;
            let outcome = loop {
                let attempt = send_once(&*sender, clients, number, &addresses);
                let outcome = tokio::time::timeout(clients.timeout, attempt).await;
                let outcome = outcome.unwrap_or(Err(RequestError::Timeout));
                if outcome.is_ok() || retry == clients.retries.max_retries {
                    break outcome;
                }
                retry += 1;
                let seed = backoff_seed.wrapping_add(retry.into());
                let pause = clients.retries.pause(retry, seed);
                tokio::time::sleep(Duration::from_nanos(pause.0)).await;
            };
            log.push(DrillRequest {
                population: index,
                number,
                start,
                end: clock.now(),
                outcome,
            });
        });
        while requests.try_join_next().is_some() {}
    }
    while requests.join_next().await.is_some() {}
}

/// Makes one attempt. Clients that use a DNS name resolve it each time.
async fn send_once<A: RequestSender>(
    sender: &A,
    clients: &DrillPopulation,
    number: u64,
    addresses: &[SocketAddr],
) -> Result<(), RequestError> {
    let Some((name, port)) = &clients.dns_endpoint else {
        return sender.send(clients, number, addresses).await;
    };
    let found = tokio::net::lookup_host((name.as_str(), *port)).await;
    let addresses: Vec<SocketAddr> = found.map(Iterator::collect).unwrap_or_default();
    sender.send(clients, number, &addresses).await
}

#[cfg(test)]
pub(crate) mod tests {
    use super::*;

    /// Responds immediately, or never while `down` is set.
    #[derive(Debug, Default)]
    pub(crate) struct FakeSender {
        pub(crate) down: Arc<std::sync::atomic::AtomicBool>,
    }

    impl RequestSender for FakeSender {
        async fn send(
            &self,
            _: &DrillPopulation,
            _: u64,
            _: &[SocketAddr],
        ) -> Result<(), RequestError> {
            if self.down.load(std::sync::atomic::Ordering::Relaxed) {
                std::future::pending::<()>().await;
            }
            Ok(())
        }
    }

    /// Refuses each request once.
    #[derive(Debug, Default)]
    struct RefuseOnceSender(Mutex<std::collections::BTreeSet<u64>>);

    impl RequestSender for RefuseOnceSender {
        async fn send(
            &self,
            _: &DrillPopulation,
            number: u64,
            _: &[SocketAddr],
        ) -> Result<(), RequestError> {
            if self.0.lock().unwrap().insert(number) {
                Err(RequestError::Refused)
            } else {
                Ok(())
            }
        }
    }

    #[tokio::test(start_paused = true)]
    async fn run_clients_sends_failed_requests_again() {
        for (max_retries, good) in [(0, false), (1, true)] {
            let sender = Arc::new(RefuseOnceSender::default());
            let mut clients = population("p", 50);
            clients.retries = RetrySettings {
                max_retries,
                backoff: Span::from_secs(1),
            };
            let all = Arc::new(vec![clients]);
            let (stopped, stop) = watch::channel(false);
            let log = ClientRequestLog::default();
            let clock = DrillClock::start();
            let sent = run_clients(&sender, &all, 1, clock, &log, &stop);
            let script = async {
                tokio::time::sleep(Duration::from_secs(1)).await;
                stopped.send(true).unwrap();
            };
            tokio::join!(sent, script);
            let all = log.all();
            assert!(all.len() > 20, "{}", all.len());
            assert!(all.iter().all(|request| request.outcome.is_ok() == good));
        }
    }

    pub(crate) fn population(name: &str, rate_per_s: u64) -> DrillPopulation {
        DrillPopulation {
            name: name.to_owned(),
            kind: DrillRequestKind::Write,
            dns_endpoint: None,
            entry_points: (1..=3)
                .map(|n| SocketAddr::from(([192, 0, 2, n], 6443)))
                .collect(),
            interval: Span::from_ms(1_000 / rate_per_s),
            connect_timeout: Duration::from_secs(1),
            timeout: Duration::from_millis(150),
            retries: RetrySettings::default(),
        }
    }

    #[tokio::test(start_paused = true)]
    async fn run_clients_keeps_the_rate_when_no_server_responds() {
        let fake = FakeSender::default();
        let down = Arc::clone(&fake.down);
        let sender = Arc::new(fake);
        let all = Arc::new(vec![population("p", 50)]);
        let (stopped, stop) = watch::channel(false);
        let log = ClientRequestLog::default();
        let clock = DrillClock::start();
        let sent = run_clients(&sender, &all, 1, clock, &log, &stop);
        let script = async {
            tokio::time::sleep(Duration::from_secs(1)).await;
            down.store(true, std::sync::atomic::Ordering::Relaxed);
            tokio::time::sleep(Duration::from_secs(1)).await;
            stopped.send(true).unwrap();
        };
        tokio::join!(sent, script);
        let all = log.all();
        let ok = all.iter().filter(|request| request.outcome.is_ok()).count();
        let failed = all.len() - ok;
        assert!(
            (20..100).contains(&ok) && (20..100).contains(&failed),
            "{ok} {failed}"
        );
        let late = |r: &&DrillRequest| r.outcome == Err(RequestError::Timeout);
        for request in all.iter().filter(late) {
            assert!(request.end.since(request.start) >= Span::from_ms(150));
        }
        assert!(all.is_sorted_by_key(|request| request.end));
    }
}
