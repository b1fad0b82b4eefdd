//! How long clients are affected while an address, or a backend behind it, does not answer.

use super::{LOSSES, RecoveryTimes};
use crate::design::{Design, LostParts};
use crate::failures::impact::{EntryPointImpact, ImpactLevel, api_impact, ingress_impact};
use quorate_manifest::manifest::{BackendCheck, Dns, LbKind, LoadBalancer};
use quorate_manifest::time::Span;
use quorate_model::random::{Seed, SeededRng, shuffle};
use quorate_world::traffic::{ForwardSettings, PopulationSettings, ResolverSettings};

/// Until the first write through the API's entry point succeeds: a client waits for its timeout at
/// each dead address, the load balancer for its own at each dead server, and all wait for a leader.
pub(super) fn first_write(
    design: &Design,
    lost: &LostParts,
    gaps: &[Option<Span>],
    seed: Seed,
    name: &str,
) -> Option<RecoveryTimes> {
    let entry = api_impact(design, lost)
        .into_iter()
        .find(|entry| entry.level != ImpactLevel::Down)?;
    let mut rng = seed.stream(name, "first write");
    let connect = slowest_check(design, LbKind::Api, &[&entry]).connect_timeout;
    let samples = gaps.iter().map(|gap| {
        let path = match entry.load_balancers {
            Some(balancers) => {
                time_on_dead_addresses(balancers, &mut rng, client_connect_timeout())
                    + time_on_dead_addresses(entry.backends, &mut rng, connect)
            }
            None => time_on_dead_addresses(entry.backends, &mut rng, client_connect_timeout()),
        };
        path.max(gap.unwrap_or(Span::ZERO))
    });
    RecoveryTimes::of(samples.collect())
}

/// Until no client is sent to a dead load balancer or pod, for clients that try the next address.
/// Load balancers notice dead nodes by health checks, Kubernetes dead pods by leases. None if no
/// ingress is left, or nobody notices dead pods.
pub(super) fn ingress_recovery(
    design: &Design,
    lost: &LostParts,
    gone: Option<&[Span]>,
    seed: Seed,
    name: &str,
) -> Option<RecoveryTimes> {
    let entries = ingress_impact(design, lost);
    entries
        .iter()
        .find(|entry| entry.level != ImpactLevel::Down)?;
    let hit = entries.iter();
    let hit: Vec<&EntryPointImpact> = hit.filter(|at| at.backends.0 < at.backends.1).collect();
    if hit.is_empty() {
        return RecoveryTimes::of(vec![Span::ZERO; LOSSES]);
    }
    let mut rng = seed.stream(name, "checks of backends");
    let check = slowest_check(design, LbKind::Ingress, &hit);
    let gone = gone?;
    assert_eq!(gone.len(), LOSSES, "one instant for each loss");
    let samples = gone.iter().map(|gone| {
        // The first check may be due at any instant of the interval; the next ones follow at the
        // faster interval.
        let first = Span(rng.below(check.interval.0.max(1)));
        (first + further_checks(&check)).max(*gone)
    });
    RecoveryTimes::of(samples.collect())
}

/// Until a client that keeps its address gets another one, at the slowest of the names that lead to
/// a lost load balancer. None if there is no such name, or one that keeps the address.
pub(super) fn name_recovery(
    design: &Design,
    lost: &LostParts,
    seed: Seed,
    name: &str,
) -> Option<RecoveryTimes> {
    let entries = ingress_impact(design, lost)
        .into_iter()
        .chain(api_impact(design, lost));
    let half_lost: Vec<EntryPointImpact> = entries.filter(EntryPointImpact::is_half_lost).collect();
    let leads = |dns: &&Dns| {
        let mut balancers = half_lost
            .iter()
            .filter_map(|entry| entry.name.split('/').next());
        balancers.any(|name| name == dns.load_balancer) && !lost.dns.contains(&dns.provider)
    };
    let names = design.manifest.spec.dns.iter().filter(leads);
    let spec = &design.manifest.spec;
    let is_stopped = lost.services.stops_orchestrator(spec);
    let times = names.map(|dns| {
        if is_stopped && spec.is_checked_by_orchestrator(dns) {
            None
        } else {
            lost_address_lifetime(design, dns, seed, name)
        }
    });
    let times: Option<Vec<RecoveryTimes>> = times.collect();
    times?.into_iter().max_by(|a, b| a.p90.total_cmp(&b.p90))
}

/// Until a name's health check fails, and then the rest of the TTL in the client's resolver. None
/// without a check: the name leads to the lost address as long as the loss lasts.
fn lost_address_lifetime(
    design: &Design,
    dns: &Dns,
    seed: Seed,
    name: &str,
) -> Option<RecoveryTimes> {
    let checks = design.manifest.spec.checks_addresses(&dns.provider);
    let check = dns.health_check.filter(|_| checks)?;
    let mut rng = seed.stream(name, "names");
    let samples = (0..LOSSES).map(|_| {
        let first = Span(rng.below(check.interval.0.0.max(1)));
        let more = check
            .interval
            .0
            .times(u64::from(check.threshold.max(1)) - 1);
        first + more + check.timeout.0 + cached_answer_lifetime(dns, &mut rng)
    });
    RecoveryTimes::of(samples.collect())
}

/// How long a resolver still gives the old answer: it asked at a random instant of the TTL.
fn cached_answer_lifetime(dns: &Dns, rng: &mut SeededRng) -> Span {
    let resolvers = ResolverSettings::default();
    let extends = rng.chance(resolvers.extending_share);
    let ttl = if extends {
        dns.ttl.0.max(resolvers.extended_ttl)
    } else {
        dns.ttl.0.max(resolvers.ttl_floor)
    };
    Span(rng.below(ttl.0.max(1)))
}

/// The time that a client loses at dead addresses before it tries a working one, in random order.
fn time_on_dead_addresses((left, all): (usize, usize), rng: &mut SeededRng, each: Span) -> Span {
    let mut order: Vec<bool> = (0..all).map(|at| at < left).collect();
    shuffle(&mut order, rng);
    let dead = order.iter().take_while(|lives| !**lives).count();
    each.times(dead as u64)
}

/// How long clients in the simulated world wait for one address before they try the next.
fn client_connect_timeout() -> Span {
    let usual = PopulationSettings::default().connect_timeout;
    usual.expect("clients try the next address")
}

/// How the load balancers of these entry points forward; of several, the one that notices a dead node
/// last.
fn slowest_check(design: &Design, kind: LbKind, entries: &[&EntryPointImpact]) -> ForwardSettings {
    let mut balancers: Vec<&LoadBalancer> = design.manifest.spec.load_balancers.iter().collect();
    balancers.retain(|balancer| {
        let mut names = entries.iter().map(|entry| entry.name.split('/').next());
        names.any(|name| name == Some(balancer.name.as_str()))
    });
    let settings = balancers.iter();
    let settings = settings.map(|balancer| ForwardSettings::of(kind, &balancer.health_check));
    let slowest = settings.max_by_key(|check| check.interval + further_checks(check));
    slowest.unwrap_or_else(|| ForwardSettings::of(kind, &BackendCheck::default()))
}

/// From the first check of a dead node to the one after which it gets no more connections.
fn further_checks(check: &ForwardSettings) -> Span {
    let more = check.fast_interval.times(u64::from(check.fall) - 1);
    more + check.check_connect_timeout.times(u64::from(check.fall))
}
