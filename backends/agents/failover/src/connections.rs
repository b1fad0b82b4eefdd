//! Ends the connections through this machine that lead to a lost machine, because a change of a Service's endpoints
//! affects only new connections.
//!
//! A connection that is still being opened loses its conntrack entry, so that its next SYN reaches another pod. An open
//! connection gets a reset, so that its client reconnects instead of waiting for minutes, and then loses its entry too.
//!
//! Connections to an avoided API server, one on a machine with a degraded network, are ended in the same way.

mod api_servers;
pub(crate) mod tracked;

use crate::system::{ErrorLog, StoredConfig, list, run};
use quorate_failover::Avoidance;
use quorate_model::graph::API_PORT;
use std::collections::BTreeSet;
use std::convert::Infallible;
use std::io;
use std::net::{Ipv4Addr, SocketAddrV4};
use std::time::Duration;
use tokio::sync::watch;
use tracked::{delete_entries, list_tracked, probe, probes_chain};

/// The conntrack states in which the kernel sends a SYN from the same source port to the same, possibly lost, pod:
/// while a connection is being opened, and for ten seconds after a reset that did not come from its client.
const NAT_REUSING_STATES: [&str; 2] = ["SYN_SENT", "CLOSE"];

/// The pause between searches for conntrack entries in these states. A SYN is retransmitted after a second at the
/// earliest. A search reads the kernel's whole table, so the pause doubles after each search that finds nothing.
const SEARCH_INTERVAL: Duration = Duration::from_millis(500);
const SEARCH_INTERVAL_MAX: Duration = Duration::from_secs(8);

/// The addresses in the nftables sets expire after this time unless they are renewed, so the resets stop if the agent
/// hangs.
const RESETS_TTL: Duration = Duration::from_secs(5);
const RENEWAL_INTERVAL: Duration = Duration::from_secs(2);

/// How many times after a loss idle clients get a probe: a packet that makes them send one, which can then be reset.
const PROBE_ROUNDS: u32 = 3;

/// Deletes the nftables table. It is declared first, so that the deletion succeeds even if the table does not exist.
const DELETE_RULES: &str = "table ip quorate-failover\ndelete table ip quorate-failover\n";

/// The addresses at which connections no longer reach a server.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub(crate) struct DeadEnds {
    /// Lost machines, and their pods that were removed from the endpoints.
    pub(crate) lost: BTreeSet<Ipv4Addr>,
    /// The pods that were removed from the endpoints and whose machines are gone (lost for a long time). Their open
    /// connections are reset.
    pub(crate) gone_pods: BTreeSet<Ipv4Addr>,
    /// The machines to which connections are reset if they come from HAProxy or through the `kubernetes` Service.
    pub(crate) gone_machines: BTreeSet<Ipv4Addr>,
    /// Whether probes need a packet mark to pass the NetworkPolicies that kube-router enforces.
    pub(crate) marks_probes: bool,
}

pub(crate) async fn run_loop(
    desired: watch::Receiver<DeadEnds>,
    config: watch::Receiver<StoredConfig>,
    avoidance: watch::Receiver<Avoidance>,
) -> Infallible {
    let blocked_api_servers = watch::Sender::default();
    tokio::select! {
        never = api_servers::run_loop(config, avoidance, &blocked_api_servers) => never,
        never = reset_loop(desired.clone(), blocked_api_servers.subscribe()) => never,
        never = cleanup_loop(desired) => never,
    }
}

pub(crate) async fn undo() -> io::Result<()> {
    run("nft -f -", DELETE_RULES).await.map(drop)
}

async fn reset_loop(
    mut desired: watch::Receiver<DeadEnds>,
    mut blocked_api_servers: watch::Receiver<BTreeSet<Ipv4Addr>>,
) -> Infallible {
    let (mut errors, mut has_rules, mut probes_left) = (ErrorLog::default(), false, PROBE_ROUNDS);
    loop {
        let dead_ends = desired.borrow_and_update().clone();
        let api_servers = blocked_api_servers.borrow_and_update().clone();
        if !dead_ends.gone_machines.is_empty() || !api_servers.is_empty() {
            has_rules = true;
            errors.check(
                "reset connections",
                reset(&dead_ends, &api_servers, probes_left > 0).await,
            );
        } else if has_rules {
            has_rules = errors
                .check("stop resetting connections", undo().await)
                .is_none();
        }
        probes_left = tokio::select! {
            _ = desired.changed() => PROBE_ROUNDS,
            _ = blocked_api_servers.changed() => PROBE_ROUNDS,
            () = tokio::time::sleep(RENEWAL_INTERVAL) => probes_left.saturating_sub(1),
        };
    }
}

