//! A load balancer's UDP ports. HAProxy cannot forward UDP, so the kernel does NAT and the agent checks the backends.
//!
//! The rules stay in place when the agent exits.

use super::forwarder::OpenPorts;
use super::weights::Weights;
use crate::http_health::{Health, check_health};
use crate::system::{ErrorLog, INTERFACE, list, run};
use ipnet::IpNet;
use quorate_hosts::ServiceOptions;
use quorate_manifest::manifest::BackendCheck;
use quorate_model::resource::ForwardedPort;
use std::collections::{BTreeMap, BTreeSet};
use std::convert::Infallible;
use std::net::{Ipv4Addr, SocketAddrV4};
use std::time::Duration;
use tokio::sync::watch;
use tokio::task::JoinSet;
use tokio::time::sleep;

/// kube-proxy's health port. In a cluster without kube-proxy, all nodes refuse the connection.
const KUBE_PROXY_PORT: u16 = 10_256;

const DELETE_RULES: &str = "table ip quorate-udp\ndelete table ip quorate-udp\n";

/// The health at each checked address, and how many checks in a row have differed from it.
type Checks = BTreeMap<SocketAddrV4, (Health, u8)>;

/// The address translation of one port.
#[derive(Debug, Clone, PartialEq, Eq)]
struct Translation {
    port: u16,
    target_port: u16,
    backends: BTreeSet<Ipv4Addr>,
    /// The backends at the load balancer's own provider.
    local: BTreeSet<Ipv4Addr>,
    /// How many of 1,000 new flows are reserved for the `local` backends.
    local_per_mille: usize,
    sticky: bool,
    sources: Option<Vec<IpNet>>,
}

pub(super) async fn run_loop(
    desired: watch::Receiver<Option<OpenPorts>>,
    weights: watch::Receiver<Weights>,
) -> Infallible {
    let (mut checks, mut errors) = (Checks::new(), ErrorLog::default());
    let mut applied: Option<Vec<Translation>> = None;
    loop {
        let ports = desired.borrow().clone();
        let timings = ports.iter().flatten().map(|it| it.0.check);
        let timing = timings.min_by_key(|it| it.interval.0).unwrap_or_default();
        if let Some(ports) = ports {
            checks = run_checks(&checks, &ports, timing).await;
            let next: Vec<_> = ports
                .iter()
                .map(|it| translation(it, &checks, &weights.borrow()))
                .collect();
            if applied.as_ref() != Some(&next)
                && errors
                    .check("forward UDP", run("nft -f -", &rules(&next)).await)
                    .is_some()
            {
                delete_flows(applied.as_deref().unwrap_or_default(), &next).await;
                applied = Some(next);
            }
        }
        sleep(Duration::from_nanos(timing.interval.0.0)).await;
    }
}

fn check_address(node: Ipv4Addr, options: &ServiceOptions) -> SocketAddrV4 {
    SocketAddrV4::new(node, options.health_port.unwrap_or(KUBE_PROXY_PORT))
}

async fn run_checks(previous: &Checks, ports: &OpenPorts, timing: BackendCheck) -> Checks {
    let mut addresses = BTreeSet::new();
    for (port, options) in ports {
        addresses.extend(
            port.backends
                .iter()
                .map(|it| check_address(it.address, options)),
        );
    }
    let limit = Duration::from_nanos((timing.connect_timeout.0 + timing.timeout.0).0);
    let requests = addresses
        .into_iter()
        .map(|at| async move { (at, check_health(at, "/healthz", limit).await) });
    let responses = requests
        .collect::<JoinSet<_>>()
        .join_all()
        .await
        .into_iter();
    responses
        .map(|(at, current)| (at, debounce(previous.get(&at).copied(), current, timing)))
        .collect()
}

/// Changes the health only after `rise` or `fall` consecutive checks have differed from it, as HAProxy does.
fn debounce(previous: Option<(Health, u8)>, current: Health, timing: BackendCheck) -> (Health, u8) {
    let (settled, count) = previous.unwrap_or((current, 0));
    let threshold = if current < settled {
        timing.rise
    } else {
        timing.fall
    };
    if current != settled && count + 1 < threshold {
        (settled, count + 1)
    } else {
        (current, 0)
    }
}

