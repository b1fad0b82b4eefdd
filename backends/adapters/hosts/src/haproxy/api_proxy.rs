//! The configuration of each node's proxy to the API servers, and their entries in `/etc/hosts`.

use super::{
    BackendKind, READINESS_PORT, READYZ_PATH, backend_checks, common_config, prefer_ready,
    server_line, server_name,
};
use quorate_manifest::manifest::BackendCheck;
use quorate_manifest::time::Span;
use quorate_model::resource::{ProxyBackend, ResourceId};
use std::fmt::Write as _;
use std::net::IpAddr;

/// TCP port of API servers.
const API_PORT: u16 = 6443;

/// Time between a node's liveness checks of the API servers on other machines. It is long because there may be a
/// thousand nodes. A failed connection triggers a check at once.
const REMOTE_INTERVAL: Span = Span::from_secs(5);

/// Time between readiness checks of API servers on other machines. A failed connection does not reveal readiness.
const REMOTE_READY_INTERVAL: Span = Span::from_secs(1);

/// The health endpoint of the local etcd member, which reports whether the member can serve reads. kubeadm's
/// configuration has the same address.
const ETCD_HEALTH: &str = "addr 127.0.0.1 port 2381";

/// Ignores the `NOSPACE` alarm, because with a full database all members can still read and delete.
const ETCD_HEALTH_PATH: &str = "/health?exclude=NOSPACE&serializable=false";

/// The configuration of a node's proxy to the API servers. A server on the node itself is preferred: a kubelet must not
/// be newer than its API server, and during an upgrade only the local server is certain to be new enough. Other nodes
/// pick a random server: each kubelet has one connection, and round robin would send all of them to the first server.
///
/// The proxy listens only on the IPv4 loopback address, because the certificates are valid for that address.
#[must_use]
pub(crate) fn api_proxy(machine: &ResourceId, port: u16, servers: &[ProxyBackend]) -> String {
    let mut text = common_config("api-proxy", 4_000);
    let own = servers.iter().find(|backend| backend.machine == *machine);
    let in_order = own_first(machine, servers);
    let others: Vec<_> = in_order.skip(own.iter().count()).cloned().collect();
    let frontend =
        format!("\nfrontend api:{port}\n    bind 127.0.0.1:{port}\n    default_backend api\n");
    text.push_str(&frontend);

    text.push_str("\nbackend api\n");
    // Without this option only the first backup server would get connections.
    text.push_str(own.map_or("", |_| "    option allbackups\n"));
    text.push_str("    balance random\n");
    let check = BackendCheck::default();
    backend_checks(&mut text, &check, BackendKind::Alive, false);
    let ailing_condition = match own {
        Some(own) => format!("srv_is_up(own/{}),not", server_name(own)),
        None => format!("nbsrv(api-whole) lt {}", servers.len()),
    };
    prefer_ready(&mut text, "api", &ailing_condition, &others);
    if let Some(own) = own {
        server_line(&mut text, own, API_PORT, "");
    }
    let options = format!(
        " inter {}ms observe layer4 error-limit 1 on-error fastinter{}",
        REMOTE_INTERVAL.as_ms(),
        own.map_or("", |_| " backup")
    );
    for backend in &others {
        server_line(&mut text, backend, API_PORT, &options);
    }

    text.push_str("\nbackend api-whole\n");
    backend_checks(&mut text, &check, BackendKind::Ready, false);
    let options = format!(" inter {}ms", REMOTE_READY_INTERVAL.as_ms());
    for backend in &others {
        server_line(&mut text, backend, API_PORT, &options);
    }
    if let Some(own) = own {
        check_own_server(&mut text, own);
        text.push_str(&publish_readiness(own));
    }
    text
}

/// Adds a backend without connections, in which a control plane node checks its etcd member and then its API server.
/// Checking only the API server is not enough: the API server waits 2 s for etcd, and meanwhile responds to other
/// checks with its last result.
///
/// The result only steers new connections, whose clients verify the server themselves, and nothing secret is sent.
/// Verifying the certificate here as well could lock a cluster out:
/// - HAProxy does not start without its `ca-file`. `kubeadm reset` deletes that file before an interrupted join is
///   repeated, and the join needs this proxy.
/// - A running HAProxy keeps the CA that it read at startup. During a CA rotation, servers with new certificates would
///   count as not ready. All clients would be sent to servers with old certificates, which clients that trust only the
///   new CA reject.
fn check_own_server(text: &mut String, own: &ProxyBackend) {
    text.push_str("\nbackend own\n");
    backend_checks(text, &BackendCheck::default(), BackendKind::Other, false);
    text.push_str("    option httpchk\n");
    let api = format!("port {API_PORT} ssl");
    for (endpoint, path) in [(ETCD_HEALTH, ETCD_HEALTH_PATH), (&api, READYZ_PATH)] {
        writeln!(text, "    http-check connect {endpoint}").expect("text grows");
        writeln!(text, "    http-check send meth GET uri {path}").expect("text grows");
        text.push_str("    http-check expect status 200\n");
    }
    server_line(text, own, API_PORT, " verify none");
}

/// Publishes whether this node's API server is ready. `transparent` lets HAProxy bind the mesh
/// address before the mesh is up.
fn publish_readiness(own: &ProxyBackend) -> String {
    let (address, name) = (own.address, server_name(own));
    format!(
        "
frontend whole
    mode http
    timeout http-request 5s
    bind {address}:{READINESS_PORT} transparent
    monitor-uri {READYZ_PATH}
    monitor fail unless {{ srv_is_up(own/{name}) }}
"
    )
}

/// Returns `/etc/hosts` lines that map the API's `name` and the `internal` name to the API servers. kubeadm wrote the
/// internal name into files before the cluster had another name. The node's own server comes first; the order of the
/// others differs from node to node. Empty if `name` is an IP address.
#[must_use]
pub(crate) fn hosts_lines(
    machine: &ResourceId,
    name: &str,
    internal: &str,
    servers: &[ProxyBackend],
) -> String {
    if name.parse::<IpAddr>().is_ok() {
        return String::new();
    }
    let names = if name == internal {
        name.to_owned()
    } else {
        format!("{name} {internal}")
    };
    let lines = own_first(machine, servers).map(|backend| format!("{} {names}", backend.address));
    lines.collect::<Vec<_>>().join("\n")
}

/// Orders the API servers: the machine's own server first, then the others, rotated by a hash of the machine's ID.
fn own_first<'a>(
    machine: &'a ResourceId,
    servers: &'a [ProxyBackend],
) -> impl Iterator<Item = &'a ProxyBackend> {
    let count = servers.len().max(1) as u64;
    let start =
        usize::try_from(machine.stable_hash() % count).expect("less than there are servers");
    let (head, tail) = servers.split_at(start.min(servers.len()));
    let is_own = |backend: &&ProxyBackend| backend.machine == *machine;
    let others = tail.iter().chain(head).filter(move |b| !is_own(b));
    servers.iter().filter(is_own).chain(others)
}