async fn reset(
    dead_ends: &DeadEnds,
    api_servers: &BTreeSet<Ipv4Addr>,
    with_probes: bool,
) -> io::Result<()> {
    run("nft -f -", &rules(dead_ends, api_servers)).await?;
    if !with_probes {
        return Ok(());
    }
    // The rules decide which connections are reset. A probe does not affect the others.
    let is_gone =
        |server| dead_ends.gone_pods.contains(&server) || dead_ends.gone_machines.contains(&server);
    let is_blocked =
        |server: SocketAddrV4| server.port() == API_PORT && api_servers.contains(server.ip());
    probe(
        list_tracked("ESTABLISHED")
            .await?
            .into_iter()
            .filter(|it| is_gone(*it.server.ip()) || is_blocked(it.server)),
    )
}

fn rules(dead_ends: &DeadEnds, api_servers: &BTreeSet<Ipv4Addr>) -> String {
    let ttl = RESETS_TTL.as_secs();
    let probes = probes_chain(dead_ends.marks_probes);
    // A client treats a reset of its SYN as a refusal, and does not retry. So a SYN is reset only if the client
    // connects to the pod directly, as operators and gateways do. A client of a Service must retry, to reach another
    // pod.
    let reset_unless_syn = "tcp flags & syn == 0 goto end";
    // HAProxy tries another server after a refusal. A SYN for the Service is dropped before the kernel has stored its
    // translation, so the next one chooses an endpoint again.
    let to_blocked = format!("ip daddr @api_servers tcp dport {API_PORT}");
    // A reset for a pod on a bridge is sent without translation, so the packet's original destination is restored.
    let mut text = format!(
        "{DELETE_RULES}table ip quorate-failover {{
    set pods {{ type ipv4_addr; timeout {ttl}s; }}
    set machines {{ type ipv4_addr; timeout {ttl}s; }}
    set api_servers {{ type ipv4_addr; timeout {ttl}s; }}
    chain end {{
        ct status dnat meta l4proto tcp ip daddr set ct original ip daddr tcp dport set ct original proto-dst
        meta l4proto tcp reject with tcp reset
    }}
    chain resets {{
        ip daddr @pods {reset_unless_syn}
        ip daddr @pods ct status & dnat == 0 meta l4proto tcp goto end
        ip daddr @machines tcp dport {API_PORT} ct status dnat {reset_unless_syn}
        {to_blocked} ct status dnat {reset_unless_syn}
        {to_blocked} ct status dnat drop
    }}
    {probes}
    chain forwarded {{
        type filter hook forward priority -20;
        jump resets
    }}
    chain own {{
        type filter hook output priority -20;
        jump resets
        ip daddr @machines meta skuid haproxy {reset_unless_syn}
        {to_blocked} meta skuid haproxy goto end
    }}
}}
"
    );
    for (set, addresses) in [
        ("pods", &dead_ends.gone_pods),
        ("machines", &dead_ends.gone_machines),
        ("api_servers", api_servers),
    ] {
        if !addresses.is_empty() {
            text += &format!(
                "add element ip quorate-failover {set} {{ {} }}\n",
                list(addresses)
            );
        }
    }
    text
}

async fn cleanup_loop(mut desired: watch::Receiver<DeadEnds>) -> Infallible {
    let (mut errors, mut pause) = (ErrorLog::default(), SEARCH_INTERVAL);
    loop {
        if tokio::time::timeout(pause, desired.changed()).await.is_ok() {
            pause = SEARCH_INTERVAL;
        }
        let lost = desired.borrow_and_update().lost.clone();
        let has_found = !lost.is_empty()
            && errors.check("delete conntrack entries", delete_dead_entries(&lost).await)
                == Some(true);
        pause = if has_found {
            SEARCH_INTERVAL
        } else {
            SEARCH_INTERVAL_MAX.min(pause * 2)
        };
    }
}

/// Deletes the conntrack entries that would send a new SYN to an address in `lost`. Returns whether there were any.
async fn delete_dead_entries(lost: &BTreeSet<Ipv4Addr>) -> io::Result<bool> {
    let mut has_found = false;
    for state in NAT_REUSING_STATES {
        let translated = list_tracked(state).await?.into_iter();
        let dead = translated
            .filter(|it| it.original_destination != it.server && lost.contains(it.server.ip()));
        let dead: Vec<_> = dead.collect();
        has_found |= !dead.is_empty();
        delete_entries(&dead)?;
    }
    Ok(has_found)
}
