//! A host that runs clients. Requests arrive at random times, whether or not earlier requests have completed. Each
//! request resolves the host name and tries one address after the other.

use crate::load_balancer::{REQUEST, RESPONSE};
use crate::log::{WireLog, WireRequest, now};
use crate::resolver::WireResolvers;
use quorate_manifest::time::Span;
use quorate_model::random::{Seed, SeededRng, shuffle};
use quorate_world::traffic::{ClientOs, RequestError};
use std::io::ErrorKind;
use std::net::{Ipv4Addr, SocketAddr};
use std::sync::Arc;
use std::time::Duration;
use tokio::io::{AsyncReadExt as _, AsyncWriteExt as _};
use tokio::time::{Instant, sleep_until, timeout};
use turmoil::net::TcpStream;

/// A client population (one entry of a scenario's `clients`), with the settings of its host.
pub(crate) struct WirePopulation {
    pub(crate) index: usize,
    pub(crate) name: String,
    /// The port of the load balancers.
    pub(crate) port: u16,
    /// The mean time between two requests.
    pub(crate) interval: Span,
    /// The clients' operating systems, each with its weight in the random choice.
    pub(crate) systems: Vec<(ClientOs, u32)>,
    /// The application's timeout for connecting to one address.
    pub(crate) connect_timeout: Option<Span>,
    /// The total timeout of a request.
    pub(crate) timeout: Span,
    /// No request starts after this time.
    pub(crate) until: Span,
}

fn duration(span: Span) -> Duration {
    Duration::from_nanos(span.0)
}

/// Sends requests until the end of the last phase.
pub(crate) async fn run_clients(
    population: Arc<WirePopulation>,
    resolvers: Arc<WireResolvers>,
    seed: Seed,
    log: WireLog,
) -> turmoil::Result {
    let start = Instant::now();
    let end = start + duration(population.until);
    let mut arrivals = seed.stream(&population.name, "arrivals");
    let mut next_at = start;
    for number in 0_u64.. {
        next_at += duration(arrivals.exponential(population.interval));
        if next_at >= end {
            break;
        }
        sleep_until(next_at).await;
        let (population, resolvers) = (Arc::clone(&population), Arc::clone(&resolvers));
        let log = log.clone();
        let rng = seed.stream(&format!("{}/{number}", population.name), "request");
        tokio::spawn(run_request(population, resolvers, rng, log));
    }
    std::future::pending().await
}

async fn run_request(
    population: Arc<WirePopulation>,
    resolvers: Arc<WireResolvers>,
    mut rng: SeededRng,
    log: WireLog,
) {
    let start = now();
    let os = draw_system(&population.systems, &mut rng);
    let request = send_request(&population, &resolvers, os, &mut rng);
    let outcome = timeout(duration(population.timeout), request).await;
    log.request(WireRequest {
        population: population.index,
        start,
        end: now(),
        outcome: outcome.unwrap_or(Err(RequestError::Timeout)),
    });
}

fn draw_system(systems: &[(ClientOs, u32)], rng: &mut SeededRng) -> ClientOs {
    let total = systems.iter().map(|(_, weight)| u64::from(*weight)).sum();
    let mut drawn = rng.below(total);
    for (os, weight) in systems {
        let weight = u64::from(*weight);
        if drawn < weight {
            return *os;
        }
        drawn -= weight;
    }
    unreachable!("the number is below the sum of all weights")
}

async fn send_request(
    population: &WirePopulation,
    resolvers: &WireResolvers,
    os: ClientOs,
    rng: &mut SeededRng,
) -> Result<(), RequestError> {
    let mut addresses = resolvers.look_up(rng).await.ok_or(RequestError::Dns)?;
    // Resolvers shuffle the addresses in their cache.
    shuffle(&mut addresses, rng);
    let limit = population.connect_timeout.unwrap_or(os.gives_up_after());
    let limit = duration(limit.min(os.gives_up_after()));
    let mut last_error = RequestError::Dns;
    for address in addresses {
        match connect(address, population.port, limit).await {
            Ok(stream) => return exchange(stream).await,
            Err(error) => last_error = error,
        }
    }
    Err(last_error)
}

async fn connect(address: Ipv4Addr, port: u16, limit: Duration) -> Result<TcpStream, RequestError> {
    let to = SocketAddr::from((address, port));
    match timeout(limit, TcpStream::connect(to)).await {
        Ok(Ok(stream)) => Ok(stream),
        Ok(Err(error)) if error.kind() == ErrorKind::ConnectionRefused => {
            Err(RequestError::Refused)
        }
        Ok(Err(_)) => Err(RequestError::Reset),
        Err(_) => Err(RequestError::ConnectTimeout),
    }
}

async fn exchange(mut stream: TcpStream) -> Result<(), RequestError> {
    let sent = stream.write_all(REQUEST).await;
    let mut response = [0; RESPONSE.len()];
    match (sent, stream.read_exact(&mut response).await) {
        (Ok(()), Ok(_)) if &response == RESPONSE => Ok(()),
        (Ok(()), Ok(_)) => Err(RequestError::Error),
        (_, Err(error)) if error.kind() == ErrorKind::UnexpectedEof => Err(RequestError::NoBackend),
        (Err(_), _) | (_, Err(_)) => Err(RequestError::Reset),
    }
}
