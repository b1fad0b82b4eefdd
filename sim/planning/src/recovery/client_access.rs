//! How long clients are affected while an address, or a backend behind it, does not respond.

use super::{LOSS_SAMPLES, RecoveryTimes};
use crate::design::{Design, LostParts};
use crate::failures::impact::{EntryPointImpact, ImpactLevel, api_impact, ingress_impact};
use quorate_manifest::manifest::{BackendCheck, Dns, LbKind, LoadBalancer};
use quorate_manifest::time::Span;
use quorate_model::random::{Seed, SeededRng, shuffle};
use quorate_world::traffic::{ForwardSettings, PopulationSettings, ResolverSettings};

/// Returns the time until the first write through the API's entry point succeeds. The client times out at each dead
/// address, the load balancer times out at each dead server, and the write waits for an etcd leader.
pub(super) fn first_write(
    design: &Design,
    lost: &LostParts,
    leaderless: &[Option<Span>],
    seed: Seed,
    name: &str,
) -> Option<RecoveryTimes> {
    let entry = api_impact(design, lost)
        .into_iter()
        .find(|entry| entry.level != ImpactLevel::Down)?;
    let mut rng = seed.stream(name, "first write");
    let lb_timeout = slowest_check(design, LbKind::Api, &[&entry]).connect_timeout;
    let samples = leaderless.iter().map(|leaderless_time| {
        let connect_time = match entry.load_balancers {
            Some(balancers) => {
                time_on_dead_addresses(balancers, &mut rng, client_connect_timeout())
                    + time_on_dead_addresses(entry.backends, &mut rng, lb_timeout)
            }
            None => time_on_dead_addresses(entry.backends, &mut rng, client_connect_timeout()),
        };
        connect_time.max(leaderless_time.unwrap_or(Span::ZERO))
    });
    RecoveryTimes::of(samples.collect())
}

/// Returns the time until no client is sent to a dead load balancer or pod, for clients that try the next address. Load
/// balancers detect dead nodes by health checks, and Kubernetes detects dead pods by leases. Returns `None` if no
/// ingress is left or dead pods are never detected.
pub(super) fn ingress_recovery(
    design: &Design,
    lost: &LostParts,
    detected: Option<&[Span]>,
    seed: Seed,
    name: &str,
) -> Option<RecoveryTimes> {
    let entries = ingress_impact(design, lost);
    entries
        .iter()
        .find(|entry| entry.level != ImpactLevel::Down)?;
    let affected = entries.iter();
    let affected: Vec<&EntryPointImpact> = affected
        .filter(|at| at.backends.0 < at.backends.1)
        .collect();
    if affected.is_empty() {
        return RecoveryTimes::of(vec![Span::ZERO; LOSS_SAMPLES]);
    }
    let mut rng = seed.stream(name, "checks of backends");
    let check = slowest_check(design, LbKind::Ingress, &affected);
    let detected = detected?;
    assert_eq!(detected.len(), LOSS_SAMPLES, "one instant for each loss");
    let samples = detected.iter().map(|detected| {
        // The first check may be due at any instant of the interval; the next ones follow at the
        // faster interval.
        let first_check = Span(rng.below(check.interval.0.max(1)));
        (first_check + time_to_mark_down(&check)).max(*detected)
    });
    RecoveryTimes::of(samples.collect())
}

