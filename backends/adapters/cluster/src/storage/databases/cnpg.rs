//! A Cluster of CloudNativePG (<https://cloudnative-pg.io/docs/1.30/cloudnative-pg.v1>).
//!
//! An instance is ready as soon as it accepts connections, even if it has stopped replicating. So the primary is
//! queried for the replicas that have caught up.

use super::successor::ClaimTemplate;
use super::{DatabaseDescription, controls};
use crate::api::{ExecTarget, exec, is_ready, is_terminating};
use crate::storage::requests::ApiRequests;
use k8s_openapi::api::core::v1::{PersistentVolumeClaim, PersistentVolumeClaimSpec, Pod};
use k8s_openapi::apimachinery::pkg::api::resource::Quantity;
use k8s_openapi::apimachinery::pkg::apis::meta::v1::ObjectMeta;
use k8s_openapi::jiff::Timestamp;
use kube::ResourceExt as _;
use quorate_kubernetes::cloudnative_pg::{
    API, Primaries, SERVICE_LABEL, SETTLED, SUSPENSIONS, SWITCHOVER, endpoint_patch,
    is_labelled_primary, primary_patch, slices_path, switchover_patch,
};
use quorate_model::call::{ApiError, ReplicaState};
use serde::Deserialize;
use serde_json::{Value, json};
use std::time::Duration;

/// The timeout of the query. A primary on a lost node must not use up the time of an observation.
const PRIMARY_TIMEOUT: Duration = Duration::from_secs(6);
/// The timeout and the poll interval for the promotion of a replica.
const PROMOTION_TIMEOUT: Duration = Duration::from_secs(10);
const PROMOTION_POLL: Duration = Duration::from_millis(250);
/// The limits within which a replica counts as caught up. Under load, a replica is always a little behind.
const MAX_BYTES_BEHIND: i64 = 64 << 20;
const MAX_SECONDS_BEHIND: f64 = 5.0;
/// The query fails on a server that is in recovery, so only a primary responds.
const QUERY: &str = "SELECT json_build_object('position', pg_current_wal_lsn(), \
    'replicas', (SELECT coalesce(json_agg(r), '[]') FROM (SELECT application_name AS name, state, \
    pg_wal_lsn_diff(pg_current_wal_lsn(), replay_lsn)::bigint AS bytes, extract(epoch FROM replay_lag) AS seconds \
    FROM pg_stat_replication WHERE usename = 'streaming_replica') r), \
    'backups', (SELECT sum(backup_total - backup_streamed)::bigint FROM pg_stat_progress_basebackup))";

#[derive(Deserialize)]
pub(super) struct CnpgCluster {
    pub(super) metadata: ObjectMeta,
    #[serde(default)]
    spec: Spec,
    #[serde(default)]
    status: Status,
    /// The primary's response to `QUERY`, or the error.
    #[serde(skip)]
    replication: Option<Result<Replication, String>>,
}

#[derive(Deserialize, Default)]
#[serde(default, rename_all = "camelCase")]
struct Spec {
    instances: u32,
    min_sync_replicas: u32,
    postgresql: Postgresql,
    storage: Storage,
    wal_storage: Option<Storage>,
    tablespaces: Vec<Tablespace>,
}

#[derive(Deserialize, Default)]
#[serde(default)]
struct Postgresql {
    synchronous: Option<Synchronous>,
}

#[derive(Deserialize, Default)]
#[serde(default, rename_all = "camelCase")]
struct Synchronous {
    number: u32,
    data_durability: String,
}

#[derive(Deserialize, Default)]
#[serde(default)]
struct Tablespace {
    storage: Storage,
}

#[derive(Deserialize, Default)]
#[serde(default, rename_all = "camelCase")]
struct Storage {
    storage_class: Option<String>,
    size: Option<Quantity>,
    pvc_template: PersistentVolumeClaimSpec,
}

#[derive(Deserialize, Default)]
#[serde(default, rename_all = "camelCase")]
struct Status {
    #[serde(flatten)]
    primaries: Primaries,
    phase: String,
}

#[derive(Deserialize)]
struct Replication {
    replicas: Vec<Sender>,
    /// The bytes that base backups still have to send.
    backups: Option<i64>,
}

