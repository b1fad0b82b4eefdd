//! Spreads the pods of Deployments again after an outage has moved them to fewer providers.
//!
//! The witnesses record in a ConfigMap, the *ledger*, which Deployments had pods on a node that is gone (lost for a
//! long time). When all machines are healthy again, they evict the replacements one at a time, and check where each new
//! pod is scheduled.

pub(crate) mod ledger;
#[cfg(test)]
mod tests;
mod workload;

use crate::api;
use crate::situation::Situation;
use crate::system::{ErrorLog, StoredConfig};
use http::Method;
use k8s_openapi::api::core::v1::{Node, Pod};
use kube::{Client, ResourceExt as _};
use ledger::{Entry, Eviction, Ledger};
use quorate_failover::{PeerHealth, RESPREAD_CALM_SECONDS, concentration};
use quorate_model::scheduling::PROVIDER;
use serde_json::json;
use std::collections::{BTreeMap, BTreeSet};
use std::convert::Infallible;
use std::io;
use std::net::Ipv4Addr;
use std::time::Duration;
use tokio::sync::watch;
use tokio::time::{Instant, sleep};
use workload::{Choice, Workload, key_of};

const INTERVAL: Duration = Duration::from_secs(5);
/// A node may have failed this long before a witness records it.
const DETECTION_SECONDS: i64 = 15;
/// The result of an eviction is not evaluated sooner, because its request may still be in flight.
const SETTLE_SECONDS: i64 = 10;
/// An eviction has failed if its Deployment is not fully available again after this time.
const REPLACEMENT_SECONDS: i64 = 600;
/// The pause for a Deployment that cannot spare a pod.
const RETRY_SECONDS: i64 = 30;

/// Measures how long all machines have been healthy.
struct CalmTimer {
    last_incident: Instant,
}

impl CalmTimer {
    fn start() -> Self {
        Self {
            last_incident: Instant::now(),
        }
    }

    /// Returns whether pods may be evicted. A witness at the failed provider has no majority that could declare a machine
    /// lost, so it sees the outage only as [`PeerHealth::Unknown`].
    fn observe(&mut self, situation: &Situation) -> bool {
        if situation.has(|it| it != PeerHealth::Responds) {
            self.last_incident = Instant::now();
        }
        self.last_incident.elapsed().as_secs() >= RESPREAD_CALM_SECONDS
    }
}

pub(crate) async fn run_loop(
    config: watch::Receiver<StoredConfig>,
    situation: watch::Receiver<Situation>,
) -> Infallible {
    let (own_ip, mut errors) = (config.borrow().settings.address, ErrorLog::default());
    let (mut calm_timer, mut recorded_machines) = (CalmTimer::start(), BTreeSet::new());
    let mut gone_since = None;
    loop {
        sleep(INTERVAL).await;
        let (default_toleration_s, current_situation) =
            (config.borrow().duties.evicts, situation.borrow().clone());
        let Some(toleration) = default_toleration_s else {
            continue;
        };
        let is_calm = calm_timer.observe(&current_situation);
        let gone = current_situation
            .states
            .iter()
            .filter(|it| *it.1 == PeerHealth::Gone);
        let gone: BTreeSet<_> = gone.map(|it| *it.0).collect();
        let now = jiff::Timestamp::now().as_second();
        gone_since = gone_since
            .or(Some(now - DETECTION_SECONDS))
            .filter(|_| !gone.is_empty());
        recorded_machines.retain(|it| gone.contains(it));
        let work = async {
            if let Some(since) = gone_since.filter(|_| gone != recorded_machines) {
                if record_displaced(&api::connect(own_ip).await?, &gone, since).await? {
                    recorded_machines = gone;
                }
            } else if is_calm {
                round(&api::connect(own_ip).await?, toleration, now).await?;
            }
            Ok(())
        };
        errors.check("spread pods again", work.await);
    }
}

