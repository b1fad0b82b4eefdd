//! Moves a CloudNativePG primary off an avoided (degraded) machine, without the operator, which may run there too.
//!
//! An annotation on the primary's pod starts the attempt. The nodes then fence the primary (block traffic to it), and a
//! witness requests a switchover to the replica with the longest log. Each step is derived from the objects, and each
//! write applies only to the version that was read, so all healthy witnesses can work at once and any of them can stop.

mod database;
mod replicas;
#[cfg(test)]
mod tests;

use super::{labelled_pods, leases, primaries};
use crate::exchange::Fences;
use crate::situation::Situation;
use crate::system::{ErrorLog, StoredConfig};
use crate::{api, events};
use database::{ATTEMPT_KEY, Database, Stage, View};
use http::Method;
use jiff::Timestamp;
use k8s_openapi::api::core::v1::{Node, Pod};
use kube::{Client, ResourceExt as _};
use quorate_failover::Avoidance;
use quorate_kubernetes::cloudnative_pg::{is_labelled_primary, switchover_patch};
use replicas::{LiveReplicas, Replicas};
use serde_json::{Value, json};
use std::collections::BTreeMap;
use std::convert::Infallible;
use std::io;
use std::net::Ipv4Addr;
use std::time::Duration;
use tokio::sync::watch;
use tokio::task::JoinSet;
use tokio::time::{Instant, sleep, timeout};

const PAUSE: Duration = Duration::from_secs(2);
/// The pause while a database accepts no writes.
const SHORT_PAUSE: Duration = Duration::from_millis(300);
/// Limits each step, because a write that went to the former etcd leader gets no response.
const STEP_TIMEOUT: Duration = Duration::from_secs(4);
/// A witness that cannot read the objects keeps its fences for this time.
const STALE_FENCES_TIMEOUT: Duration = Duration::from_secs(30);

#[derive(Debug, PartialEq, Eq)]
enum Outcome {
    Idle,
    InProgress,
    /// The primary is not moved, for this reason.
    Refused(String),
}

/// The state of a witness while machines are avoided.
struct AvoidancePeriod {
    started: Instant,
    last_read: Instant,
    client: Option<Client>,
    fences: watch::Sender<Fences>,
    /// The last refusal that was reported for each Cluster.
    refusals: BTreeMap<String, String>,
}

pub(crate) async fn run_loop(
    config: watch::Receiver<StoredConfig>,
    situation: watch::Receiver<Situation>,
    avoidance: watch::Receiver<Avoidance>,
    fences: watch::Sender<Fences>,
) -> Infallible {
    let (own_ip, mut errors) = (config.borrow().settings.address, ErrorLog::default());
    let has_work = || {
        let avoided = &avoidance.borrow().machines;
        let is_witness = config.borrow().settings.witnesses.contains(&own_ip);
        !fences.borrow().desired.is_empty()
            || (is_witness && !avoided.is_empty() && !avoided.contains_key(&own_ip))
    };
    loop {
        sleep(SHORT_PAUSE).await;
        let mut period = AvoidancePeriod {
            started: Instant::now(),
            last_read: Instant::now(),
            client: None,
            fences: fences.clone(),
            refusals: BTreeMap::new(),
        };
        while has_work() {
            let view = View {
                situation: situation.borrow().clone(),
                avoided: avoidance.borrow().machines.keys().copied().collect(),
                incident_duration: period.started.elapsed(),
                node_addresses: BTreeMap::new(),
            };
            let is_busy = errors.check("move a database primary", period.round(own_ip, view).await);
            if period.last_read.elapsed() > STALE_FENCES_TIMEOUT {
                fences.send_modify(|it| it.desired.clear());
            }
            let is_busy = is_busy.unwrap_or_else(|| !fences.borrow().desired.is_empty());
            sleep(if is_busy { SHORT_PAUSE } else { PAUSE }).await;
        }
    }
}

impl AvoidancePeriod {
    /// Returns whether a switchover is in progress.
    async fn round(&mut self, own_ip: Ipv4Addr, view: View) -> io::Result<bool> {
        let client = match self.client.take() {
            Some(client) => client,
            None => api::connect(own_ip).await?,
        };
        let databases = read_databases(&client, view).await?;
        (self.client, self.last_read) = (Some(client.clone()), Instant::now());
        let desired = databases
            .iter()
            .filter_map(Database::address_to_fence)
            .collect();
        self.fences.send_modify(|it| it.desired = desired);
        let mut steps = JoinSet::new();
        for database in databases {
            let (client, fences) = (client.clone(), self.fences.subscribe());
            steps.spawn(async move {
                let replicas = LiveReplicas { own_ip, fences };
                let outcome = timeout(STEP_TIMEOUT, step(&client, &database, &replicas)).await;
                (database, outcome.unwrap_or_else(|late| Err(late.into())))
            });
        }
        let mut result = Ok(false);
        for (database, outcome) in steps.join_all().await {
            result = match outcome {
                Ok(Outcome::Idle) => result,
                Ok(Outcome::InProgress) => result.and(Ok(true)),
                Ok(Outcome::Refused(why)) => self
                    .report_refusal(&client, database, why)
                    .await
                    .and(result),
                Err(error) => Err(error),
            };
        }
        result
    }

