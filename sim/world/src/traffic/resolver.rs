//! Recursive resolvers and their caches.
//!
//! Clients of a site share a group of resolvers; each resolver has its own cache, so expiry is spread over the TTL.
//! This module does not depend on what clients do with an answer. An application with its own cache (a JVM keeps
//! answers for 30 s, or forever) is modelled as a group with a minimum TTL.

use crate::ids::{EndpointId, RecordId};
use crate::traffic::dns::{AddressList, SimDns};
use crate::traffic::env::{PathEnd, TrafficEnv};
use quorate_manifest::time::{Span, Time};
use quorate_model::random::Seed;

/// The settings of a group of identical resolvers at one site.
#[derive(Debug, Clone, Copy, PartialEq)]
pub struct ResolverSettings {
    /// The site of the resolvers.
    pub site: u16,
    /// The number of resolvers; each has its own cache.
    pub count: u16,
    /// Whether the resolvers cache answers. If not, they stand for the clients' own resolver libraries.
    pub caches: bool,
    /// The minimum time for which an answer is cached.
    pub ttl_floor: Span,
    /// The share of resolvers that keep answers longer than their TTL: 8.74 % of 8,524 resolvers
    /// (PAM 2023).
    pub extending_share: f64,
    /// How long such resolvers keep an answer with a shorter TTL. The study has no single figure; ten minutes is our
    /// assumption.
    pub extended_ttl: Span,
    /// How long an expired answer may be used while the name servers are unreachable (RFC 8767).
    pub max_stale: Option<Span>,
    /// The timeout of one query.
    pub query_timeout: Span,
    /// The number of queries without a response after which the name servers count as dead.
    pub attempts: u8,
    /// How long that failure is cached; RFC 2308 allows 5 minutes, common resolvers use 1 to 5 s.
    pub failure_ttl: Span,
}

impl ResolverSettings {
    /// Clients that query the name servers directly: no cache, and the default timeouts of `resolv.conf(5)`, 5 s for
    /// each of two queries.
    #[must_use]
    pub fn uncached(site: u16) -> Self {
        Self {
            site,
            caches: false,
            query_timeout: Span::from_secs(5),
            attempts: 2,
            failure_ttl: Span::ZERO,
            ..Self::default()
        }
    }
}

impl Default for ResolverSettings {
    fn default() -> Self {
        Self {
            site: 0,
            count: 100,
            caches: true,
            ttl_floor: Span::ZERO,
            extending_share: 0.0874,
            extended_ttl: Span::from_secs(600),
            max_stale: None,
            query_timeout: Span::from_secs(2),
            attempts: 3,
            failure_ttl: Span::from_secs(5),
        }
    }
}

/// The ID of an address list that a name server has returned. The default is the empty list.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub(crate) struct AnswerId(u32);

/// All distinct answers so far. There are few of them, so caches and requests store only their IDs.
#[derive(Debug, Clone)]
struct KnownAnswers(Vec<AddressList>);

impl Default for KnownAnswers {
    fn default() -> Self {
        Self(vec![AddressList::default()])
    }
}

impl KnownAnswers {
    fn id_of(&mut self, answer: AddressList) -> AnswerId {
        let index = self
            .0
            .iter()
            .rposition(|index| index.machines() == answer.machines());
        AnswerId(index.unwrap_or_else(|| {
            self.0.push(answer);
            self.0.len() - 1
        }) as u32)
    }
}

#[derive(Debug, Clone, Copy, Default)]
struct CachedAnswer {
    answer: AnswerId,
    expires: Time,
    /// The name servers count as dead until this time.
    dead_until: Time,
    /// The name server that is queried first.
    first_server: u16,
}

#[derive(Debug, Clone)]
struct ResolverGroup {
    settings: ResolverSettings,
    /// For each resolver, whether it keeps answers longer than their TTL.
    extends_ttl: Vec<bool>,
    /// The cache entries, ordered by record set and then by resolver.
    entries: Vec<CachedAnswer>,
}

impl ResolverGroup {
    #[inline]
    fn index(&self, resolver: u16, record: RecordId) -> usize {
        usize::from(record) * self.extends_ttl.len() + usize::from(resolver)
    }
}

/// The result of a query.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum LookupResult {
    /// An answer after this time.
    Answer(AnswerId, Span),
    /// No response: query again after this time.
    Retry(Span),
    /// The name servers are frozen and have queued the query. They respond when they run again.
    Queued,
    /// SERVFAIL.
    Failed,
}

#[derive(Debug, Clone, Default)]
pub(crate) struct ResolverGroups {
    groups: Vec<ResolverGroup>,
    answers: KnownAnswers,
}

