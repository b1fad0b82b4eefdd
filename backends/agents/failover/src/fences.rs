//! Fences a PostgreSQL primary: disconnects this node's pods from it while the witnesses switch over to a replica.
//!
//! A node confirms a fence only after the fence has stopped a packet, because a network plugin can bypass netfilter.

use crate::connections::tracked::{list_tracked, probe, probes_chain};
use crate::exchange::{self, AgentMessage, Fences};
use crate::system::{ErrorLog, StoredConfig, list, run};
use quorate_failover::Avoidance;
use quorate_model::graph::FAILOVER_PORT;
use std::collections::{BTreeMap, BTreeSet};
use std::convert::Infallible;
use std::io;
use std::net::Ipv4Addr;
use std::time::Duration;
use tokio::sync::watch;
use tokio::task::JoinSet;
use tokio::time::{Instant, sleep};

const POSTGRES_PORT: u16 = 5432;
const TABLE: &str = "ip quorate-fences";
const POLL_INTERVAL: Duration = Duration::from_millis(500);
/// A fence expires after this time unless it is renewed, both in the kernel and when its witness stops responding.
const FENCE_TTL: Duration = Duration::from_secs(15);

/// Queries the fences of another agent. Returns `None` if it does not respond, or is from a release without fences.
pub(crate) async fn query(agent: Ipv4Addr) -> Option<(Ipv4Addr, Fences)> {
    let (_, message) = exchange::query::<AgentMessage>(agent, FAILOVER_PORT).await?;
    Some((agent, message.fences?))
}

pub(crate) async fn run_loop(
    config: watch::Receiver<StoredConfig>,
    avoidance: watch::Receiver<Avoidance>,
    fences: watch::Sender<Fences>,
) -> Infallible {
    let (mut errors, mut installed) = (ErrorLog::default(), BTreeSet::new());
    let mut requested = BTreeMap::new();
    loop {
        sleep(POLL_INTERVAL).await;
        let (own_ip, avoided) = (
            config.borrow().settings.address,
            avoidance.borrow().machines.clone(),
        );
        if installed.is_empty() && (avoided.is_empty() || avoided.contains_key(&own_ip)) {
            continue;
        }
        let mut witnesses = config.borrow().settings.witnesses.clone();
        witnesses.retain(|it| *it != own_ip && !avoided.contains_key(it));
        let responses = JoinSet::from_iter(witnesses.into_iter().map(query))
            .join_all()
            .await;
        for (witness, response) in responses.into_iter().flatten() {
            requested.insert(witness, (Instant::now(), response.desired));
        }
        requested.retain(|_, (at, _)| at.elapsed() < FENCE_TTL);
        let mut desired = fences.borrow().desired.clone();
        desired.extend(requested.values().flat_map(|it| &it.1));
        let marks_probes = config.borrow().duties.marks_probes;
        let result = enforce(&mut installed, desired, marks_probes).await;
        let effective = errors.check("fence a database primary", result);
        fences.send_modify(|it| {
            it.confirmed.extend(effective.into_iter().flatten());
            it.confirmed.retain(|it| installed.contains(it));
        });
    }
}

pub(crate) async fn undo() -> io::Result<()> {
    run("nft -f -", &delete_rules()).await.map(drop)
}

/// Installs or renews the desired fences, and returns those that have stopped a packet. After an error, no fence counts
/// as installed.
async fn enforce(
    installed: &mut BTreeSet<Ipv4Addr>,
    desired: BTreeSet<Ipv4Addr>,
    marks_probes: bool,
) -> io::Result<Vec<Ipv4Addr>> {
    let (previous, mut counters) = (std::mem::take(installed), String::new());
    if !previous.is_empty() {
        counters = run(&format!("nft list chain {TABLE} fenced"), "").await?;
    }
    if desired == previous {
        if !desired.is_empty() {
            run("nft -f -", &renewal_rules(&desired)).await?;
        }
    } else if desired.is_empty() {
        undo().await?;
    } else {
        eprintln!("fenced database primaries: [{}]", list(&desired));
        run("nft -f -", &rules(&desired, marks_probes)).await?;
        // Probe the open connections, so that they are reset: a replica that waits in a handshake sends nothing, and
        // would never connect to the new primary.
        let open = list_tracked("ESTABLISHED").await?.into_iter();
        probe(open.filter(|it| desired.contains(it.server.ip())))?;
    }
    *installed = desired;
    Ok(counters.lines().filter_map(parse_effective_fence).collect())
}

fn parse_effective_fence(rule: &str) -> Option<Ipv4Addr> {
    let (address, packets) = rule
        .trim()
        .strip_prefix("ip daddr ")?
        .split_once(" counter packets ")?;
    address.parse().ok().filter(|_| !packets.starts_with('0'))
}

fn delete_rules() -> String {
    format!("table {TABLE}\ndelete table {TABLE}\n")
}

fn renewal_rules(primaries: &BTreeSet<Ipv4Addr>) -> String {
    let primaries = list(primaries);
    format!("flush set {TABLE} primaries\nadd element {TABLE} primaries {{ {primaries} }}\n")
}

/// Returns the nftables rules of the fences. TCP resets pass a fence, so that a primary that shuts down does not wait
/// for its replicas. The hook precedes the hook of `connections`, which would hide the packets for a lost node from the
/// counters.
fn rules(primaries: &BTreeSet<Ipv4Addr>, marks_probes: bool) -> String {
    let (no_rules, renewal, ttl) = (
        delete_rules(),
        renewal_rules(primaries),
        FENCE_TTL.as_secs(),
    );
    let probes = probes_chain(marks_probes);
    let counters = primaries.iter().map(|it| format!("ip daddr {it} counter"));
    let counters = Vec::from_iter(counters).join("\n");
    format!(
        "{no_rules}table {TABLE} {{
    set primaries {{ type ipv4_addr; timeout {ttl}s; }}
    chain fenced {{
        {counters}
        ct status dnat meta l4proto tcp ip daddr set ct original ip daddr tcp dport set ct original proto-dst
        meta l4proto tcp reject with tcp reset
    }}
    {probes}
    chain forwarded {{
        type filter hook forward priority -21;
        ip daddr @primaries tcp dport {POSTGRES_PORT} tcp flags & rst == 0 goto fenced
    }}
}}
{renewal}"
    )
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_fence_is_effective_once_it_has_stopped_a_packet() {
        let rule = |packets| format!("\t\tip daddr 10.244.0.9 counter packets {packets} bytes 0");
        assert_eq!(parse_effective_fence(&rule(0)), None);
        assert_eq!(
            parse_effective_fence(&rule(10)),
            Some(Ipv4Addr::new(10, 244, 0, 9))
        );
    }
}