fn translation(
    (port, options): &(ForwardedPort, ServiceOptions),
    checks: &Checks,
    weights: &Weights,
) -> Translation {
    let rank = |node: Ipv4Addr| {
        (
            checks[&check_address(node, options)].0,
            port.steering.follows_agent && weights.percent_of(node) < 100,
            port.avoided.contains(&node),
        )
    };
    let nodes = port.backends.iter().map(|it| it.address);
    let best = nodes.clone().map(rank).min();
    let backends: BTreeSet<_> = nodes.filter(|it| Some(rank(*it)) == best).collect();
    let preferred = port.local_backends();
    let local = preferred.iter().flat_map(|it| &it.addresses).copied();
    let local: BTreeSet<_> = local.filter(|it| backends.contains(it)).collect();
    let remote = backends.len() - local.len();
    Translation {
        port: port.port,
        target_port: port.target_port,
        local_per_mille: preferred.map_or(0, |it| it.reserved_per_mille(local.len(), remote)),
        backends,
        local,
        sticky: port.sticky,
        sources: options.sources.clone(),
    }
}

/// Returns the expression that chooses one of these backends.
fn pick(backends: &BTreeSet<Ipv4Addr>, sticky: bool) -> String {
    let (count, numbered) = (backends.len(), backends.iter().enumerate());
    let map = list(numbered.map(|(at, it)| format!("{at} : {it}")));
    // With a fixed seed, a client gets the same backend at each load balancer.
    if sticky {
        format!("jhash ip saddr mod {count} seed 1 map {{ {map} }}")
    } else {
        format!("numgen random mod {count} map {{ {map} }}")
    }
}

fn rules(ports: &[Translation]) -> String {
    let (mut dnat, mut snat) = (String::new(), String::new());
    for it in ports.iter().filter(|it| !it.backends.is_empty()) {
        let (port, target) = (it.port, it.target_port);
        let sources = it
            .sources
            .as_ref()
            .map(|all| list(all.iter().filter(|it| it.addr().is_ipv4())));
        let sources = match sources.as_deref() {
            None => String::new(),
            Some("") => continue,
            Some(some) => format!("ip saddr {{ {some} }} "),
        };
        if let Some(last) = it.local_per_mille.checked_sub(1) {
            let local = pick(&it.local, it.sticky);
            dnat += &format!(
                "{sources}udp dport {port} numgen random mod 1000 <= {last} dnat to {local} : {target}\n"
            );
        }
        let any = pick(&it.backends, it.sticky);
        dnat += &format!("{sources}udp dport {port} dnat to {any} : {target}\n");
        snat += &format!("udp dport {target} ct original proto-dst {port} masquerade\n");
    }
    if dnat.is_empty() {
        return DELETE_RULES.to_owned();
    }
    format!(
        "{DELETE_RULES}table ip quorate-udp {{
    chain clients {{
        type nat hook prerouting priority -110;
        iifname \"{INTERFACE}\" return
        fib daddr type != local return
        {dnat}
    }}
    chain backends {{
        type nat hook postrouting priority 90;
        oifname != \"{INTERFACE}\" return
        ct status & dnat == 0 return
        {snat}
    }}
}}
"
    )
}

/// Deletes the conntrack entries of outdated flows, because the rules apply only to the first packet of a flow.
async fn delete_flows(previous: &[Translation], current: &[Translation]) {
    // Flows that started while the port was closed to their clients.
    let was_open = |new: &Translation| {
        previous
            .iter()
            .any(|it| (it.port, &it.sources) == (new.port, &new.sources))
    };
    for port in current.iter().filter(|it| !was_open(it)).map(|it| it.port) {
        let _ = run(
            &format!("conntrack --delete --proto udp --dport {port} --reply-port-src {port}"),
            "",
        )
        .await;
    }
    for (port, backend) in outdated_flows(previous, current) {
        // The command fails if there is no such entry.
        let _ = run(
            &format!("conntrack --delete --proto udp --dport {port} --reply-src {backend}"),
            "",
        )
        .await;
    }
}

