//! Reads the rank that a load balancer publishes. DNS answers prefer lower ranks: see [`quorate_model::dns_checks`].

use crate::check::CheckTarget;
use crate::net::NetworkStack;
use quorate_model::dns_checks::RANK_HEADER;
use std::net::SocketAddr;
use std::time::Duration;
use tokio::io::{AsyncBufReadExt as _, AsyncReadExt as _, AsyncWriteExt as _, BufReader};
use tokio::time::{MissedTickBehavior, interval, timeout};

const MAX_RESPONSE_BYTES: u64 = 1_024;

/// Reports the rank of an address once per check interval. Returns immediately if the check has no rank port.
///
/// A load balancer has no rank if it runs an earlier release, or if a firewall blocks the port. Run this concurrently
/// with the health check, so that such a firewall does not delay the check.
pub async fn watch_rank(net: impl NetworkStack, target: &CheckTarget, report: impl Fn(Option<u8>)) {
    let check = &target.check;
    let Some(port) = check.rank_port else { return };
    let mut ticks = interval(Duration::from_nanos(check.interval.0.0));
    ticks.set_missed_tick_behavior(MissedTickBehavior::Delay);
    loop {
        ticks.tick().await;
        let rank = read_rank(&net, SocketAddr::new(target.address, port));
        let rank = timeout(Duration::from_nanos(check.timeout.0.0), rank).await;
        report(rank.ok().flatten());
    }
}

async fn read_rank(net: &impl NetworkStack, address: SocketAddr) -> Option<u8> {
    let mut stream = net.connect(address).await.ok()?;
    stream.write_all(b"GET / HTTP/1.0\r\n\r\n").await.ok()?;
    let mut lines = BufReader::new(stream.take(MAX_RESPONSE_BYTES)).lines();
    loop {
        if let Some((RANK_HEADER, rank)) = lines.next_line().await.ok()??.split_once(": ") {
            return rank.parse().ok();
        }
    }
}
