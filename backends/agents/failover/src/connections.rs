//! Connections through this machine that lead to a lost one. New endpoints help only new connections.
//!
//! One that is still being opened is forgotten, so that its next SYN gets another pod. One that is open gets a reset,
//! so that its client connects again and does not wait for minutes. Then it is forgotten, too.
//!
//! Connections to an avoided API server end in the same way.

mod api_servers;
pub(crate) mod tracked;

use crate::system::{ErrorLog, Stored, list, run};
use quorate_failover::Avoidance;
use quorate_model::graph::API_PORT;
use std::collections::BTreeSet;
use std::convert::Infallible;
use std::io;
use std::net::{Ipv4Addr, SocketAddrV4};
use std::time::Duration;
use tokio::sync::watch;
use tracked::{forget, probe, probes_chain, tracked};

/// In these states the kernel keeps the translation for a SYN from the same port: while a connection is being opened,
/// and for ten seconds after a reset that did not come from its client.
const MISLEADING_STATES: [&str; 2] = ["SYN_SENT", "CLOSE"];

/// Between two searches for such connections. A SYN is repeated after a second at the earliest.
/// A search reads the kernel's whole table, so the time doubles after each that finds nothing.
const SEARCH_INTERVAL: Duration = Duration::from_millis(500);
const LAST_SEARCH_INTERVAL: Duration = Duration::from_secs(8);

/// The kernel ends the resets after this time unless they are renewed, so an agent that hangs cuts nobody off.
const RESETS_LIFE: Duration = Duration::from_secs(5);
const RENEWAL: Duration = Duration::from_secs(2);

/// So often clients that only wait are probed after a loss.
const PROBES: u32 = 3;

const NO_RULES: &str = "table ip quorate-failover\ndelete table ip quorate-failover\n";

/// Where connections lead to nothing.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub(crate) struct DeadEnds {
    /// Lost machines, and their withdrawn pods.
    pub(crate) lost: BTreeSet<Ipv4Addr>,
    /// Withdrawn pods whose open connections end.
    pub(crate) gone_pods: BTreeSet<Ipv4Addr>,
    /// Machines to which the connections of HAProxy end, and those through the Service of the API.
    pub(crate) gone_machines: BTreeSet<Ipv4Addr>,
    /// Whether probes have to pass kube-router.
    pub(crate) marks_probes: bool,
}

pub(crate) async fn keep(
    wanted: watch::Receiver<DeadEnds>,
    stored: watch::Receiver<Stored>,
    avoidance: watch::Receiver<Avoidance>,
) -> Infallible {
    let blocked = watch::Sender::default();
    tokio::select! {
        never = api_servers::keep(stored, avoidance, &blocked) => never,
        never = keep_resets(wanted.clone(), blocked.subscribe()) => never,
        never = keep_forgetting(wanted) => never,
    }
}

pub(crate) async fn undo() -> io::Result<()> {
    run("nft -f -", NO_RULES).await.map(drop)
}

async fn keep_resets(
    mut wanted: watch::Receiver<DeadEnds>,
    mut blocked: watch::Receiver<BTreeSet<Ipv4Addr>>,
) -> Infallible {
    let (mut errors, mut has_rules, mut probes) = (ErrorLog::default(), false, PROBES);
    loop {
        let ends = wanted.borrow_and_update().clone();
        let api_servers = blocked.borrow_and_update().clone();
        if !ends.gone_machines.is_empty() || !api_servers.is_empty() {
            has_rules = true;
            errors.check(
                "reset connections",
                reset(&ends, &api_servers, probes > 0).await,
            );
        } else if has_rules {
            has_rules = errors
                .check("stop resetting connections", undo().await)
                .is_none();
        }
        probes = tokio::select! {
            _ = wanted.changed() => PROBES,
            _ = blocked.changed() => PROBES,
            () = tokio::time::sleep(RENEWAL) => probes.saturating_sub(1),
        };
    }
}

async fn reset(
    ends: &DeadEnds,
    api_servers: &BTreeSet<Ipv4Addr>,
    with_probes: bool,
) -> io::Result<()> {
    run("nft -f -", &rules(ends, api_servers)).await?;
    if !with_probes {
        return Ok(());
    }
    // The rules decide which of them end. To the others a probe does no harm.
    let is_gone = |server| ends.gone_pods.contains(&server) || ends.gone_machines.contains(&server);
    let is_blocked =
        |server: SocketAddrV4| server.port() == API_PORT && api_servers.contains(server.ip());
    probe(
        tracked("ESTABLISHED")
            .await?
            .into_iter()
            .filter(|it| is_gone(*it.server.ip()) || is_blocked(it.server)),
    )
}

fn rules(ends: &DeadEnds, api_servers: &BTreeSet<Ipv4Addr>) -> String {
    let life = RESETS_LIFE.as_secs();
    let probes = probes_chain(ends.marks_probes);
    // A client would take a reset for its SYN as a refusal, and not try again. That is right only if it has dialled the
    // pod itself, as operators and gateways do, and no Service.
    let reset = "tcp flags & syn == 0 goto end";
    // HAProxy tries another server after a refusal. A SYN for the Service is dropped before the kernel has stored its
    // translation, so the next one chooses an endpoint again.
    let to_blocked = format!("ip daddr @api_servers tcp dport {API_PORT}");
    // A reset for a pod on a bridge is sent without translation, so the packet gets its first destination back.
    let mut text = format!(
        "{NO_RULES}table ip quorate-failover {{
    set pods {{ type ipv4_addr; timeout {life}s; }}
    set machines {{ type ipv4_addr; timeout {life}s; }}
    set api_servers {{ type ipv4_addr; timeout {life}s; }}
    chain end {{
        ct status dnat meta l4proto tcp ip daddr set ct original ip daddr tcp dport set ct original proto-dst
        meta l4proto tcp reject with tcp reset
    }}
    chain resets {{
        ip daddr @pods {reset}
        ip daddr @pods ct status & dnat == 0 meta l4proto tcp goto end
        ip daddr @machines tcp dport {API_PORT} ct status dnat {reset}
        {to_blocked} ct status dnat {reset}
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
        ip daddr @machines meta skuid haproxy {reset}
        {to_blocked} meta skuid haproxy goto end
    }}
}}
"
    );
    for (set, addresses) in [
        ("pods", &ends.gone_pods),
        ("machines", &ends.gone_machines),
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

async fn keep_forgetting(mut wanted: watch::Receiver<DeadEnds>) -> Infallible {
    let (mut errors, mut pause) = (ErrorLog::default(), SEARCH_INTERVAL);
    loop {
        if tokio::time::timeout(pause, wanted.changed()).await.is_ok() {
            pause = SEARCH_INTERVAL;
        }
        let lost = wanted.borrow_and_update().lost.clone();
        let has_found = !lost.is_empty()
            && errors.check("delete conntrack entries", forget_dead_ends(&lost).await)
                == Some(true);
        pause = if has_found {
            SEARCH_INTERVAL
        } else {
            LAST_SEARCH_INTERVAL.min(pause * 2)
        };
    }
}

/// Returns whether there were any.
async fn forget_dead_ends(lost: &BTreeSet<Ipv4Addr>) -> io::Result<bool> {
    let mut has_found = false;
    for state in MISLEADING_STATES {
        let translated = tracked(state).await?.into_iter();
        let dead = translated.filter(|it| it.dialled != it.server && lost.contains(it.server.ip()));
        let dead: Vec<_> = dead.collect();
        has_found |= !dead.is_empty();
        forget(&dead)?;
    }
    Ok(has_found)
}
