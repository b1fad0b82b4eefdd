//! UDP ports of a load balancer. HAProxy has none, so the kernel translates addresses, and the agent checks backends.
//!
//! The rules stay when the agent ends.

use super::forwarder::OpenPorts;
use crate::system::{ErrorLog, INTERFACE, list, run};
use ipnet::IpNet;
use quorate_hosts::ServiceOptions;
use quorate_manifest::manifest::BackendCheck;
use quorate_model::resource::ForwardedPort;
use std::collections::{BTreeMap, BTreeSet};
use std::convert::Infallible;
use std::io;
use std::net::{Ipv4Addr, SocketAddrV4};
use std::time::Duration;
use tokio::io::{AsyncReadExt as _, AsyncWriteExt as _};
use tokio::net::TcpStream;
use tokio::sync::watch;
use tokio::task::JoinSet;
use tokio::time::{sleep, timeout};

/// Where kube-proxy says whether it works.
const KUBE_PROXY_PORT: u16 = 10_256;

const NO_RULES: &str = "table ip quorate-udp\ndelete table ip quorate-udp\n";

/// The best ones get the traffic.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum Health {
    Serves,
    /// So do all nodes of a cluster without kube-proxy.
    Refuses,
    Silent,
}

/// The health at each checked address, and how many checks in a row have differed from it.
type Checks = BTreeMap<SocketAddrV4, (Health, u8)>;

/// What the kernel does at one port.
#[derive(Debug, Clone, PartialEq, Eq)]
struct Translation {
    port: u16,
    target_port: u16,
    backends: BTreeSet<Ipv4Addr>,
    sticky: bool,
    sources: Option<Vec<IpNet>>,
}

pub(super) async fn keep(wanted: watch::Receiver<Option<OpenPorts>>) -> Infallible {
    let (mut checks, mut errors) = (Checks::new(), ErrorLog::default());
    let mut applied: Option<Vec<Translation>> = None;
    loop {
        let ports = wanted.borrow().clone();
        let timings = ports.iter().flatten().map(|it| it.0.check);
        let timing = timings.min_by_key(|it| it.interval.0).unwrap_or_default();
        if let Some(ports) = ports {
            checks = checked(&checks, &ports, timing).await;
            let next: Vec<_> = ports.iter().map(|it| translation(it, &checks)).collect();
            if applied.as_ref() != Some(&next)
                && errors
                    .check("forward UDP", run("nft -f -", &rules(&next)).await)
                    .is_some()
            {
                forget_flows(applied.as_deref().unwrap_or_default(), &next).await;
                applied = Some(next);
            }
        }
        sleep(Duration::from_nanos(timing.interval.0.0)).await;
    }
}

fn check_address(node: Ipv4Addr, options: &ServiceOptions) -> SocketAddrV4 {
    SocketAddrV4::new(node, options.health_port.unwrap_or(KUBE_PROXY_PORT))
}

async fn checked(before: &Checks, ports: &OpenPorts, timing: BackendCheck) -> Checks {
    let mut addresses = BTreeSet::new();
    for (port, options) in ports {
        addresses.extend(
            port.backends
                .iter()
                .map(|it| check_address(it.address, options)),
        );
    }
    let limit = Duration::from_nanos((timing.connect_timeout.0 + timing.timeout.0).0);
    let asked = addresses
        .into_iter()
        .map(|at| async move { (at, health(at, limit).await) });
    let responses = asked.collect::<JoinSet<_>>().join_all().await.into_iter();
    responses
        .map(|(at, now)| (at, counted(before.get(&at).copied(), now, timing)))
        .collect()
}

fn counted(before: Option<(Health, u8)>, now: Health, timing: BackendCheck) -> (Health, u8) {
    let (was, count) = before.unwrap_or((now, 0));
    let needed = if now < was { timing.rise } else { timing.fall };
    if now != was && count + 1 < needed {
        (was, count + 1)
    } else {
        (now, 0)
    }
}

async fn health(at: SocketAddrV4, limit: Duration) -> Health {
    let ask = async {
        let (mut stream, mut head) = (TcpStream::connect(at).await?, [0; 12]);
        stream.write_all(b"GET /healthz HTTP/1.0\r\n\r\n").await?;
        stream.read_exact(&mut head).await.map(|_| head)
    };
    match timeout(limit, ask).await {
        Ok(Ok(head)) if head.ends_with(b" 200") => Health::Serves,
        Ok(Ok(_)) => Health::Refuses,
        Ok(Err(error)) if error.kind() == io::ErrorKind::ConnectionRefused => Health::Refuses,
        Ok(Err(_)) | Err(_) => Health::Silent,
    }
}

fn translation((port, options): &(ForwardedPort, ServiceOptions), checks: &Checks) -> Translation {
    let rank = |node: Ipv4Addr| {
        (
            checks[&check_address(node, options)].0,
            port.avoided.contains(&node),
        )
    };
    let nodes = port.backends.iter().map(|it| it.address);
    let best = nodes.clone().map(rank).min();
    Translation {
        port: port.port,
        target_port: port.target_port,
        backends: nodes.filter(|it| Some(rank(*it)) == best).collect(),
        sticky: port.sticky,
        sources: options.sources.clone(),
    }
}