/// A row of `pg_stat_replication`: how far a replica is behind.
#[derive(Deserialize)]
struct Sender {
    name: String,
    state: String,
    bytes: Option<i64>,
    seconds: Option<f64>,
}

impl Sender {
    fn has_caught_up(&self) -> bool {
        let is_recent = self.seconds.is_none_or(|it| it <= MAX_SECONDS_BEHIND);
        let is_close = |bytes| bytes <= 0 || (bytes <= MAX_BYTES_BEHIND && is_recent);
        self.state == "streaming" && self.bytes.is_some_and(is_close)
    }
}

/// The Clusters that have more than one instance.
pub(super) async fn list(requests: &ApiRequests) -> Result<Vec<CnpgCluster>, ApiError> {
    let all = requests.list_custom(&format!("{API}/clusters")).await?;
    let mut all: Vec<CnpgCluster> = all.unwrap_or_default();
    all.retain(|cluster| cluster.spec.instances >= 2);
    Ok(all)
}

/// Whether a pod is a ready operator. Both the release file and the Helm chart give the operator this label.
pub(super) fn is_working_operator(pod: &Pod) -> bool {
    let name = pod.labels().get("app.kubernetes.io/name");
    name.is_some_and(|it| it == "cloudnative-pg") && is_ready(pod) && !is_terminating(pod)
}

impl CnpgCluster {
    pub(super) async fn query_primary(&mut self, requests: &ApiRequests) {
        if self.status.primaries.current_primary.is_empty() {
            return;
        }
        let container = ExecTarget {
            namespace: self.metadata.namespace.clone().unwrap_or_default(),
            pod: self.status.primaries.current_primary.clone(),
            name: "postgres".to_owned(),
        };
        let options = ["--no-psqlrc", "--no-align", "--tuples-only"].map(str::to_owned);
        let mut command = vec!["psql".to_owned(), format!("--command={QUERY}")];
        command.extend(options);
        let limit = PRIMARY_TIMEOUT.min(requests.time_left());
        let response = tokio::time::timeout(limit, exec(&requests.client, &container, command));
        self.replication = Some(match response.await {
            Ok(Ok(text)) => serde_json::from_slice(&text).map_err(|error| error.to_string()),
            Ok(Err(error)) => Err(error.detail),
            Err(_) => Err("it does not respond".to_owned()),
        });
    }

    fn replication_status(&self) -> Option<&Replication> {
        self.replication.as_ref()?.as_ref().ok()
    }

    pub(super) fn bytes_to_copy(&self) -> u64 {
        let bytes = self
            .replication_status()
            .into_iter()
            .flat_map(|replication| {
                let behind = replication.replicas.iter().filter(|it| !it.has_caught_up());
                behind.filter_map(|it| it.bytes).chain(replication.backups)
            });
        bytes.map(|it| u64::try_from(it).unwrap_or(0)).sum()
    }

    pub(super) fn replica_of(&self, claim: &PersistentVolumeClaim) -> Option<String> {
        let instance = claim.labels().get("cnpg.io/instanceName").cloned();
        instance.filter(|_| controls(&self.metadata, &claim.metadata))
    }

    pub(super) fn state_of_ready(&self, replica: &str) -> ReplicaState {
        let Some(replication) = self.replication_status() else {
            return ReplicaState::Unknown;
        };
        match replication.replicas.iter().find(|it| it.name == replica) {
            _ if replica == self.status.primaries.current_primary => ReplicaState::Primary,
            Some(sender) if sender.has_caught_up() => ReplicaState::Current,
            Some(_) => ReplicaState::CatchingUp,
            None => ReplicaState::Unknown,
        }
    }

    pub(super) fn describe(&self, pods: &[&Pod], has_operator: bool) -> DatabaseDescription {
        let (spec, status) = (&self.spec, &self.status);
        let synchronous = match &spec.postgresql.synchronous {
            Some(it) if it.data_durability == "preferred" => 0,
            Some(it) => it.number,
            None => spec.min_sync_replicas,
        };
        // The read-write Service selects the pod with the primary label, which the operator sets last.
        let is_unlabelled = |pod: &&Pod| {
            pod.name_any() == status.primaries.current_primary && !is_labelled_primary(pod.labels())
        };
        let is_switching = status.primaries.target_primary != status.primaries.current_primary
            || status.phase == SWITCHOVER
            || pods.iter().any(is_unlabelled);
        let tablespaces = spec.tablespaces.iter().map(|it| &it.storage);
        let storage = [&spec.storage].into_iter().chain(&spec.wal_storage);
        DatabaseDescription {
            desired: spec.instances,
            needed: 1 + synchronous,
            unsettled: self.why_unsettled(is_switching, has_operator),
            primary: Some(status.primaries.current_primary.clone()).filter(|it| !it.is_empty()),
            is_switching,
            lacks_readiness_probe: false,
            templates: storage.chain(tablespaces).map(Storage::template).collect(),
        }
    }