    async fn report_refusal(
        &mut self,
        client: &Client,
        database: Database,
        why: String,
    ) -> io::Result<()> {
        if self.refusals.get(&database.path) != Some(&why) {
            let primary = database.status("currentPrimary");
            let message = format!("The primary {primary} stays on a degraded node, because {why}.");
            events::record(
                client,
                &database.cluster,
                ("Warning", "QuorateSwitchoverRefused"),
                &message,
            )
            .await?;
            self.refusals.insert(database.path, why);
        }
        Ok(())
    }
}

/// Reads the databases from the API server's cache, so that fences are lifted in time even without etcd.
async fn read_databases(client: &Client, mut view: View) -> io::Result<Vec<Database>> {
    let (pods, mut databases) = (labelled_pods(client).await?, Vec::new());
    if !pods.is_empty() {
        view.node_addresses =
            api::mesh_addresses(&api::list_cached::<Node>(client, "/api/v1/nodes").await?);
    }
    for (path, pods) in primaries::by_cluster(&pods) {
        let cluster = match api::get(client, &format!("{path}?resourceVersion=0")).await {
            Err(error) if api::status_code(&error) == Some(404) => continue,
            other => other?,
        };
        let (pods, view) = (pods.into_iter().cloned().collect(), view.clone());
        databases.push(Database {
            path,
            cluster,
            pods,
            view,
        });
    }
    Ok(databases)
}

async fn step(
    client: &Client,
    database: &Database,
    replicas: &impl Replicas,
) -> io::Result<Outcome> {
    match database.stage() {
        Stage::Idle | Stage::Expiring(_) => return Ok(Outcome::Idle),
        Stage::AlreadyAttempted => {
            let why = "a switchover was already attempted during this incident or in the last ten minutes";
            return Ok(Outcome::Refused(why.to_owned()));
        }
        Stage::Due(primary) => {
            if let Err(why) = replicas::check(database, replicas).await {
                return Ok(Outcome::Refused(why));
            }
            let now = format!("{:.6}", Timestamp::now());
            patch_metadata(client, primary, json!({"annotations": {ATTEMPT_KEY: now}})).await?;
        }
        Stage::Fencing(primary) => match replicas::successor(database, replicas).await {
            // Check the stage again: the replicas may have responded so slowly that the fences are about to expire.
            Ok(target) if matches!(database.stage(), Stage::Fencing(_)) => {
                request_switchover(client, database, primary, &target).await?;
            }
            Ok(_) => {}
            Err(why) => {
                return Err(io::Error::other(format!(
                    "{} waits, because {why}",
                    primary.name_any()
                )));
            }
        },
        Stage::Promoting { former, is_late } => {
            remove_role(client, former).await?;
            if is_late {
                // A fenced primary cannot commit writes, so passing its Lease on is safe. Otherwise it could hold the
                // Lease for an hour while it archives its WAL.
                let lease = database.cluster["metadata"]["name"]
                    .as_str()
                    .unwrap_or_default();
                leases::transfer(client, lease, former, database.status("targetPrimary")).await?;
            }
        }
        Stage::Promoted { former, primary } => {
            if is_labelled_primary(former.labels()) {
                remove_role(client, former).await?;
            } else if is_labelled_primary(primary.labels()) {
                primaries::replace_endpoint(client, database.status("writeService"), primary)
                    .await?;
                return Ok(Outcome::Idle);
            } else {
                let (cluster_path, candidates) = (database.path.clone(), vec![primary.clone()]);
                primaries::DatabaseFailover {
                    cluster_path,
                    candidates,
                }
                .label(client)
                .await?;
            }
        }
    }
    Ok(Outcome::InProgress)
}

/// Requests the switchover. The attempt's timestamp distinguishes this request from those of the operator and of users.
async fn request_switchover(
    client: &Client,
    database: &Database,
    primary: &Pod,
    target: &str,
) -> io::Result<()> {
    let version = database.cluster["metadata"]["resourceVersion"].as_str();
    let patch = switchover_patch(version, target, &primary.annotations()[ATTEMPT_KEY]);
    if api::send(
        client,
        Method::PATCH,
        &format!("{}/status", database.path),
        &patch,
    )
    .await?
    {
        let message = format!(
            "Switching over to {target}, because the node of {} is degraded.",
            primary.name_any()
        );
        events::record(
            client,
            &database.cluster,
            ("Normal", "QuorateSwitchover"),
            &message,
        )
        .await?;
    }
    Ok(())
}

/// Takes the former primary out of the Service for writes, as the operator does during a switchover.
async fn remove_role(client: &Client, former: &Pod) -> io::Result<()> {
    if !is_labelled_primary(former.labels()) {
        return Ok(());
    }
    let labels = json!({"cnpg.io/instanceRole": "unhealthy", "role": "unhealthy"});
    patch_metadata(client, former, json!({"labels": labels})).await
}

async fn patch_metadata(client: &Client, pod: &Pod, mut metadata: Value) -> io::Result<()> {
    metadata["resourceVersion"] = json!(pod.resource_version());
    let (namespace, name) = (pod.namespace().unwrap_or_default(), pod.name_any());
    let path = format!("/api/v1/namespaces/{namespace}/pods/{name}");
    api::send(client, Method::PATCH, &path, &json!({"metadata": metadata}))
        .await
        .map(drop)
}
