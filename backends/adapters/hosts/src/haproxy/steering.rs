//! The parts of a load balancer's configuration that prefer servers at its own provider and bypass avoided machines.
//!
//! A listener always has a backend with all servers, and can have two more. The failover agent sets the weights in both
//! `NAME_steered` and `NAME_local`; in `NAME_local`, the servers at other providers are backups. HAProxy keeps the last
//! weights when the agent stops, so both backends are used only while the agent responds.

use super::{BackendKind, backend_checks, backend_header, backend_name, server_line, server_name};
use quorate_model::dns_checks::{RANK_HEADER, RANK_IF_AVOIDED, RANK_PER_EMPTY_LISTENER, RANK_PORT};
use quorate_model::graph::FAILOVER_PORT;
use quorate_model::resource::{ForwardedPort, ProxyBackend};
use std::net::{Ipv4Addr, SocketAddrV4};

/// The address at which HAProxy queries the failover agent for weights. HAProxy sends a server's mesh address, or
/// `self` for the load balancer, and gets a line such as `100%`. The agent's webhook has the same port on 127.0.0.1.
pub const WEIGHTS_ADDRESS: SocketAddrV4 =
    SocketAddrV4::new(Ipv4Addr::new(127, 0, 0, 2), FAILOVER_PORT);

/// The HAProxy condition that the failover agent passes its health check.
const AGENT_RESPONDS: &str = "{ nbsrv(agent) gt 0 }";

/// Adds the backend that checks the failover agent, if any port depends on the agent.
pub(super) fn check_agent<'a>(text: &mut String, ports: impl Iterator<Item = &'a ForwardedPort>) {
    let ports = ports.filter(|it| it.steering.follows_agent || it.steering.publishes_rank);
    let Some(servers) = ports.map(|it| it.backends.len()).reduce(|a, b| a + b) else {
        return;
    };
    // Each server is in two backends, so the agent gets at most 400 requests a second.
    let interval = (5 * servers).max(500);
    // The first line continues the section `defaults`.
    *text += &format!(
        r#"    default-server agent-inter {interval}ms

backend agent
    timeout connect 1s
    timeout check 1s
    option tcp-check
    tcp-check send "self\n"
    tcp-check expect string %
    server agent {WEIGHTS_ADDRESS} check inter 500ms fall 2 rise 2
"#
    );
}

/// Adds the frontend at which DNS health checks read the load balancer's rank, a score for which lower is better.
pub(super) fn publish_rank(text: &mut String, ports: &[ForwardedPort]) {
    if !ports.iter().any(|it| it.steering.publishes_rank) {
        return;
    }
    let add = |amount: u8, condition: &str| {
        format!("    http-request set-var(txn.rank) var(txn.rank),add({amount}) if {condition}\n")
    };
    let mut rules = add(
        RANK_IF_AVOIDED,
        &format!("{AGENT_RESPONDS} {{ nbsrv(self) eq 0 }}"),
    );
    for port in ports.iter().filter(|it| it.counts_for_rank()) {
        // A process that is stopping for a reload counts no servers.
        let is_empty = format!("!{{ stopping }} {{ nbsrv({}) eq 0 }}", backend_name(port));
        rules += &add(RANK_PER_EMPTY_LISTENER, &is_empty);
    }
    let agent = agent_check_options("self");
    *text += &format!(
        "
backend self
    timeout connect 1s
    server self {WEIGHTS_ADDRESS}{agent}

frontend rank
    mode http
    maxconn 200
    timeout client 5s
    timeout http-request 5s
    bind 0.0.0.0:{RANK_PORT}
    http-request set-var(txn.rank) int(0)
{rules}    http-request return status 200 content-type text/plain string ok hdr {RANK_HEADER} %[var(txn.rank)]
"
    );
}

/// Adds the rules of a frontend that choose among the backends of its port.
pub(super) fn route(text: &mut String, port: &ForwardedPort) {
    let name = backend_name(port);
    let (usable, condition) = if port.steering.follows_agent {
        (format!("{name}_steered"), format!("if {AGENT_RESPONDS}"))
    } else {
        (name.clone(), "if".to_owned())
    };
    if let Some(local) = port.local_backends() {
        // This is `LocalBackends::reserved_per_mille`. In HAProxy, a division by zero gives the largest integer.
        let (own, all) = (local.balancers, 1_000 * local.all_balancers);
        *text += &format!(
            "    tcp-request session set-var(sess.local) nbsrv({name}_local)
    tcp-request session set-var(sess.remote) nbsrv({usable}),sub(sess.local),mul({own})
    tcp-request session set-var(sess.reserved) var(sess.local),mul({all}),div(sess.remote)
    acl is_reserved rand(1000),sub(sess.reserved) -m int lt 0
    use_backend {name}_local {condition} {{ nbsrv({name}_local) gt 0 }} is_reserved
"
        );
    }
    if port.steering.follows_agent {
        *text += &format!("    use_backend {usable} {condition} {{ nbsrv({usable}) gt 0 }}\n");
    }
}

/// Adds the backends that [`route`] refers to.
pub(super) fn backends(text: &mut String, port: &ForwardedPort, kind: BackendKind) {
    let name = backend_name(port);
    let start_backend = |text: &mut String, suffix: &str| {
        backend_header(text, &format!("{name}_{suffix}"), port.sticky);
        backend_checks(text, &port.check, kind, port.proxy_protocol);
        text.push_str("    option allbackups\n");
    };
    let track_options = |server: &ProxyBackend, is_backup: bool| {
        let backup = if is_backup { " backup" } else { "" };
        format!(" no-check track {name}/{}{backup}", server_name(server))
    };
    let is_last_resort = |server: &ProxyBackend| port.avoided.contains(&server.address);
    if port.steering.follows_agent {
        start_backend(text, "steered");
        for server in &port.backends {
            weighted_server(
                text,
                port,
                server,
                track_options(server, is_last_resort(server)),
            );
        }
    }
    let Some(local) = port.local_backends() else {
        return;
    };
    start_backend(text, "local");
    // A retry reaches a backup only after all local servers are down, so one failed connection marks a server down.
    *text += &format!("    retries {}\n", local.addresses.len() + 3);
    for server in port.backends.iter().filter(|it| !is_last_resort(it)) {
        let options = if local.addresses.contains(&server.address) {
            " observe layer4 error-limit 1 on-error mark-down".to_owned()
        } else {
            track_options(server, true)
        };
        weighted_server(text, port, server, options);
    }
}

/// Appends a server line. If the port follows the failover agent, the agent sets the server's weight.
fn weighted_server(
    text: &mut String,
    port: &ForwardedPort,
    server: &ProxyBackend,
    mut options: String,
) {
    if port.steering.follows_agent {
        // A larger weight can be raised in steps, but it would change the hash of sticky sessions.
        options += if port.sticky { "" } else { " weight 10" };
        options += &agent_check_options(&server.address.to_string());
    }
    server_line(text, server, port.target_port, &options);
}

fn agent_check_options(query: &str) -> String {
    let (address, port) = (WEIGHTS_ADDRESS.ip(), WEIGHTS_ADDRESS.port());
    format!(r#" agent-check agent-addr {address} agent-port {port} agent-send "{query}\n""#)
}

#[cfg(test)]
mod tests;