    fn why_unsettled(&self, is_switching: bool, has_operator: bool) -> Option<String> {
        let annotations = self.metadata.annotations.as_ref();
        let suspension = SUSPENSIONS.iter().find(|(key, harmless)| {
            let value = annotations.and_then(|all| all.get(*key));
            value.is_some_and(|value| value != harmless)
        });
        let (current_primary, phase) = (&self.status.primaries.current_primary, &self.status.phase);
        Some(match (&self.replication, suspension) {
            _ if self.metadata.deletion_timestamp.is_some() => "it is being deleted".to_owned(),
            (_, Some((key, _))) => format!("it has the annotation {key}"),
            _ if !has_operator => "no pod of the CloudNativePG operator is ready".to_owned(),
            (None, _) => "it has no primary".to_owned(),
            _ if is_switching => "a switchover or a failover is in progress".to_owned(),
            (Some(Err(cause)), _) => {
                format!(
                    "its primary {current_primary} cannot be queried for the replication status: \
                     {cause}"
                )
            }
            _ if !SETTLED.contains(&phase.as_str()) => format!("its phase is \"{phase}\""),
            _ => return None,
        })
    }

    /// Requests a switchover, as `kubectl cnpg promote` does, unless the Cluster has changed since it was read.
    pub(super) async fn promote(
        &self,
        requests: &ApiRequests,
        replica: &str,
    ) -> Result<(), ApiError> {
        let [namespace, name] = [&self.metadata.namespace, &self.metadata.name]
            .map(|it| it.as_deref().unwrap_or_default());
        let now = format!("{:.6}", Timestamp::now());
        let fields = switchover_patch(self.metadata.resource_version.as_deref(), replica, &now);
        let clusters = format!("{API}/namespaces/{namespace}/clusters");
        (requests.merge(&clusters, &format!("{name}/status"), fields)).await?;
        let pods = format!("/api/v1/namespaces/{namespace}/pods");
        let labelling = label_primary(requests, &clusters, name, &pods, replica);
        // If this fails, the operator sets the label a few seconds later.
        drop(tokio::time::timeout(PROMOTION_TIMEOUT, labelling).await);
        Ok(())
    }
}

/// Adds a replica to the read-write Service as soon as it reports its promotion.
async fn label_primary(
    requests: &ApiRequests,
    clusters_path: &str,
    cluster: &str,
    pods_path: &str,
    replica: &str,
) -> Result<(), ApiError> {
    loop {
        tokio::time::sleep(PROMOTION_POLL).await;
        let pod: Pod = requests.get(pods_path, replica).await?;
        let CnpgCluster { status, .. } = requests.get(clusters_path, cluster).await?;
        if status.primaries.is_promoted(replica) {
            let patch = primary_patch(pod.metadata.resource_version.as_deref());
            requests.merge(pods_path, replica, patch).await?;
            return replace_endpoint(requests, &status.primaries.write_service, &pod).await;
        }
    }
}

async fn replace_endpoint(
    requests: &ApiRequests,
    service: &str,
    primary: &Pod,
) -> Result<(), ApiError> {
    let slices = slices_path(&primary.namespace().unwrap_or_default());
    for slice in requests
        .list::<Value>(&slices, &format!("{SERVICE_LABEL}={service}"))
        .await?
    {
        if let Some(patch) = endpoint_patch(&slice, &json!(primary)) {
            let name = slice["metadata"]["name"].as_str().unwrap_or_default();
            requests.merge(&slices, name, patch).await?;
        }
    }
    Ok(())
}

impl Storage {
    fn template(&self) -> ClaimTemplate {
        ClaimTemplate::new(&self.pvc_template, &self.storage_class, &self.size)
    }
}
