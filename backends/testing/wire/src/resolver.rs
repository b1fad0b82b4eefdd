//! The resolvers of a client population, which cache answers and send real DNS messages to the name servers.
//!
//! The number of resolvers, their timeouts and the fraction of them that cache answers beyond the TTL come from the
//! traffic model (`ResolverSettings`), so that `--world model` and `--world wire` differ only in their name servers.

use crate::log::{WireLog, now};
use hickory_proto::op::{Edns, Message, MessageType, OpCode, Query, ResponseCode};
use hickory_proto::rr::{Name, RData, RecordType};
use quorate_manifest::time::{Span, Time};
use quorate_model::random::{Seed, SeededRng};
use quorate_world::traffic::ResolverSettings;
use std::net::{Ipv4Addr, SocketAddr};
use std::sync::{Arc, Mutex, PoisonError};
use std::time::Duration;
use turmoil::net::UdpSocket;

/// The maximum response size that queries advertise (DNS Flag Day 2020).
const MAX_PAYLOAD: u16 = 1_232;

#[derive(Debug, Clone, Default)]
struct ResolverCache {
    /// Whether the resolver caches answers beyond their TTL.
    extends_ttl: bool,
    addresses: Vec<Ipv4Addr>,
    expires: Time,
    /// The resolver sends no query before this time. It is set when all attempts of a lookup have failed.
    retry_at: Time,
}

/// All resolvers of a population.
pub(crate) struct WireResolvers {
    settings: ResolverSettings,
    caches: Mutex<Vec<ResolverCache>>,
    hostname: Name,
    servers: Vec<SocketAddr>,
    log: WireLog,
}

impl WireResolvers {
    pub(crate) fn new(
        seed: Seed,
        population: &str,
        strict_ttl: bool,
        hostname: Name,
        servers: Vec<SocketAddr>,
        log: WireLog,
    ) -> Arc<Self> {
        let settings = ResolverSettings::default();
        let mut rng = seed.stream(population, "resolver-extends-ttl");
        let cache = |_| ResolverCache {
            extends_ttl: !strict_ttl && rng.chance(settings.extending_share),
            ..ResolverCache::default()
        };
        Arc::new(Self {
            settings,
            caches: Mutex::new((0..settings.count).map(cache).collect()),
            hostname,
            servers,
            log,
        })
    }

    /// Resolves the host name at a random resolver. Returns `None` if no name server responds.
    pub(crate) async fn look_up(&self, rng: &mut SeededRng) -> Option<Vec<Ipv4Addr>> {
        let index = rng.below(u64::from(self.settings.count)) as usize;
        let first_server = rng.below(self.servers.len() as u64) as usize;
        let cached = self.with_cache(index, |cache| cache.clone());
        if now() < cached.expires {
            return Some(cached.addresses);
        }
        if now() < cached.retry_at {
            return None;
        }
        for attempt in 0..usize::from(self.settings.attempts) {
            let server = self.servers[(first_server + attempt) % self.servers.len()];
            let timeout = Duration::from_nanos(self.settings.query_timeout.0);
            let response = tokio::time::timeout(timeout, self.query(server, rng.bits() as u16));
            let Ok(Some((addresses, ttl))) = response.await else {
                continue;
            };
            let lifetime = if cached.extends_ttl {
                ttl.max(self.settings.extended_ttl)
            } else {
                ttl
            };
            self.with_cache(index, |cache| {
                cache.addresses.clone_from(&addresses);
                cache.expires = now() + lifetime.max(self.settings.ttl_floor);
                cache.retry_at = Time::ZERO;
            });
            return Some(addresses);
        }
        let failure_ttl = self.settings.failure_ttl;
        self.with_cache(index, |cache| cache.retry_at = now() + failure_ttl);
        None
    }

    fn with_cache<T>(&self, index: usize, change: impl FnOnce(&mut ResolverCache) -> T) -> T {
        let mut caches = self.caches.lock().unwrap_or_else(PoisonError::into_inner);
        change(&mut caches[index])
    }

    /// Sends one query. Returns `None` if the response has no addresses.
    async fn query(&self, server: SocketAddr, id: u16) -> Option<(Vec<Ipv4Addr>, Span)> {
        let mut query = Message::new(id, MessageType::Query, OpCode::Query);
        query.add_query(Query::query(self.hostname.clone(), RecordType::A));
        let mut edns = Edns::new();
        edns.set_max_payload(MAX_PAYLOAD);
        query.edns = Some(edns);
        let query = query.to_vec().expect("the query is well-formed");
        let socket = UdpSocket::bind(("0.0.0.0", 0)).await.ok()?;
        socket.send_to(&query, server).await.ok()?;
        let mut packet = [0; MAX_PAYLOAD as usize];
        loop {
            let (length, from) = socket.recv_from(&mut packet).await.ok()?;
            let response = Message::from_vec(&packet[..length]).ok()?;
            if from == server && response.metadata.id == id {
                self.log.hash_message(now(), &packet[..length]);
                return parse_addresses(&response);
            }
        }
    }
}

/// Returns the addresses in a response, with their lowest TTL.
fn parse_addresses(response: &Message) -> Option<(Vec<Ipv4Addr>, Span)> {
    if response.metadata.response_code != ResponseCode::NoError || response.metadata.truncation {
        return None;
    }
    let mut addresses = Vec::new();
    for record in &response.answers {
        if let RData::A(address) = &record.data {
            addresses.push(address.0);
        }
    }
    let ttl_s = response.answers.iter().map(|record| record.ttl).min()?;
    (!addresses.is_empty()).then(|| (addresses, Span::from_secs(u64::from(ttl_s))))
}