/// Returns the time until a client that sticks to its address gets another one, for the slowest DNS name that points to
/// a lost load balancer. Returns `None` if there is no such name, or if one never drops the address.
pub(super) fn dns_recovery(
    design: &Design,
    lost: &LostParts,
    seed: Seed,
    name: &str,
) -> Option<RecoveryTimes> {
    let entries = ingress_impact(design, lost)
        .into_iter()
        .chain(api_impact(design, lost));
    let partly_lost: Vec<EntryPointImpact> =
        entries.filter(EntryPointImpact::is_partly_lost).collect();
    let points_to_lost = |dns: &&Dns| {
        let mut balancers = partly_lost
            .iter()
            .filter_map(|entry| entry.name.split('/').next());
        balancers.any(|name| name == dns.load_balancer) && !lost.dns.contains(&dns.provider)
    };
    let records = design.manifest.spec.dns.iter().filter(points_to_lost);
    let spec = &design.manifest.spec;
    let orchestrator_down = lost.services.stops_orchestrator(spec);
    let times = records.map(|dns| {
        if orchestrator_down && spec.is_checked_by_orchestrator(dns) {
            None
        } else {
            lost_address_lifetime(design, dns, seed, name)
        }
    });
    let times: Option<Vec<RecoveryTimes>> = times.collect();
    times?.into_iter().max_by(|a, b| a.p90.total_cmp(&b.p90))
}

/// Returns the time until a DNS name's health check fails, plus the remaining TTL in the client's resolver. Returns
/// `None` without a health check: the DNS name then points to the lost address for the whole outage.
fn lost_address_lifetime(
    design: &Design,
    dns: &Dns,
    seed: Seed,
    name: &str,
) -> Option<RecoveryTimes> {
    let is_supported = design.manifest.spec.checks_addresses(&dns.provider);
    let check = dns.health_check.filter(|_| is_supported)?;
    let mut rng = seed.stream(name, "names");
    let samples = (0..LOSS_SAMPLES).map(|_| {
        let first_check = Span(rng.below(check.interval.0.0.max(1)));
        let retries = check
            .interval
            .0
            .times(u64::from(check.threshold.max(1)) - 1);
        first_check + retries + check.timeout.0 + cached_answer_lifetime(dns, &mut rng)
    });
    RecoveryTimes::of(samples.collect())
}

/// Returns how long a resolver still serves the old answer, given that the change falls at a random point of the TTL.
fn cached_answer_lifetime(dns: &Dns, rng: &mut SeededRng) -> Span {
    let resolvers = ResolverSettings::default();
    let ignores_ttl = rng.chance(resolvers.extending_share);
    let ttl = if ignores_ttl {
        dns.ttl.0.max(resolvers.extended_ttl)
    } else {
        dns.ttl.0.max(resolvers.ttl_floor)
    };
    Span(rng.below(ttl.0.max(1)))
}

/// The time that a client loses at dead addresses before it tries a working one, in random order.
fn time_on_dead_addresses(
    (alive, total): (usize, usize),
    rng: &mut SeededRng,
    timeout: Span,
) -> Span {
    let mut order: Vec<bool> = (0..total).map(|at| at < alive).collect();
    shuffle(&mut order, rng);
    let dead = order.iter().take_while(|is_alive| !**is_alive).count();
    timeout.times(dead as u64)
}

/// How long clients in the simulated world wait for one address before they try the next.
fn client_connect_timeout() -> Span {
    let default_timeout = PopulationSettings::default().connect_timeout;
    default_timeout.expect("clients try the next address")
}

/// Returns the forwarding settings of whichever of these entry points' load balancers detects a dead node last.
fn slowest_check(design: &Design, kind: LbKind, entries: &[&EntryPointImpact]) -> ForwardSettings {
    let mut balancers: Vec<&LoadBalancer> = design.manifest.spec.load_balancers.iter().collect();
    balancers.retain(|balancer| {
        let mut names = entries.iter().map(|entry| entry.name.split('/').next());
        names.any(|name| name == Some(balancer.name.as_str()))
    });
    let settings = balancers.iter();
    let settings = settings.map(|balancer| ForwardSettings::of(kind, &balancer.health_check));
    let slowest = settings.max_by_key(|check| check.interval + time_to_mark_down(check));
    slowest.unwrap_or_else(|| ForwardSettings::of(kind, &BackendCheck::default()))
}

/// Returns the time from the first check of a dead node until the node gets no more connections.
fn time_to_mark_down(check: &ForwardSettings) -> Span {
    let retries = check.fast_interval.times(u64::from(check.fall) - 1);
    retries + check.check_connect_timeout.times(u64::from(check.fall))
}
