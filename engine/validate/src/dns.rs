//! Validates DNS: TTLs, health checks, how long clients may get a failed address, and whether one outage takes down
//! both a DNS zone and its load balancers.

use super::view::{ManifestView, provider_names};
use quorate_manifest::diagnostic::{Finding, Path};
use quorate_manifest::manifest::{Dns, Domain, ProviderKind};
use quorate_manifest::time::Span;
use quorate_manifest::units::Duration;

/// The longest sensible TTL for addresses that may fail; RFC 8767 caps caching at a week.
const TTL_MAX: Span = Span::from_secs(7 * 86_400);

pub(super) fn validate(view: ManifestView<'_>, found: &mut Vec<Finding>) {
    if view.spec.kubernetes.is_none() {
        return; // another rule rejects the whole section
    }
    for (path, dns) in view.dns() {
        check_ttl(view, &path.field("ttl"), dns, found);
        validate_health_check(view, &path, dns, found);
        check_shared_failure(view, &path.field("provider"), dns, found);
    }
    for (path, balancer) in view.load_balancers() {
        if !view.dns().any(|(_, it)| it.load_balancer == balancer.name) {
            let message = format!(
                "no DNS record points to the load balancer `{}`",
                balancer.name
            );
            found.push(
                Finding::warning("load-balancer-without-name", &path, message)
                    .why(
                        "clients that use one of its addresses lose access when that address fails",
                    )
                    .fix("add an entry to spec.dns"),
            );
        }
    }
}

fn check_ttl(view: ManifestView<'_>, path: &Path, dns: &Dns, found: &mut Vec<Finding>) {
    let ttl = dns.ttl.0;
    if ttl < Span::from_secs(1) || ttl > TTL_MAX || !ttl.0.is_multiple_of(1_000_000_000) {
        let message = format!("{} is not a valid TTL", dns.ttl);
        found.push(
            Finding::error("ttl-out-of-bounds", path, message)
                .why("a TTL is a number of whole seconds (RFC 1035) of at most one week")
                .fix("write `60s`"),
        );
    } else if let Some(provider) = view.provider(&dns.provider)
        && let Some((vendor, shortest, why)) = shortest_ttl(provider.kind)
        && ttl < Span::from_secs(shortest)
    {
        let message = format!("{vendor} refuses a TTL of {}", dns.ttl);
        let fix =
            format!("write `{shortest}s`, or use a provider of type `builtin` for this DNS record");
        found.push(
            Finding::warning("ttl-below-minimum", path, message)
                .why(why)
                .fix(fix),
        );
    }
}

/// The vendor's name, the shortest TTL in seconds that it accepts, and its rule as text.
fn shortest_ttl(kind: ProviderKind) -> Option<(&'static str, u64, &'static str)> {
    match kind {
        ProviderKind::Cloudflare => {
            let why = "Cloudflare accepts 60 s or more, and 30 s in Enterprise zones only";
            Some(("Cloudflare", 60, why))
        }
        ProviderKind::Hetzner => Some(("Hetzner", 60, "Hetzner accepts 60 s or more")),
        ProviderKind::Digitalocean => {
            let why = "DigitalOcean accepts 30 s or more";
            Some(("DigitalOcean", 30, why))
        }
        _ => None,
    }
}

fn validate_health_check(view: ManifestView<'_>, path: &Path, dns: &Dns, found: &mut Vec<Finding>) {
    let can_check = view.spec.checks_addresses(&dns.provider);
    let Some(check) = dns.health_check else {
        let message = format!(
            "`{}` has no health check, so clients keep getting the addresses of failed nodes",
            dns.full_name()
        );
        found.push(
            Finding::warning("dns-without-health-check", path, message)
                .why(
                    "when one of n load balancer nodes fails, one in n connections waits for its \
                     timeout, up to 131 s on Linux",
                )
                .fix(if can_check {
                    "add `healthCheck: { interval: 10s, threshold: 3 }`"
                } else {
                    "host it at a provider of type `builtin`, and add `healthCheck: { interval: \
                     10s, threshold: 3 }`"
                }),
        );
        return;
    };
    let has_zero = check.interval.0.0 == 0 || check.timeout.0.0 == 0 || check.threshold == 0;
    if has_zero || check.timeout > check.interval {
        let message = "this health check cannot work";
        found.push(
            Finding::error("dns-check-invalid", &path.field("healthCheck"), message)
                .why("no value may be zero, and `timeout` must not be longer than `interval`")
                .fix("write `healthCheck: { interval: 10s, threshold: 3, timeout: 2s }`"),
        );
        return;
    }
    found.extend(super::provider_checks::finding(view, path, dns));
    if !can_check {
        let message = format!(
            "the health check of `{}` has no effect: `{}` does not check addresses",
            dns.full_name(),
            dns.provider
        );
        found.push(
            Finding::warning("dns-check-ignored", &path.field("healthCheck"), message)
                .why(
                    "an RFC 2136 name server only returns the stored records, so a failed \
                     address stays until its machine is replaced",
                )
                .fix("host the zone at a provider of type `builtin`"),
        );
        return;
    }
    let detection_time = check.interval.0.times(check.threshold.into());
    let stale_time = detection_time + dns.ttl.0;
    if let Some(rto) = view.spec.resilience.rto
        && stale_time > rto.0
    {
        let message = format!(
            "clients may get a failed address for {stale_time}, but the RTO is {rto}: the health \
             check needs {detection_time}, and the TTL is {}",
            dns.ttl
        );
        found.push(
            Finding::warning("dns-slower-than-rto", &path.field("ttl"), message)
                .why("clients that try only one address have no access for that time")
                .fix(format!(
                    "lower ttl, interval or threshold, or set resilience.rto to `{}`",
                    Duration(stale_time)
                )),
        );
    }
}

