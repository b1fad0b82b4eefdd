//! Validates health checks that the DNS provider runs itself: which providers support them, and their limits.

use super::view::ManifestView;
use quorate_manifest::diagnostic::{Finding, Path};
use quorate_manifest::manifest::{Dns, ProviderKind};
use quorate_manifest::time::Span;

/// The values that Route 53 allows for `RequestInterval`.
const INTERVALS: [Span; 2] = [Span::from_secs(10), Span::from_secs(30)];

/// The largest `FailureThreshold` of Route 53.
const MAX_FAILURES: u8 = 10;

/// Returns an error if the provider cannot run the health check of this DNS entry.
pub(super) fn finding(view: ManifestView<'_>, path: &Path, dns: &Dns) -> Option<Finding> {
    let check = dns.health_check.filter(|check| check.by_provider)?;
    let (message, fix) = if view.provider(&dns.provider)?.kind != ProviderKind::Aws {
        (
            format!(
                "Quorate cannot configure provider health checks at `{}`",
                dns.provider
            ),
            "remove `byProvider`, or host the zone at a provider of type `aws`",
        )
    } else if !INTERVALS.contains(&check.interval.0) || check.threshold > MAX_FAILURES {
        (
            "Route 53 has no health check with this interval and threshold".to_owned(),
            "choose an `interval` of 10s or 30s, and a `threshold` up to 10",
        )
    } else {
        return None;
    };
    Some(Finding::error("dns-check-invalid", &path.field("healthCheck"), message).fix(fix))
}

#[cfg(test)]
mod tests {
    use crate::rule_cases::{assert_codes, case};
    use serde_json::json;

    #[test]
    fn provider_checks_need_route_53_and_its_timing() {
        let checked = |interval: &str| json!({"byProvider": true, "interval": interval});
        let (check, provider) = ("dns/1/healthCheck", "dns/1/provider");
        let at_aws = || case("dns-shares-fate", provider, "aws");
        assert_codes(vec![
            case("dns-check-invalid", check, checked("10s")),
            at_aws().and_set(check, checked("30s")),
            case("dns-check-invalid", check, checked("5s"))
                .and_set(provider, "aws")
                .with("dns-shares-fate"),
        ]);
    }
}
