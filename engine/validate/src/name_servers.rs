//! Validates a provider's `nameServers`, which serve the same zones from several locations.

use super::dns_names::check_dns_name;
use super::names::check_unique;
use super::view::{ManifestView, with_paths};
use quorate_manifest::diagnostic::{Finding, Path};
use quorate_manifest::manifest::{Provider, ProviderKind};

pub(super) fn validate(view: ManifestView<'_>, found: &mut Vec<Finding>) {
    for (path, provider) in view.providers() {
        if provider.name_servers.is_empty() {
            continue;
        }
        let list = path.field("nameServers");
        let servers = || with_paths(list.clone(), &provider.name_servers);
        let names = servers().map(|(path, it)| (path, &it.name));
        check_unique(names, "name server", found);
        let directories = servers().map(|(path, it)| (path, &it.endpoint));
        check_unique(directories, "directory of a name server", found);
        for (path, server) in servers() {
            check_dns_name(&path.field("name"), &server.name, found);
        }
        check_misplaced(&list, provider, found);
        check_addresses(view, &list, provider, found);
    }
}

fn check_misplaced(list_path: &Path, provider: &Provider, found: &mut Vec<Finding>) {
    let (problem, fix) = match (provider.kind, &provider.endpoint) {
        (ProviderKind::Builtin, None) => return,
        (ProviderKind::Builtin, Some(_)) => (
            "has `endpoint` and `nameServers`",
            "move the directory into `nameServers`, and remove `endpoint`",
        ),
        _ => (
            "has `nameServers`, which only providers of type `builtin` can have",
            "remove them, or make it a provider of type `builtin`",
        ),
    };
    let message = format!("`{}` {problem}", provider.name);
    found.push(Finding::error("name-servers-misplaced", list_path, message).fix(fix));
}

/// Resolvers cannot look up a name server's host name in a zone that only this server serves, so the parent zone needs
/// its address (a glue record).
fn check_addresses(
    view: ManifestView<'_>,
    list_path: &Path,
    provider: &Provider,
    found: &mut Vec<Finding>,
) {
    let hosted_records = view.spec.dns.iter().filter(|d| d.provider == provider.name);
    let zones: Vec<&str> = hosted_records.map(|dns| dns.zone.as_str()).collect();
    for (path, server) in with_paths(list_path.clone(), &provider.name_servers) {
        let contains_server = |zone: &&&str| {
            let prefix = server.name.strip_suffix(**zone);
            prefix.is_some_and(|prefix| prefix.is_empty() || prefix.ends_with('.'))
        };
        if let Some(zone) = zones.iter().find(contains_server)
            && server.address.is_none()
        {
            let message = format!(
                "the zone {zone} needs the address of its name server `{}`",
                server.name
            );
            found.push(
                Finding::error("name-server-without-address", &path, message)
                    .why(
                        "its name is in a zone that it serves itself, so resolvers cannot look it \
                         up",
                    )
                    .fix("add the address at which it receives queries: `address: 192.0.2.1`"),
            );
        }
    }
}

#[cfg(test)]
pub(crate) mod tests {
    use crate::rule_cases::{RuleCase, assert_codes, case};
    use serde_json::{Value, json};

    const LIST: &str = "providers/3/nameServers";

    fn one() -> Value {
        json!([{"name": "ns1.example.net", "endpoint": "/etc/quorate/dns"}])
    }

    pub(crate) fn cases() -> Vec<RuleCase> {
        let builtin = |case: RuleCase| case.and_set("providers/3/type", "builtin");
        let twice = json!([{"name": "ns1.example.net", "endpoint": "/a"},
                           {"name": "ns2.example.net", "endpoint": "/a"}]);
        let secret =
            json!([{"name": "ns1.example.net", "endpoint": "ssh://a:b@ns1.example.net/dns"}]);
        let inside = json!([{"name": "ns1.example.com", "endpoint": "/etc/quorate/dns"}]);
        let no_name = json!([{"name": "192.0.2.1:53", "endpoint": "/a"}]);
        vec![
            builtin(case("bad-dns-name", LIST, no_name)),
            builtin(case("duplicate-name", LIST, twice)),
            builtin(case("endpoint-with-secret", LIST, secret)).with_error(),
            case("name-servers-misplaced", LIST, one()).with_error(),
            builtin(case("name-servers-misplaced", LIST, one()))
                .and_set("providers/3/endpoint", "/etc/quorate/dns")
                .with_error(),
            builtin(case("name-server-without-address", LIST, inside)).with_error(),
            builtin(RuleCase::clean(LIST, one())),
        ]
    }

    #[test]
    fn name_server_rules_report_their_codes() {
        assert_codes(cases());
    }
}