/// Records the Deployments that have pods on these machines. Evicted pods are included, because they stay Terminating
/// while their node is gone. Returns false if another witness has written the ledger first.
async fn record_displaced(
    client: &Client,
    gone: &BTreeSet<Ipv4Addr>,
    since: i64,
) -> io::Result<bool> {
    let mut displaced = BTreeMap::<String, Vec<String>>::new();
    for node in api::list_cached::<Node>(client, "/api/v1/nodes").await? {
        if let Some((name, _)) = api::mesh_node(&node).filter(|it| gone.contains(&it.1))
            && let Some(provider) = node.labels().get(PROVIDER)
        {
            for key in api::pods_on(client, name).await?.iter().filter_map(key_of) {
                displaced.entry(key).or_default().push(provider.clone());
            }
        }
    }
    let mut ledger = Ledger::read(client).await?;
    for (key, providers) in displaced {
        let entry = ledger.entries.entry(key).or_insert(Entry {
            since,
            ..Entry::default()
        });
        entry.budget.displaced = entry.budget.displaced.max(providers.len());
        entry.providers.extend(providers);
    }
    ledger.store(client).await
}

/// Evaluates the last eviction, or else starts at most one.
async fn round(client: &Client, toleration_s: u64, now: i64) -> io::Result<()> {
    let mut ledger = Ledger::read(client).await?;
    let due = ledger.due(now);
    if due.is_empty() {
        return Ok(());
    }
    let nodes: Vec<Node> = api::list_cached(client, "/api/v1/nodes").await?;
    for (key, mut entry) in due {
        let workload = Workload::read(client, &key, &nodes).await?;
        ledger.entries.remove(&key);
        if let Some(eviction) = entry.eviction.take() {
            if !workload.is_settled() && now < eviction.at + REPLACEMENT_SECONDS {
                return Ok(());
            }
            let has_improved = workload.is_settled()
                && concentration(&workload.pod_counts()) < eviction.concentration;
            let pause = entry.budget.record(has_improved);
            if let Some(pause) = pause {
                entry.not_before = now + pause as i64;
                ledger.entries.insert(key, entry);
            }
            if ledger.store(client).await? && !has_improved {
                report_failure(client, &workload, pause).await?;
            }
            return Ok(());
        }
        match workload.choose(&entry, toleration_s) {
            Choice::Done => {}
            Choice::Evict(pod) if may_evict(client, pod).await => {
                let concentration = concentration(&workload.pod_counts());
                entry.eviction = Some(Eviction {
                    at: now,
                    concentration,
                });
                entry.not_before = now + SETTLE_SECONDS;
                ledger.entries.insert(key, entry);
                if ledger.store(client).await? && evict(client, pod, "").await? {
                    let message = format!(
                        "Evicted {} to spread the pods over providers again after an outage.",
                        pod.name_any()
                    );
                    workload
                        .report(client, ("Normal", "QuorateRespread"), &message)
                        .await?;
                }
                return Ok(());
            }
            Choice::Evict(_) | Choice::Wait => {
                entry.not_before = now + RETRY_SECONDS;
                ledger.entries.insert(key, entry);
                // A refused eviction takes seconds, after which the machines may no longer be healthy.
                break;
            }
        }
    }
    ledger.store(client).await.map(drop)
}

/// Whether a dry run of the eviction succeeds. It is tried first, because a refusal by a PodDisruptionBudget or a
/// webhook must not count as a failed eviction.
async fn may_evict(client: &Client, pod: &Pod) -> bool {
    let result = evict(client, pod, "?dryRun=All").await;
    ErrorLog::default().check(&format!("evict {} yet", pod.name_any()), result) == Some(true)
}

async fn evict(client: &Client, pod: &Pod, query: &str) -> io::Result<bool> {
    let (namespace, name) = (pod.namespace().unwrap_or_default(), pod.name_any());
    let eviction = json!({
        "apiVersion": "policy/v1", "kind": "Eviction", "metadata": {"name": name},
        "deleteOptions": {"preconditions": {"uid": pod.uid()}},
    });
    let path = format!("/api/v1/namespaces/{namespace}/pods/{name}/eviction{query}");
    api::send(client, Method::POST, &path, &eviction).await
}

async fn report_failure(
    client: &Client,
    workload: &Workload<'_>,
    pause: Option<u64>,
) -> io::Result<()> {
    let next = match pause {
        Some(seconds) => format!("The next attempt is in {} minutes.", seconds / 60),
        None => {
            format!("No more pods are evicted. Add a topology spread constraint for {PROVIDER}.")
        }
    };
    let message = format!("The last eviction did not improve the spread over providers. {next}");
    workload
        .report(client, ("Warning", "QuorateRespreadFailed"), &message)
        .await
}
