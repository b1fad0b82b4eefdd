//! Validates DNS names: their syntax, uniqueness at each provider, and wildcards at providers that support none.

use super::names::{LABEL_MAX, is_label};
use super::view::ManifestView;
use quorate_manifest::diagnostic::{Finding, Path};
use quorate_manifest::manifest::ProviderKind;
use std::collections::BTreeSet;

pub(super) fn validate(view: ManifestView<'_>, found: &mut Vec<Finding>) {
    let mut seen = BTreeSet::new();
    for (base, dns) in view.dns() {
        let aliases = base.field("alternativeNames");
        let aliases = (0..dns.alternative_names.len()).map(|index| aliases.index(index));
        let paths = std::iter::once(base.field("hostname")).chain(aliases);
        for (path, fqdn) in paths.zip(dns.full_names()) {
            check_dns_name(&path, &fqdn, found);
            if let Some(provider) = view.provider(&dns.provider) {
                check_wildcard(&path, &fqdn, provider.kind, found);
            }
            // Two providers may serve the same name, so that one can take over from the other.
            if !seen.insert((&dns.provider, fqdn.clone())) {
                let message = format!("{fqdn} is given twice");
                found.push(
                    Finding::error("duplicate-dns-name", &path, message)
                        .why(
                            "a DNS record has one set of addresses, so the entries would overwrite \
                             each other",
                        )
                        .fix("choose another name for one of the two"),
                );
            }
        }
    }
}

/// Rejects wildcards for Quorate's own name server and for its RFC 2136 updates, which support none.
fn check_wildcard(path: &Path, name: &str, kind: ProviderKind, found: &mut Vec<Finding>) {
    let why = match kind {
        ProviderKind::Builtin => "`quorate dns serve` responds only for hostnames that are listed",
        ProviderKind::Rfc2136 => {
            "Quorate's RFC 2136 updates only create records for hostnames that are listed"
        }
        _ => return, // these services support wildcards
    };
    if name.starts_with("*.") {
        let message = format!("`{name}` is a wildcard, which this provider does not support");
        found.push(
            Finding::error("dns-wildcard", path, message)
                .why(why)
                .fix("list each hostname that clients use in `alternativeNames`"),
        );
    }
}

/// RFC 1035: labels of at most 63 characters, and 253 in total. The first label may be `*`.
pub(super) fn check_dns_name(path: &Path, name: &str, found: &mut Vec<Finding>) {
    let body = name.strip_prefix("*.").unwrap_or(name);
    let is_valid = |part: &str| is_label(part) && part.len() <= LABEL_MAX;
    if name.len() > 253 || !body.split('.').all(is_valid) {
        found.push(
            Finding::error("bad-dns-name", path, format!("`{name}` is not a DNS name"))
                .why(
                    "each part must be a DNS label of at most 63 characters, and the whole name \
                     can have at most 253",
                )
                .fix("use lower-case letters, digits and hyphens, as in `api.shop`"),
        );
    }
}

#[cfg(test)]
pub(crate) mod tests {
    use crate::rule_cases::{RuleCase, assert_codes, case};
    use serde_json::json;

    pub(crate) fn cases() -> Vec<RuleCase> {
        let (hostname, other) = ("dns/1/hostname", "dns/1/alternativeNames/0");
        let (kind, endpoint) = ("providers/3/type", "providers/3/endpoint");
        vec![
            case("duplicate-dns-name", other, "api.shop"),
            case("duplicate-dns-name", other, "example.com").and_set(hostname, "@"),
            case("bad-dns-name", "dns/0/hostname", "api shop"),
            case("bad-dns-name", hostname, ""),
            case("dns-wildcard", other, "*.shop")
                .and_set(kind, "builtin")
                .and_set(endpoint, "/etc/quorate/dns")
                .with_error(),
            case("dns-wildcard", hostname, "*")
                .and_set(kind, "rfc2136")
                .and_set(endpoint, "ns1.example.com")
                .with("dns-check-ignored")
                .with_error(),
            RuleCase::clean(other, "*.shop"),
            RuleCase::clean(other, "api.shop")
                .and_set(
                    "providers/-",
                    json!({"name": "names", "type": "cloudflare", "credentials": {"env": "DNS"}}),
                )
                .and_set("dns/1/provider", "names"),
            RuleCase::clean(hostname, "@"),
            RuleCase::clean(hostname, "example.com"),
            RuleCase::clean(hostname, "shop.example.com"),
        ]
    }

    #[test]
    fn dns_name_rules_report_their_codes() {
        assert_codes(cases());
    }
}
