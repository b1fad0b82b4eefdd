//! HAProxy configurations for load balancers. `api_proxy` has the configuration of each node's proxy to the API
//! servers.
//!
//! Renders text from specs. Does not know how HAProxy is installed and started. Needs HAProxy 2.4 or newer (Debian 12,
//! Ubuntu 22.04, RHEL 9).
//!
//! A frontend is named after its backend and its port, because HAProxy 3.3 and newer reject a frontend and a backend
//! with the same name.
//!
//! In a configuration, `whole` means the API servers that are ready, and `ailing` means that only some are ready. These
//! names cannot change, because they are in files on machines.

mod api_proxy;
mod old_cluster;
mod steering;

pub(crate) use api_proxy::{api_proxy, hosts_lines};
pub use steering::WEIGHTS_ADDRESS;

use ipnet::IpNet;
use quorate_manifest::manifest::BackendCheck;
use quorate_manifest::time::Span;
use quorate_model::resource::{ForwardedPort, ProxyBackend};
use serde::{Deserialize, Serialize};
use std::fmt::Write as _;

/// Time between checks while the state of a server may be changing. A short interval helped to reduce the disruption
/// after the loss of a control plane node from 4.7 s to 2.5 s (median, three nodes).
const FAST_INTERVAL: Span = Span::from_ms(200);

/// Time between checks of a server that is down.
const DOWN_INTERVAL: Span = Span::from_secs(1);

/// The readiness endpoint of an API server. The server uses only the etcd member on its own machine: if that member is
/// down, the server accepts connections, but all requests fail.
///
/// Each check costs a TLS handshake and a linearizable read from etcd. So only the API server's own node runs the
/// check, and publishes the result over plain HTTP.
pub const READYZ_PATH: &str = "/readyz";

/// The TCP port in the mesh at which a control plane node publishes the readiness of its API server.
pub const READINESS_PORT: u16 = 7444;

/// The configuration of a load balancer: a frontend and a backend for each forwarded port, and a
/// second backend for API servers (see [`prefer_ready`]).
#[must_use]
pub(crate) fn load_balancer(forwards: &[ForwardedPort]) -> String {
    let mut text = common_config("balancer", 20_000);
    steering::check_agent(&mut text, forwards.iter());
    steering::publish_rank(&mut text, forwards);
    old_cluster::resolvers(&mut text, forwards);
    for forward in forwards.iter().filter(|it| !it.needs_agent()) {
        port_config(&mut text, forward, &ServiceOptions::default());
    }
    text
}

/// Options that a Service can set for its port, but a listener cannot.
#[derive(Debug, Clone, PartialEq, Eq, Default, Serialize, Deserialize)]
pub struct ServiceOptions {
    /// The port at which a node reports whether it has a pod of the Service, if nodes do not forward to each other.
    pub health_port: Option<u16>,
    /// The clients that may connect. `None` allows all clients.
    pub sources: Option<Vec<IpNet>>,
}

/// The configuration for the TCP ports of Services. A separate HAProxy process runs it, so that a new Service does not
/// reload the process in front of the API.
pub(crate) fn services(ports: &[(ForwardedPort, ServiceOptions)]) -> String {
    let mut text = common_config("services", 20_000);
    steering::check_agent(&mut text, ports.iter().map(|it| &it.0));
    for (forward, options) in ports {
        port_config(&mut text, forward, options);
    }
    text
}

/// Appends the frontend and the backends of one forwarded port.
fn port_config(text: &mut String, forward: &ForwardedPort, options: &ServiceOptions) {
    let (name, port) = (backend_name(forward), forward.port);
    // One socket per address family: a dual-stack socket would show IPv4 clients with IPv6 addresses, also in the PROXY
    // protocol. The install script removes the second socket if the machine has no IPv6.
    *text += &format!(
        "\nfrontend {name}:{port}\n    bind 0.0.0.0:{port}\n    bind [::]:{port} v6only\n"
    );
    if let Some(sources) = &options.sources {
        for source in sources {
            *text += &format!("    tcp-request connection accept if {{ src {source} }}\n");
        }
        text.push_str("    tcp-request connection reject\n");
    }
    steering::route(text, forward);
    match &forward.old_cluster {
        Some(old) => old_cluster::route(text, &name, forward, old),
        None => writeln!(text, "    default_backend {name}").expect("text grows"),
    }
    let kinds: &[_] = match (forward.api, options.health_port) {
        (true, _) => &[("", BackendKind::Alive), ("-whole", BackendKind::Ready)],
        (false, Some(port)) => &[("", BackendKind::WithPods(port))],
        (false, None) => &[("", BackendKind::Other)],
    };
    for (suffix, kind) in kinds {
        backend_header(text, &format!("{name}{suffix}"), forward.sticky);
        if let Some(old) = &forward.old_cluster {
            old_cluster::http_check(text, port, old, forward.proxy_protocol);
        }
        backend_checks(text, &forward.check, *kind, forward.proxy_protocol);
        let is_avoided = |it: &ProxyBackend| forward.avoided.contains(&it.address);
        if *kind == BackendKind::Alive {
            let mut preferred = forward.backends.clone();
            preferred.retain(|it| !is_avoided(it));
            let partly_ready = format!("nbsrv({name}-whole) lt {}", preferred.len());
            prefer_ready(text, &name, &partly_ready, &preferred);
        }
        if !forward.avoided.is_empty() {
            text.push_str("    option allbackups\n");
        }
        for backend in &forward.backends {
            let extra_options = if is_avoided(backend) { " backup" } else { "" };
            server_line(text, backend, forward.target_port, extra_options);
        }
    }
    steering::backends(text, forward, kinds[0].1);
}