fn rules(ports: &[Translation]) -> String {
    let (mut to_backends, mut from_here) = (String::new(), String::new());
    for it in ports.iter().filter(|it| !it.backends.is_empty()) {
        let (port, target, count) = (it.port, it.target_port, it.backends.len());
        let sources = it
            .sources
            .as_ref()
            .map(|all| list(all.iter().filter(|it| it.addr().is_ipv4())));
        let sources = match sources.as_deref() {
            None => String::new(),
            Some("") => continue,
            Some(some) => format!("ip saddr {{ {some} }} "),
        };
        // With one seed, a client has the same backend at each load balancer.
        let pick = match it.sticky {
            true => format!("jhash ip saddr mod {count} seed 1"),
            false => format!("numgen random mod {count}"),
        };
        let backends = list(
            it.backends
                .iter()
                .enumerate()
                .map(|(at, it)| format!("{at} : {it}")),
        );
        to_backends +=
            &format!("{sources}udp dport {port} dnat to {pick} map {{ {backends} }} : {target}\n");
        from_here += &format!("udp dport {target} ct original proto-dst {port} masquerade\n");
    }
    if to_backends.is_empty() {
        return NO_RULES.to_owned();
    }
    format!(
        "{NO_RULES}table ip quorate-udp {{
    chain clients {{
        type nat hook prerouting priority -110;
        iifname \"{INTERFACE}\" return
        fib daddr type != local return
        {to_backends}
    }}
    chain backends {{
        type nat hook postrouting priority 90;
        oifname != \"{INTERFACE}\" return
        ct status & dnat == 0 return
        {from_here}
    }}
}}
"
    )
}

/// Rules decide only about the first packet of a client.
async fn forget_flows(before: &[Translation], now: &[Translation]) {
    // Clients that have begun while the port was closed for them.
    let is_known = |new: &Translation| {
        before
            .iter()
            .any(|it| (it.port, &it.sources) == (new.port, &new.sources))
    };
    for port in now.iter().filter(|it| !is_known(it)).map(|it| it.port) {
        let _ = run(
            &format!("conntrack --delete --proto udp --dport {port} --reply-port-src {port}"),
            "",
        )
        .await;
    }
    for (port, backend) in outdated_flows(before, now) {
        // It fails if there is none.
        let _ = run(
            &format!("conntrack --delete --proto udp --dport {port} --reply-src {backend}"),
            "",
        )
        .await;
    }
}

fn outdated_flows(before: &[Translation], now: &[Translation]) -> Vec<(u16, Ipv4Addr)> {
    let mut flows = Vec::new();
    for old in before {
        let key = |it: &Translation| (it.port, it.target_port, it.sources.clone());
        let same = now.iter().find(|it| key(it) == key(old));
        let gone = old
            .backends
            .iter()
            .filter(|it| same.is_none_or(|new| !new.backends.contains(it)));
        flows.extend(gone.map(|backend| (old.port, *backend)));
    }
    flows
}

#[cfg(test)]
mod tests {
    use super::*;
    use Health::{Refuses, Serves, Silent};
    use serde_json::json;

    fn node(number: u8) -> Ipv4Addr {
        Ipv4Addr::new(10, 88, 0, number)
    }

    /// The third of them is avoided.
    fn with_nodes(health: [Health; 3]) -> Translation {
        let backends = [1, 2, 3].map(|it| json!({"machine": "shop/w/1", "address": node(it)}));
        let role = json!({"role": "a/b", "api": false, "port": 53, "target_port": 30_053, "check": {},
                          "backends": backends, "avoided": [node(3)]});
        let port = (
            serde_json::from_value(role).unwrap(),
            ServiceOptions::default(),
        );
        let checks = (1..)
            .zip(health)
            .map(|(at, it)| (check_address(node(at), &port.1), (it, 0)));
        translation(&port, &checks.collect())
    }

    #[test]
    fn the_healthiest_backends_get_the_packets() {
        for (health, expected) in [
            ([Serves, Serves, Serves], &[1, 2][..]),
            ([Silent, Refuses, Serves], &[3]),
            ([Silent, Refuses, Refuses], &[2]),
            ([Silent, Silent, Silent], &[1, 2]),
        ] {
            assert_eq!(
                with_nodes(health).backends,
                expected.iter().copied().map(node).collect()
            );
        }
        let once = counted(Some((Serves, 0)), Silent, BackendCheck::default());
        assert_eq!(
            (
                once.0,
                counted(Some(once), Silent, BackendCheck::default()).0
            ),
            (Serves, Silent)
        );
    }

    #[test]
    fn clients_leave_a_dead_backend_and_lose_a_closed_port() {
        let before = [with_nodes([Serves; 3])];
        assert_eq!(
            outdated_flows(&before, &[with_nodes([Serves, Silent, Serves])]),
            [(53, node(2))]
        );
        let mut closed = before.clone();
        closed[0].sources = Some(vec!["2001:db8::/32".parse().unwrap()]);
        assert_eq!(
            (outdated_flows(&before, &closed).len(), &*rules(&closed)),
            (2, NO_RULES)
        );
    }
}
