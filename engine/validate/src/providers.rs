//! Validates providers: their capabilities, endpoints and credentials.

use super::view::{ManifestView, with_paths};
use quorate_manifest::diagnostic::{Finding, Path};
use quorate_manifest::manifest::{Credentials, NodePool, Provider, ProviderKind, Role};
use quorate_model::catalog;

pub(super) fn validate(view: ManifestView<'_>, found: &mut Vec<Finding>) {
    for (path, provider) in view.providers() {
        check_credentials(&path, provider, found);
        check_endpoint(&path, provider, found);
        let mut pools = view.spec.node_pools.iter();
        let has_pools = pools.any(|pool| pool.provider == provider.name);
        let kind = provider.kind;
        let in_catalog = kind == ProviderKind::Static || !catalog::regions(kind).is_empty();
        if has_pools && kind.has_machines() && !in_catalog {
            let message = format!("Quorate's catalog has no regions for `{}`", provider.name);
            found.push(
                Finding::note("provider-not-in-catalogue", &path, message)
                    .why(format!(
                        "its round-trip time to every other provider is assumed to be {}",
                        catalog::UNKNOWN_LOCATION.rtt
                    ))
                    .fix(
                        "no change is needed; measure the round-trip times before you rely on a \
                         simulation",
                    ),
            );
        }
    }
    for (path, pool) in view.pools() {
        let Some(kind) = view.kind(pool) else {
            continue;
        };
        found.extend(spot_not_offered(&path, pool, kind));
        if !kind.has_machines() {
            let message = format!(
                "`{}` hosts DNS zones only and has no machines",
                pool.provider
            );
            let path = path.field("provider");
            found.push(
                Finding::error("provider-without-machines", &path, message)
                    .fix("choose a provider with machines for this pool"),
            );
        }
    }
    for (path, dns) in view.dns() {
        let kind = view.provider(&dns.provider).map(|p| p.kind);
        if kind.is_some_and(|kind| !kind.has_dns()) {
            let message = format!("`{}` cannot host DNS zones", dns.provider);
            found.push(
                Finding::error("provider-without-dns", &path.field("provider"), message)
                    .fix("choose a provider that hosts zones, or one of type `builtin`"),
            );
        }
    }
}

/// Checks only worker pools: other rules report `spot` on existing hosts, control plane nodes and load balancers.
fn spot_not_offered(path: &Path, pool: &NodePool, kind: ProviderKind) -> Option<Finding> {
    let only_workers = pool.roles.iter().all(|role| *role == Role::Worker);
    let lacks_spot = !kind.has_spot() && kind != ProviderKind::Static;
    (pool.spot && only_workers && lacks_spot).then(|| {
        let message = format!("`{}` offers no spot machines", pool.provider);
        Finding::note("spot-not-offered", &path.field("spot"), message)
            .why("you can simulate this node pool, but `quorate apply` cannot create spot machines")
            .fix("remove `spot`")
    })
}

/// The consequence if a provider has no credentials, or `None` if this kind needs none.
fn missing_credentials_risk(kind: ProviderKind) -> Option<&'static str> {
    use ProviderKind as Kind;
    match kind {
        Kind::Hetzner
        | Kind::Aws
        | Kind::Gcp
        | Kind::Azure
        | Kind::Digitalocean
        | Kind::Openstack
        | Kind::Ovh
        | Kind::Oci
        | Kind::Exoscale
        | Kind::Cloudrift
        | Kind::Verda
        | Kind::Cloudflare => Some(
            "simulations need no credentials; other commands use those of the vendor's own \
             tools, which may belong to another account",
        ),
        Kind::Rfc2136 => {
            Some("without a key, updates are not signed, and most servers refuse them")
        }
        Kind::Libvirt | Kind::Static | Kind::Builtin => None,
    }
}

fn check_credentials(path: &Path, provider: &Provider, found: &mut Vec<Finding>) {
    if let Some(why) = missing_credentials_risk(provider.kind)
        && provider.credentials.is_none()
        && provider.profile.is_none()
    {
        let message = format!("`{}` specifies no credentials", provider.name);
        let finding = match provider.kind {
            // Only a note, because the usual credentials of these vendors are not a single variable that a manifest
            // could name.
            ProviderKind::Aws
            | ProviderKind::Azure
            | ProviderKind::Gcp
            | ProviderKind::Exoscale
            | ProviderKind::Oci
            | ProviderKind::Verda
            | ProviderKind::Cloudrift => Finding::note("credentials-missing", path, message),
            _ => Finding::warning("credentials-missing", path, message),
        };
        found.push(
            finding
                .why(why)
                .fix("add `credentials: { env: NAME }` or `credentials: { file: PATH }`"),
        );
    }
    let malformed = match &provider.credentials {
        Some(Credentials::Env(name)) => name.is_empty() || name.contains(['=', ' ', '$']),
        Some(Credentials::File(file)) => file.is_empty(),
        Some(Credentials::Secret(secret)) => {
            let parts = secret.split_once('/');
            !parts.is_some_and(|(a, b)| !a.is_empty() && !b.is_empty() && !b.contains('/'))
        }
        None => false,
    };
    if malformed {
        let message = "the reference to the credentials is not valid";
        found.push(
            Finding::error("credentials-malformed", &path.field("credentials"), message)
                .why("it must be the name of an environment variable or the path of a file")
                .fix("write for example `credentials: { env: HCLOUD_TOKEN }`"),
        );
    }
}