fn backend_name(forward: &ForwardedPort) -> String {
    forward.listener.replace('/', "-")
}

fn backend_header(text: &mut String, name: &str, sticky: bool) {
    writeln!(text, "\nbackend {name}").expect("text grows");
    // A hash of the client's address instead of a table, so that a client keeps its server
    // after a reload and on every load balancer.
    text.push_str(if sticky {
        "    balance source\n    hash-type consistent\n"
    } else {
        "    balance roundrobin\n"
    });
}

/// While only some API servers are ready, new connections go to the ready ones. If all or none are ready, as during an
/// etcd leader election, connections are distributed normally. So an election breaks no connection, and a server whose
/// etcd member is down gets no new connections.
///
/// A separate backend checks readiness and carries no connections, so that a server that is not ready keeps its
/// connections. The first rules pick a random server; the others apply if that server is not ready.
fn prefer_ready(text: &mut String, name: &str, partly_ready: &str, servers: &[ProxyBackend]) {
    writeln!(text, "    acl ailing {partly_ready}").expect("text grows");
    let rule = |server: &ProxyBackend| {
        let server = server_name(server);
        format!("    use-server {server} if ailing {{ srv_is_up({name}-whole/{server}) }}")
    };
    for (index, server) in servers.iter().enumerate() {
        let remaining = servers.len() - index;
        writeln!(text, "{} {{ rand({remaining}) eq 0 }}", rule(server)).expect("text grows");
    }
    for server in servers {
        writeln!(text, "{}", rule(server)).expect("text grows");
    }
}

/// The kind of servers in a backend, which decides how they are checked.
#[derive(Clone, Copy, PartialEq, Eq)]
enum BackendKind {
    /// API servers that accept connections. Their readiness is not checked here, because a server that is shutting down
    /// still responds to its open requests.
    Alive,
    /// API servers that their own nodes report as ready.
    Ready,
    /// Nodes that report at this port that they have a pod of the Service.
    WithPods(u16),
    Other,
}

/// The `global` and `defaults` sections of every configuration. After a reload the old process lives as long as it has
/// connections, but no longer checks its servers. Keepalives then detect a dead server within 10 s, and after five
/// minutes the remaining connections are closed.
fn common_config(name: &str, max_connections: u32) -> String {
    format!(
        "\
global
    log stdout format raw daemon notice
    maxconn {max_connections}
    no strict-limits
    user haproxy
    group haproxy
    hard-stop-after 5m
    stats socket /run/quorate-{name}.sock mode 600 level admin expose-fd listeners

defaults
    log global
    mode tcp
    option log-health-checks
    option tcpka
    clitcpka-idle 60s
    clitcpka-intvl 10s
    clitcpka-cnt 6
    srvtcpka-idle 5s
    srvtcpka-intvl 2s
    srvtcpka-cnt 3
    option redispatch 1
    retries 3
    timeout client 1h
    timeout server 1h
    timeout client-fin 30s
    timeout server-fin 30s
"
    )
}

/// Appends the health checks of a backend. Workload servers only have to accept connections, because their protocol is
/// not known. A failed check does not close their open connections.
fn backend_checks(
    text: &mut String,
    check: &BackendCheck,
    kind: BackendKind,
    proxy_protocol: bool,
) {
    let ms = |span: Span| format!("{}ms", span.as_ms().max(1));
    let interval = check.interval.0;
    let mut add_line = |line: String| writeln!(text, "    {line}").expect("text grows");
    add_line(format!("timeout connect {}", ms(check.connect_timeout.0)));
    add_line(format!("timeout check {}", ms(check.timeout.0)));
    // A node publishes a readiness change only after two checks with the same result, so one check is enough here.
    let (fall, rise) = match kind {
        BackendKind::Ready => (1, 1),
        BackendKind::Alive | BackendKind::WithPods(_) | BackendKind::Other => {
            (check.fall.max(1), check.rise.max(1))
        }
    };
    let options = match kind {
        BackendKind::Alive => " on-marked-down shutdown-sessions".to_owned(),
        BackendKind::Ready => {
            add_line(format!("option httpchk GET {READYZ_PATH}"));
            add_line("http-check expect status 200".to_owned());
            format!(" port {READINESS_PORT}")
        }
        // A check on a separate port sends no PROXY protocol header.
        BackendKind::WithPods(port) => {
            add_line("option httpchk GET /healthz".to_owned());
            format!(" port {port}")
        }
        BackendKind::Other => String::new(),
    };
    let timing = format!(
        "inter {} fastinter {} downinter {} fall {fall} rise {rise}",
        ms(interval),
        ms(interval.min(FAST_INTERVAL)),
        ms(interval.max(DOWN_INTERVAL)),
    );
    let send_proxy = if proxy_protocol { " send-proxy-v2" } else { "" };
    // `tcp-ut` closes a connection whose data is not acknowledged within 10 s, because the machine is down.
    add_line(format!(
        "default-server check {timing} tcp-ut 10s{options}{send_proxy}"
    ));
}

fn server_name(backend: &ProxyBackend) -> String {
    backend.machine.as_str().replace(['/', '.'], "-")
}

fn server_line(text: &mut String, backend: &ProxyBackend, port: u16, options: &str) {
    let name = server_name(backend);
    let address = backend.address;
    // The consistent hash uses this ID, so it must be the same on every load balancer. It must also be a positive
    // `i32`: dropping the top bit is safe, because all addresses of a mesh are in one half of the address space.
    let id = (address.to_bits() & 0x7fff_ffff).max(1);
    writeln!(text, "    server {name} {address}:{port} id {id}{options}").expect("text grows");
}

#[cfg(test)]
mod tests;
