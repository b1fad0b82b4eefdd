//! Reads the votes of the other name servers. A *vote* is one server's verdict on the health of one address.

use super::client::direct_client;
use super::state::DnsServerState;
use super::status::{DnsServerStatus, instance_name};
use crate::health::{CheckTarget, HealthVote};
use quorate_manifest::time::{Span, Time};
use reqwest::Client;
use std::net::SocketAddr;
use std::sync::Arc;
use std::time::Duration;
use tokio::task::JoinSet;

/// The interval between requests to a peer, and the timeout of each request.
const POLL_INTERVAL: Duration = Duration::from_secs(1);

/// The maximum size of a peer's status, in bytes.
const STATUS_MAX: usize = 4 << 20;

/// Runs until the server stops.
pub(super) async fn poll_peers(shared: Arc<DnsServerState>) {
    let mut peers = shared.peers.subscribe();
    peers.mark_changed();
    let mut tasks = JoinSet::new();
    let client = direct_client().timeout(POLL_INTERVAL);
    let client = client
        .build()
        .expect("a client with default options can be built");
    loop {
        tokio::select! {
            () = shared.stopped() => return,
            changed = peers.changed() => if changed.is_err() { return },
        }
        let addresses = Arc::clone(&peers.borrow_and_update());
        tasks.abort_all();
        while tasks.join_next().await.is_some() {}
        for address in addresses.iter().copied() {
            tasks.spawn(poll_peer(address, client.clone(), Arc::clone(&shared)));
        }
    }
}

async fn poll_peer(address: SocketAddr, client: Client, shared: Arc<DnsServerState>) {
    let own_instance = instance_name(&shared);
    loop {
        // If a peer does not respond, its votes expire.
        if let Some(status) = fetch_status(address, &client).await
            && status.instance != own_instance
        {
            add_votes(&shared, address, &status);
        }
        tokio::time::sleep(POLL_INTERVAL).await;
    }
}

/// Records a peer's votes under its configured address. If they were keyed by the name in its response, one peer could
/// cast any number of votes.
fn add_votes(shared: &DnsServerState, address: SocketAddr, status: &DnsServerStatus) {
    let watched = Arc::clone(&shared.watched.borrow());
    let peer = address.to_string();
    shared.add_peer_votes(&peer, |now| peer_votes(status, &watched, now));
}

async fn fetch_status(address: SocketAddr, client: &Client) -> Option<DnsServerStatus> {
    let response = client.get(format!("http://{address}/status")).send();
    let mut response = response.await.ok()?.error_for_status().ok()?;
    let mut text = Vec::new();
    while let Some(part) = response.chunk().await.ok()? {
        text.extend(part);
        if text.len() > STATUS_MAX {
            return None;
        }
    }
    serde_json::from_slice(&text).ok()
}

/// Returns the peer's votes on the addresses that this server also checks.
fn peer_votes(
    status: &DnsServerStatus,
    watched: &[CheckTarget],
    now: Time,
) -> Vec<(CheckTarget, HealthVote)> {
    let vote_on = |target: &CheckTarget| {
        let name = target.to_string();
        let reported = status
            .addresses
            .iter()
            .find(|reported| reported.target == name)?;
        let vote = reported.own?;
        let at = Time(now.0.saturating_sub(Span::from_ms(vote.age_ms).0));
        Some((
            target.clone(),
            HealthVote {
                unhealthy: vote.sick,
                at,
            },
        ))
    };
    watched.iter().filter_map(vote_on).collect()
}

#[cfg(test)]
mod tests {
    use super::super::status::{AddressStatus, OwnVoteStatus};
    use super::*;
    use crate::config;

    #[test]
    fn peer_has_one_vote_under_any_name() {
        let check = r#"{"protocol": "tcp", "port": 80, "interval": "5s", "timeout": "2s"}"#;
        let text = format!(
            r#"{{"zones": [{{"zone": "e.test", "records": [
                {{"name": "www", "type": "A", "values": ["192.0.2.7"], "check": {check}}}]}}]}}"#
        );
        let (file, zones) = config::load(text.as_bytes()).unwrap();
        let shared = DnsServerState::new(7, Arc::new(|_| {}));
        shared.load(file, zones);
        let target = shared.watched.borrow()[0].clone();
        let sick = OwnVoteStatus {
            sick: true,
            age_ms: 0,
        };
        let mut status = DnsServerStatus {
            instance: String::new(),
            zones: Vec::new(),
            addresses: vec![AddressStatus {
                target: target.to_string(),
                sick: true,
                own: Some(sick),
                votes_against: 1,
                votes: 1,
            }],
            all_sick: Vec::new(),
        };
        for (port, name, votes) in [(1, "a", 1), (1, "b", 1), (2, "b", 2)] {
            status.instance = name.to_owned();
            add_votes(&shared, SocketAddr::from(([192, 0, 2, 1], port)), &status);
            let health =
                shared.with_authority(|authority, now| authority.target_health(now, &target));
            assert_eq!(health.unwrap().votes.1, votes, "port {port}, name {name}");
        }
    }
}