fn check_endpoint(path: &Path, provider: &Provider, found: &mut Vec<Finding>) {
    if provider.kind == ProviderKind::Rfc2136 && provider.endpoint.is_none() {
        let message = format!(
            "`{}` does not specify which name server accepts updates",
            provider.name
        );
        found.push(
            Finding::error("endpoint-missing", path, message)
                .fix("add its address: `endpoint: ns1.example.com:53`"),
        );
    }
    let servers = with_paths(path.field("nameServers"), &provider.name_servers);
    let servers = servers.map(|(path, server)| (path, Some(&server.endpoint)));
    let endpoints = std::iter::once((path.clone(), provider.endpoint.as_ref())).chain(servers);
    for (path, _) in endpoints.filter(|(_, url)| url.is_some_and(|url| has_secret(url))) {
        let message = format!("the address of `{}` contains a secret", provider.name);
        found.push(
            Finding::error("endpoint-with-secret", &path.field("endpoint"), message)
                .why("the manifest is stored in the state and shown in reports")
                .fix(
                    "remove the secret from the address, and refer to it: `credentials: { env: \
                     NAME }`",
                ),
        );
    }
}

/// Whether a URL has a password before its host (RFC 3986, 3.2.1), or a key among its query parameters.
fn has_secret(endpoint: &str) -> bool {
    let rest = endpoint
        .split_once("://")
        .map_or(endpoint, |(_, rest)| rest);
    let end = rest.find(['/', '?', '#']).unwrap_or(rest.len());
    let userinfo = rest[..end].rsplit_once('@').map(|(userinfo, _)| userinfo);
    let is_secret = |pair: &str| {
        let name = pair.split('=').next().unwrap_or_default().to_lowercase();
        ["token", "password", "secret", "key", "apikey", "api_key"].contains(&name.as_str())
    };
    let query = rest.split_once('?').map_or("", |(_, query)| query);
    let query = query.split('#').next().unwrap_or_default();
    userinfo.is_some_and(|userinfo| userinfo.contains(':')) || query.split('&').any(is_secret)
}

#[cfg(test)]
pub(crate) mod tests {
    use crate::rule_cases::{RuleCase, assert_codes, case, shipped_manifest};
    use serde_json::{Value, json};

    pub(crate) fn cases() -> Vec<RuleCase> {
        let credentials = "providers/0/credentials";
        vec![
            case("provider-without-machines", "nodePools/6/provider", "cf").with("dns-shares-fate"),
            case("provider-without-dns", "dns/0/provider", "rack"),
            case("spot-not-offered", "nodePools/4/spot", true),
            case("credentials-missing", credentials, Value::Null),
            case("credentials-malformed", credentials, json!({"env": "$X"})),
            case("credentials-malformed", credentials, json!({"file": ""})),
            case("credentials-malformed", credentials, json!({"secret": "x"})),
            case("provider-not-in-catalogue", "providers/0/type", "openstack")
                .with("capacity-unknown"),
            case("endpoint-missing", "providers/3/type", "rfc2136").with("dns-check-ignored"),
            case(
                "endpoint-with-secret",
                "providers/0/endpoint",
                "https://shop:hunter2@cloud.example.com/v1",
            )
            .with_error(),
        ]
    }

    #[test]
    fn provider_rules_report_their_codes() {
        assert_codes(cases());
    }

    #[test]
    fn exoscale_limits_disks_and_verda_writes_regions_in_capitals() {
        use super::ProviderKind::{Exoscale, Verda};
        for (kind, region, disks, expected) in [
            (Exoscale, "de-fra-1", 6, "stay within 5"),
            (Exoscale, "de-fra-1", 5, ""),
            (Verda, "fin-01", 6, "write `FIN-01`"),
            (Verda, "FIN-01", 6, ""),
        ] {
            let mut manifest = shipped_manifest("three-clouds.yaml");
            manifest.spec.providers[0].kind = kind;
            let pool = &mut manifest.spec.node_pools[0];
            pool.region = Some(region.to_owned());
            pool.disks =
                serde_json::from_value(vec![json!({"size": "10Gi"}); disks].into()).unwrap();
            let mut found = crate::validate(&manifest);
            found.retain(|it| ["too-large", "region-in-capitals"].contains(&it.code));
            assert_eq!(found.first().map_or("", |it| it.fix.as_str()), expected);
        }
    }

    #[test]
    fn has_secret_accepts_users_ports_and_paths() {
        for secret in [
            "https://shop:hunter2@cloud.example.com/v1",
            "shop:hunter2@ns1.example.com:53",
            "https://a:b@c@cloud.example.com",
            "https://cloud.example.com/v1?region=x&Token=abc",
        ] {
            assert!(super::has_secret(secret), "{secret}");
        }
        for plain in [
            "https://cloud.example.com:8443/v1",
            "qemu+ssh://root@host.example.com/system",
            "qemu+ssh://host.example.com/system?keyfile=/home/me/.ssh/id",
            "ns1.example.com:53",
            "https://cloud.example.com/a:b@c",
            "https://cloud.example.com/#token=x",
        ] {
            assert!(!super::has_secret(plain), "{plain}");
        }
    }
}
