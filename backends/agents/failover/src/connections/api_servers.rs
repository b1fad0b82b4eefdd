//! Decides which API servers this machine stops using, because a watch over a bad link delivers updates late or never.

use crate::http_health::{Health, check_health};
use crate::system::StoredConfig;
use quorate_failover::Avoidance;
use quorate_hosts::{READINESS_PORT, READYZ_PATH};
use std::collections::BTreeSet;
use std::convert::Infallible;
use std::net::{Ipv4Addr, SocketAddrV4};
use std::time::Duration;
use tokio::sync::watch;
use tokio::time::timeout;

const CHECK_INTERVAL: Duration = Duration::from_millis(500);
const CHECK_TIMEOUT: Duration = Duration::from_secs(1);

pub(super) async fn run_loop(
    config: watch::Receiver<StoredConfig>,
    mut avoidance: watch::Receiver<Avoidance>,
    blocked: &watch::Sender<BTreeSet<Ipv4Addr>>,
) -> Infallible {
    let is_ready = |server| async move {
        let address = SocketAddrV4::new(server, READINESS_PORT);
        check_health(address, READYZ_PATH, CHECK_TIMEOUT).await == Health::Serves
    };
    let own_ip = config.borrow().settings.address;
    loop {
        let servers = config.borrow().settings.witnesses.clone();
        let avoided = avoidance
            .borrow_and_update()
            .machines
            .keys()
            .copied()
            .collect();
        let servers_to_block = to_block(own_ip, &servers, &avoided, is_ready).await;
        blocked.send_if_modified(|it| std::mem::replace(it, servers_to_block) != *it);
        drop(timeout(CHECK_INTERVAL, avoidance.changed()).await);
    }
}

/// Returns the API servers on avoided (degraded) machines, provided that an API server on another remote machine is
/// ready. The local API server does not count, because an upgrade takes it out of the API proxy. An avoided machine
/// itself blocks nothing, because its other links are no better.
async fn to_block<F: Future<Output = bool>>(
    own_ip: Ipv4Addr,
    servers: &[Ipv4Addr],
    avoided: &BTreeSet<Ipv4Addr>,
    is_ready: impl Fn(Ipv4Addr) -> F,
) -> BTreeSet<Ipv4Addr> {
    let (blocked, others): (BTreeSet<Ipv4Addr>, _) =
        servers.iter().partition(|it| avoided.contains(*it));
    if !blocked.is_empty() && !avoided.contains(&own_ip) {
        for server in others {
            if server != own_ip && is_ready(server).await {
                return blocked;
            }
        }
    }
    BTreeSet::new()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test]
    async fn an_avoided_api_server_is_blocked_only_while_another_one_is_ready() {
        let machine = |number| Ipv4Addr::new(10, 88, 0, number);
        let (servers, avoided) = ([1, 2, 3].map(machine), [1, 4].map(machine).into());
        for (own_ip, ready, expected) in [(5, 3, Some(1)), (5, 1, None), (2, 2, None), (4, 3, None)]
        {
            let is_ready = |it| std::future::ready(it == machine(ready));
            let blocked = to_block(machine(own_ip), &servers, &avoided, is_ready).await;
            assert_eq!(
                blocked,
                expected.into_iter().map(machine).collect(),
                "{own_ip} {ready}"
            );
        }
    }
}
