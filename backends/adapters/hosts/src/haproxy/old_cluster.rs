//! The configuration of a listener that also forwards to an old cluster, during a migration from that cluster.
//!
//! Each cluster has its own backend, and the frontend chooses between them. The new cluster's share of the traffic is
//! in a map, which HAProxy reads from a file when it starts and which can be changed while it runs.
//! `scripts/old_cluster.sh` relies on the names of the backends and on the `# old-cluster` comment.

use super::{BackendKind, backend_checks, backend_header};
use quorate_manifest::manifest::{BackendCheck, OldCluster};
use quorate_manifest::time::Span;
use quorate_manifest::units::Duration;
use quorate_model::resource::ForwardedPort;
use std::net::{IpAddr, SocketAddr};

const SHARE_MAP: &str = "/etc/quorate/share.map";

/// The maximum number of addresses that are used for one DNS name.
const ADDRESSES_PER_NAME: u8 = 8;

/// The minimum interval and timeouts for the old cluster. It is reached over the internet and may
/// have only one address, so a lost packet must not fail a check.
const MINIMUM_TIMEOUT: Span = Span::from_secs(2);

/// The last known addresses stay in use while DNS fails.
const RESOLVERS: &str = "
resolvers system
    parse-resolv-conf
    accepted_payload_size 4096
    timeout resolve 5s
    hold obsolete 10s
    hold nx 7d
    hold other 7d
    hold refused 7d
    hold timeout 7d
";

/// Adds the `resolvers` section, if an old cluster is addressed by a DNS name.
pub(super) fn resolvers(text: &mut String, forwards: &[ForwardedPort]) {
    let clusters = forwards.iter().filter_map(|it| it.old_cluster.as_ref());
    let mut addresses = clusters.flat_map(|it| &it.addresses);
    if addresses.any(|it| it.parse::<IpAddr>().is_err()) {
        text.push_str(RESOLVERS);
    }
}

/// Ends a frontend with the rules that choose a cluster, and adds the old cluster's backends.
pub(super) fn route(text: &mut String, name: &str, forward: &ForwardedPort, old: &OldCluster) {
    let (listener, port, target) = (&forward.listener, forward.port, forward.target_port);
    let old_port = old.port.unwrap_or(port);
    let bucket = if forward.sticky {
        "src,crc32(1),mod(100)"
    } else {
        "rand(100)"
    };
    // If no server passes the HTTP check, the old cluster may still serve some requests.
    let fallback = old.health_path.as_ref().map_or("old", |_| "old_tcp");
    // A process that is stopping for a reload counts no servers, but still routes the connections it has accepted.
    *text += &format!(
        "    # old-cluster {listener} {name} {port} {target} {old_port}
    tcp-request session set-var(sess.share) str(percent),map_str_int({SHARE_MAP},0)
    acl new_is_up nbsrv({name}) gt 0
    acl in_share {bucket},sub(sess.share) -m int lt 0
    use_backend {name} if !{{ stopping }} new_is_up in_share || {{ stopping }} in_share
    use_backend {name}_old if {{ nbsrv({name}_old) gt 0 }}
    use_backend {name} if new_is_up {{ str(step),map_str_int({SHARE_MAP},0) -m int gt 0 }}
    default_backend {name}_{fallback}
"
    );
    backend_header(text, &format!("{name}_old"), forward.sticky);
    http_check(text, port, old, old.proxy_protocol);
    servers(text, &forward.check, old, old_port);
    if old.health_path.is_some() {
        backend_header(text, &format!("{name}_old_tcp"), forward.sticky);
        servers(text, &forward.check, old, old_port);
    }
}

/// Adds the request for `healthPath` to a backend of the listener at `port`.
pub(super) fn http_check(text: &mut String, port: u16, old: &OldCluster, proxy_protocol: bool) {
    let Some(path) = &old.health_path else {
        return;
    };
    let mut connect = String::from(if proxy_protocol { " send-proxy" } else { "" });
    if old.health_tls.unwrap_or(matches!(port, 443 | 8443)) {
        // The check sends no secret, and clients verify the certificate themselves.
        text.push_str("    default-server verify none\n");
        connect.push_str(" ssl");
        connect.extend(old.health_host.iter().map(|host| format!(" sni {host}")));
    }
    // Some ingress controllers reject HTTP/1.0, and HTTP/1.1 requires a host.
    let host = old.health_host.as_deref().unwrap_or("localhost");
    *text += &format!(
        "    option httpchk
    http-check connect{connect}
    http-check send meth GET uri '{path}' ver HTTP/1.1 hdr Host {host}
"
    );
}

/// Appends the health checks and the servers of one of the old cluster's backends.
fn servers(text: &mut String, check: &BackendCheck, old: &OldCluster, port: u16) {
    let at_least = |time: Duration| Duration(time.0.max(MINIMUM_TIMEOUT));
    let check = BackendCheck {
        interval: at_least(check.interval),
        timeout: at_least(check.timeout),
        connect_timeout: at_least(check.connect_timeout),
        ..*check
    };
    backend_checks(text, &check, BackendKind::Other, old.proxy_protocol);
    for (index, address) in old.addresses.iter().enumerate() {
        *text += &match address.parse::<IpAddr>() {
            Ok(ip) => format!("    server old{index} {}\n", SocketAddr::new(ip, port)),
            // With `libc`, a reloaded process has an address before it accepts connections.
            Err(_) => format!(
                "    server-template old{index}- {ADDRESSES_PER_NAME} ipv4@{}:{port} \
                 resolvers system resolve-prefer ipv4 init-addr libc,none\n",
                address.trim_end_matches('.')
            ),
        };
    }
}

#[cfg(test)]
mod tests;