impl ResolverGroups {
    /// Adds a group with cold caches.
    pub(crate) fn add(&mut self, seed: Seed, settings: ResolverSettings) -> u16 {
        assert!(settings.count > 0, "a group without resolvers");
        let number = self.groups.len() as u64;
        let mut stream = seed.stream_of(number, "resolver-extends-ttl");
        let extends = (0..settings.count).map(|_| stream.chance(settings.extending_share));
        self.groups.push(ResolverGroup {
            extends_ttl: extends.collect(),
            entries: Vec::new(),
            settings,
        });
        number as u16
    }

    /// The number of resolvers in a group.
    pub(crate) fn size(&self, group: u16) -> u16 {
        self.groups[usize::from(group)].settings.count
    }

    /// The addresses of an answer, in the order of the zone.
    #[inline]
    pub(crate) fn addresses(&self, answer: AnswerId) -> &[EndpointId] {
        self.answers.0[answer.0 as usize].machines()
    }

    /// Resolves a host name. `tries` earlier queries of this lookup got no response.
    #[inline]
    pub(crate) fn look_up(
        &mut self,
        env: &mut impl TrafficEnv,
        dns: &SimDns,
        (group, resolver): (u16, u16),
        record: RecordId,
        tries: u8,
    ) -> LookupResult {
        match self.cached((group, resolver), record, env.now()) {
            Some(answer) => LookupResult::Answer(answer, Span::ZERO),
            None => self.query(env, dns, (group, resolver), record, tries),
        }
    }

    /// The answer in a resolver's cache, unless it has expired.
    #[inline(always)]
    pub(crate) fn cached(
        &self,
        (group, resolver): (u16, u16),
        record: RecordId,
        now: Time,
    ) -> Option<AnswerId> {
        let state = &self.groups[usize::from(group)];
        let cached = state.entries.get(state.index(resolver, record))?;
        (now < cached.expires).then_some(cached.answer)
    }

    /// Queries the name servers, unless they count as dead.
    #[inline(never)]
    fn query(
        &mut self,
        env: &mut impl TrafficEnv,
        dns: &SimDns,
        (group, resolver): (u16, u16),
        record: RecordId,
        tries: u8,
    ) -> LookupResult {
        let now = env.now();
        let group = &mut self.groups[usize::from(group)];
        let index = group.index(resolver, record);
        if group.entries.len() <= index {
            group.entries.resize(index + 1, CachedAnswer::default());
        }
        let (settings, cached) = (&group.settings, &mut group.entries[index]);
        if now < cached.dead_until {
            return stale_or_failed(settings, cached, now);
        }
        let record = dns.current_record(record, now);
        // A resolver with a cache starts with the name server that responded last.
        let first_server = if settings.caches {
            cached.first_server
        } else {
            tries.into()
        };
        let (record, server) = dns.route_query(record, resolver.wrapping_add(first_server));
        let servers = PathEnd::DnsProvider(dns.provider(record));
        let is_down = || !dns.responds(record) || dns.is_frozen(record);
        let must_try_next =
            dns.is_next_server_down(record, server) || (dns.is_shared(record) && is_down());
        if tries < settings.attempts && must_try_next {
            cached.first_server = first_server.wrapping_add(1);
            return LookupResult::Retry(settings.query_timeout);
        }
        let rtt = env.round_trip(PathEnd::Client(settings.site), servers);
        let reached = rtt.filter(|_| !is_down());
        if let Some(delay) = reached {
            let (answer, ttl) = dns.published(record);
            let answer = self.answers.id_of(answer);
            let mut cache_ttl = ttl.max(settings.ttl_floor);
            if group.extends_ttl[usize::from(resolver)] {
                cache_ttl = cache_ttl.max(settings.extended_ttl);
            }
            if !settings.caches {
                return LookupResult::Answer(answer, delay);
            }
            *cached = CachedAnswer {
                answer,
                expires: now + delay + cache_ttl,
                dead_until: Time::ZERO,
                first_server,
            };
            return LookupResult::Answer(answer, delay);
        }
        if rtt.is_some() && dns.is_frozen(record) {
            return LookupResult::Queued;
        }
        if tries < settings.attempts {
            return LookupResult::Retry(settings.query_timeout);
        }
        cached.dead_until = now + settings.failure_ttl;
        stale_or_failed(settings, cached, now)
    }
}

/// The result while the name servers count as dead.
fn stale_or_failed(settings: &ResolverSettings, cached: &CachedAnswer, now: Time) -> LookupResult {
    match settings.max_stale {
        Some(stale) if cached.answer != AnswerId::default() && now < cached.expires + stale => {
            LookupResult::Answer(cached.answer, Span::ZERO)
        }
        Some(_) | None => LookupResult::Failed,
    }
}