/// Warns if the DNS zone's provider also hosts the record's load balancer, or shares a failure group with a provider
/// that does.
fn check_shared_failure(view: ManifestView<'_>, path: &Path, dns: &Dns, found: &mut Vec<Finding>) {
    let balancer = view.load_balancer(&dns.load_balancer);
    let (Some(zone_provider), Some(balancer)) = (view.provider(&dns.provider), balancer) else {
        return;
    };
    let pools = balancer.pools.iter().filter_map(|name| view.pool(name));
    let lb_providers = provider_names(pools.filter(|pool| pool.node_range().1 > 0));
    let shares_failure = |name: &str| {
        let mut groups = view
            .provider(name)
            .into_iter()
            .flat_map(|it| &it.failure_groups);
        name == zone_provider.name || groups.any(|it| zone_provider.failure_groups.contains(it))
    };
    if view.must_survive(Domain::Provider)
        && let Some(lb_provider) = lb_providers.iter().find(|name| shares_failure(name))
    {
        let message = if **lb_provider == zone_provider.name {
            format!("`{lb_provider}` hosts both the zone and the load balancer that it points to")
        } else {
            format!(
                "`{}` hosts the zone and shares a failure group with `{lb_provider}`, which hosts the \
                 load balancer",
                zone_provider.name
            )
        };
        found.push(
            Finding::warning("dns-shares-fate", path, message)
                .why("when both fail together, the failed addresses cannot be removed from DNS")
                .fix("host the zone at a provider without load balancers"),
        );
    }
}

#[cfg(test)]
pub(crate) mod tests {
    use crate::rule_cases::{RuleCase, assert_codes, case};
    use serde_json::{Value, json};

    pub(crate) fn cases() -> Vec<RuleCase> {
        let invalid_check = |interval: &str, threshold: u8, timeout: &str| {
            let check = json!({"interval": interval, "threshold": threshold, "timeout": timeout});
            case("dns-check-invalid", "dns/1/healthCheck", check)
        };
        vec![
            case("ttl-out-of-bounds", "dns/0/ttl", "0s"),
            case("ttl-out-of-bounds", "dns/0/ttl", "1500ms"),
            case("ttl-out-of-bounds", "dns/0/ttl", "8d").with("dns-slower-than-rto"),
            case("ttl-below-minimum", "dns/0/ttl", "30s"),
            case("dns-without-health-check", "dns/1/healthCheck", Value::Null),
            invalid_check("10s", 0, "2s"),
            invalid_check("1s", 3, "2s"),
            case("dns-check-ignored", "providers/3/type", "rfc2136")
                .and_set("providers/3/endpoint", "ns1.example.com")
                .with_warning(),
            case("dns-slower-than-rto", "dns/1/ttl", "871s"),
            case("dns-slower-than-rto", "dns/1/ttl", "7d"),
            case("dns-slower-than-rto", "resilience/rto", "89s"),
            case("dns-shares-fate", "dns/1/provider", "aws"),
            case(
                "dns-shares-fate",
                "providers/3/failureGroups",
                json!(["backbone"]),
            )
            .and_set("providers/1/failureGroups", json!(["backbone"])),
            case("load-balancer-without-name", "dns/1", Value::Null),
        ]
    }

    #[test]
    fn dns_rules_report_their_codes() {
        assert_codes(cases());
    }
}
