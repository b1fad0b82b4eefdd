//! The health checks of host names: requests that succeed only if a backend behind the load balancer responds.

use quorate_manifest::manifest::{LbKind, LbRole, Manifest};
use quorate_model::dns_checks::{RANK_PORT, checked_listener, reads_rank};
use quorate_name_server::check::{CheckProtocol, HealthCheck};
use std::collections::BTreeMap;

/// The status codes of a working web server: any response except the 503 with which the load balancer reports that it
/// has no backend.
const WEB_SERVER_STATUS: [u16; 13] = [
    200, 204, 301, 302, 303, 307, 308, 400, 401, 403, 404, 405, 426,
];

/// The status codes of an API server that is ready, or that refuses anonymous requests.
const API_SERVER_STATUS: [u16; 3] = [200, 401, 403];

/// Returns the health check of each host name in a manifest: readiness for API servers, any response for web servers,
/// and a TCP connection for other ports.
#[must_use]
pub fn health_checks(manifest: &Manifest) -> BTreeMap<String, HealthCheck> {
    let spec = &manifest.spec;
    let mut checks = BTreeMap::new();
    for dns in &spec.dns {
        let Some((_, listener)) = checked_listener(spec, dns) else {
            continue;
        };
        for name in dns.full_names() {
            let name = name.to_ascii_lowercase();
            let check = HealthCheck {
                rank_port: reads_rank(spec, dns).then_some(RANK_PORT),
                ..health_check(listener, &name)
            };
            checks.insert(name, check);
        }
    }
    checks
}

/// Returns the health checks of the host names at a provider that does not run checks itself. Each check has the timing
/// that the manifest specifies.
#[must_use]
pub fn checks_at(manifest: &Manifest, provider: &str) -> BTreeMap<String, HealthCheck> {
    let templates = health_checks(manifest);
    let mut checks = BTreeMap::new();
    let spec = &manifest.spec;
    for dns in spec.dns.iter().filter(|dns| dns.provider == provider) {
        let Some(timing) = dns.health_check else {
            continue;
        };
        for name in dns.full_names() {
            let name = name.to_ascii_lowercase();
            if let Some(template) = templates.get(&name) {
                let check = HealthCheck {
                    interval: timing.interval,
                    timeout: timing.timeout,
                    threshold: timing.threshold,
                    // A wildcard matches any name, so check an arbitrary host name.
                    host: template.host.as_ref().map(|host| host.replace('*', "any")),
                    ..template.clone()
                };
                checks.insert(name, check);
            }
        }
    }
    checks
}

fn health_check(listener: &LbRole, name: &str) -> HealthCheck {
    let http_check = |protocol, path: &str, status: &[u16]| HealthCheck {
        path: Some(path.to_owned()),
        host: Some(name.to_owned()),
        status: status.to_vec(),
        ..HealthCheck::new(protocol, listener.port)
    };
    match (listener.kind, listener.port) {
        (LbKind::Api, _) => http_check(CheckProtocol::Https, "/readyz", &API_SERVER_STATUS),
        (LbKind::Ingress, 80 | 8080) => http_check(CheckProtocol::Http, "/", &WEB_SERVER_STATUS),
        (LbKind::Ingress, 443 | 8443) => http_check(CheckProtocol::Https, "/", &WEB_SERVER_STATUS),
        (LbKind::Ingress, port) => HealthCheck::new(CheckProtocol::Tcp, port),
    }
}
