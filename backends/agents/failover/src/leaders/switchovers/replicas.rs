//! Queries the replicas of a database, and the agents of their nodes, to find the replica that can be promoted.
//!
//! Errors are clauses that follow "because" in an Event.

use super::database::Database;
use crate::exchange::Fences;
use crate::{api, fences};
use kube::{Client, Config};
use quorate_failover::{HealthyReplica, switchover_target};
use serde_json::Value;
use std::net::Ipv4Addr;
use std::time::Duration;
use tokio::sync::watch;
use tokio::time::timeout;

const STATUS_PORT: u16 = 8000;
const STATUS_TIMEOUT: Duration = Duration::from_secs(2);

/// The requests to replicas and to their nodes' agents, which do not go through the API server.
pub(super) trait Replicas {
    /// The status that the instance manager of a pod reports.
    async fn status(&self, pod: Ipv4Addr) -> Option<Value>;
    async fn fences(&self, machine: Ipv4Addr) -> Option<Fences>;
}

pub(super) struct LiveReplicas {
    pub(super) own_ip: Ipv4Addr,
    pub(super) fences: watch::Receiver<Fences>,
}

impl Replicas for LiveReplicas {
    async fn status(&self, pod: Ipv4Addr) -> Option<Value> {
        let mut config = Config::new(format!("https://{pod}:{STATUS_PORT}").parse().ok()?);
        // The certificate cannot be verified, because the database's CA is in a Secret that the agent cannot read. That
        // is acceptable: the mesh authenticates the pod's node, and the request has no credentials.
        config.accept_invalid_certs = true;
        config.root_cert = Some(Vec::new());
        let client = Client::try_from(config).ok()?;
        timeout(STATUS_TIMEOUT, api::get(&client, "/pg/status"))
            .await
            .ok()?
            .ok()
    }

    async fn fences(&self, machine: Ipv4Addr) -> Option<Fences> {
        if machine == self.own_ip {
            return Some(self.fences.borrow().clone());
        }
        Some(fences::query(machine).await?.1)
    }
}

/// Checks that a switchover can succeed, before anything interrupts the database.
pub(super) async fn check(database: &Database, replicas: &impl Replicas) -> Result<(), String> {
    most_advanced(database, replicas).await?;
    for (name, _, machine) in database.healthy_replicas() {
        let why =
            format!("the failover agent on the node of {name} does not respond or needs an update");
        replicas.fences(machine).await.ok_or(why)?;
    }
    Ok(())
}

/// Returns the replica to promote, once no replica can receive anything more from the primary.
pub(super) async fn successor(
    database: &Database,
    replicas: &impl Replicas,
) -> Result<String, String> {
    for (name, address, machine) in database.healthy_replicas() {
        let fences = replicas.fences(machine).await.unwrap_or_default();
        if !database
            .address_to_fence()
            .is_some_and(|it| fences.confirmed.contains(&it))
        {
            return Err(format!("the node of {name} has not confirmed the fence"));
        }
        if replicas
            .status(address)
            .await
            .is_none_or(|it| it["isWalReceiverActive"] != false)
        {
            return Err(format!("{name} may still be connected to the primary"));
        }
    }
    // An instance reads its WAL position before its WAL receiver's state, so the status above may have an outdated
    // position, and is read again.
    most_advanced(database, replicas).await
}

async fn most_advanced(database: &Database, replicas: &impl Replicas) -> Result<String, String> {
    database.obstacle().map_or(Ok(()), Err)?;
    let (healthy, mut positions) = (database.healthy_replicas(), Vec::new());
    for (name, address, _) in &healthy {
        let why = format!(
            "the control plane nodes cannot read the status of {name} on port {STATUS_PORT}"
        );
        positions.extend(wal_positions(
            name,
            &replicas.status(*address).await.ok_or(why)?,
        ));
    }
    let target = switchover_target(
        database.instances(),
        database.synchronous_replicas(),
        &positions,
    );
    target.map(str::to_owned).map_err(|why| why.to_string())
}

fn wal_positions<'a>(replica: &'a str, status: &Value) -> Option<HealthyReplica<&'a str>> {
    let position = |field: &str| {
        let (high, low) = status[field].as_str()?.split_once('/')?;
        let [high, low] = [high, low].map(|it| u32::from_str_radix(it, 16).ok().map(u64::from));
        Some((high? << 32) | low?)
    };
    let (received, replayed) = (position("receivedLsn")?, position("replayLsn")?);
    let is_following = ["isPrimary", "replayPaused", "mightBeUnavailable"]
        .iter()
        .all(|it| status[it] != true);
    is_following.then_some(HealthyReplica {
        replica,
        received,
        replayed,
    })
}