fn outdated_flows(previous: &[Translation], current: &[Translation]) -> Vec<(u16, Ipv4Addr)> {
    let mut flows = Vec::new();
    for old in previous {
        let key = |it: &Translation| (it.port, it.target_port, it.sources.clone());
        let same = current.iter().find(|it| key(it) == key(old));
        let removed_backends = old
            .backends
            .iter()
            .filter(|it| same.is_none_or(|new| !new.backends.contains(it)));
        flows.extend(removed_backends.map(|backend| (old.port, *backend)));
    }
    flows
}

#[cfg(test)]
mod tests {
    use super::*;
    use Health::{Refuses, Serves, Unreachable};
    use serde_json::json;

    fn node(number: u8) -> Ipv4Addr {
        Ipv4Addr::new(10, 88, 0, number)
    }

    fn with_nodes(health: [Health; 3]) -> Translation {
        with_weights(health, &Weights::default())
    }

    /// The first node is local, and the manifest avoids the third.
    fn with_weights(health: [Health; 3], weights: &Weights) -> Translation {
        let local = json!({"addresses": [node(1)], "balancers": 1, "all_balancers": 3});
        let backends = [1, 2, 3].map(|it| json!({"machine": "shop/w/1", "address": node(it)}));
        let listener = json!({"role": "a/b", "api": false, "port": 53, "target_port": 30_053, "check": {},
                          "backends": backends, "avoided": [node(3)],
                          "steering": {"local": local, "follows_agent": true}});
        let port = (
            serde_json::from_value(listener).unwrap(),
            ServiceOptions::default(),
        );
        let checks = (1..)
            .zip(health)
            .map(|(at, it)| (check_address(node(at), &port.1), (it, 0)));
        translation(&port, &checks.collect(), weights)
    }

    #[test]
    fn a_local_backend_is_preferred_unless_it_fails_or_is_avoided() {
        let local = "<= 999 dnat to numgen random mod 1 map { 0 : 10.88.0.1 } : 30053\n";
        assert!(rules(&[with_nodes([Serves; 3])]).contains(local));
        assert!(!rules(&[with_nodes([Unreachable, Serves, Serves])]).contains("10.88.0.1"));
        let avoidance = quorate_failover::Avoidance {
            machines: [(node(1), quorate_failover::Symptom::Pods)].into(),
            ..Default::default()
        };
        let mut weights = Weights::default();
        weights.tick(
            node(9),
            &[("a".to_owned(), vec![node(1)])].into(),
            &avoidance,
        );
        assert!(!rules(&[with_weights([Serves; 3], &weights)]).contains("10.88.0.1"));
        assert!(
            rules(&[with_weights([Serves, Unreachable, Unreachable], &weights)]).contains(local)
        );
    }

    #[test]
    fn the_healthiest_backends_get_the_packets() {
        for (health, expected) in [
            ([Serves, Serves, Serves], &[1, 2][..]),
            ([Unreachable, Refuses, Serves], &[3]),
            ([Unreachable, Refuses, Refuses], &[2]),
            ([Unreachable, Unreachable, Unreachable], &[1, 2]),
        ] {
            assert_eq!(
                with_nodes(health).backends,
                expected.iter().copied().map(node).collect()
            );
        }
        let once = debounce(Some((Serves, 0)), Unreachable, BackendCheck::default());
        assert_eq!(
            (
                once.0,
                debounce(Some(once), Unreachable, BackendCheck::default()).0
            ),
            (Serves, Unreachable)
        );
    }

    #[test]
    fn clients_leave_a_dead_backend_and_lose_a_closed_port() {
        let previous = [with_nodes([Serves; 3])];
        assert_eq!(
            outdated_flows(&previous, &[with_nodes([Serves, Unreachable, Serves])]),
            [(53, node(2))]
        );
        let mut closed = previous.clone();
        closed[0].sources = Some(vec!["2001:db8::/32".parse().unwrap()]);
        assert_eq!(
            (outdated_flows(&previous, &closed).len(), &*rules(&closed)),
            (2, DELETE_RULES)
        );
    }
}
