//! Finds the claims that have neither a replica nor a recent backup.

use super::objects::{DATABASE_LABEL, claim_uid, directory_of};
use super::report::{self, ANNOTATION, BackupRecord, ETCD, NODE, NodeReport};
use crate::api::node_ready;
use crate::storage::requests::ApiRequests;
use crate::storage::volumes::{claims_of, was_claimed};
use k8s_openapi::api::core::v1::{Node, PersistentVolume, Pod};
use k8s_openapi::jiff::Timestamp;
use kube::ResourceExt as _;
use quorate_kubernetes::cloudnative_pg::API;
use quorate_manifest::manifest::{Manifest, names_claim};
use quorate_model::call::{BackupGap, BackupsView, DataView, VolumeView};
use serde_json::Value;
use std::collections::{BTreeMap, BTreeSet};

/// A backup counts as recent for two backup intervals plus this margin, so one failed attempt does not raise an alert.
const GRACE_SECONDS: u64 = 600;
/// The maximum age of a recent database backup. Base backups are often weekly, and CloudNativePG archives the WAL
/// between them.
const DATABASE_MAX_AGE_S: i64 = 8 * 86_400;

/// The CloudNativePG Clusters that have a recent Backup, or `None` if that is unknown.
pub(in crate::storage) struct DatabaseBackups(Option<BTreeSet<String>>);

impl DatabaseBackups {
    pub(in crate::storage) async fn read(
        requests: &ApiRequests,
        volumes: &[PersistentVolume],
    ) -> Self {
        if !volumes.iter().any(was_claimed) {
            return Self(None);
        }
        let cluster_if_recent = |backup: &Value| {
            let status = &backup["status"];
            let finished: Timestamp = status["stoppedAt"].as_str()?.parse().ok()?;
            let age = Timestamp::now().as_second() - finished.as_second();
            let namespace = backup["metadata"]["namespace"].as_str()?;
            let cluster = backup["spec"]["cluster"]["name"].as_str()?;
            (status["phase"] == "completed" && age <= DATABASE_MAX_AGE_S)
                .then(|| format!("{namespace}/{cluster}"))
        };
        let all = requests
            .list_custom::<Value>(&format!("{API}/backups"))
            .await;
        Self(
            all.ok()
                .map(|all| all.iter().flatten().filter_map(cluster_if_recent).collect()),
        )
    }

    fn gap(&self, cluster: &str) -> Option<BackupGap> {
        match &self.0 {
            Some(recent) => (!recent.contains(cluster)).then_some(BackupGap::Database),
            None => Some(BackupGap::Unknown),
        }
    }
}

/// The state of the backups of all volumes in `data`.
pub(in crate::storage) fn view(
    manifest: &Manifest,
    data: &DataView,
    nodes: &[Node],
    pods: &[Pod],
    volumes: &[PersistentVolume],
    database_backups: &DatabaseBackups,
) -> BackupsView {
    let settings = manifest.spec.volume_backups.as_ref();
    let reports = settings.map(|it| NodeReports::new(nodes, it.every.0.as_secs()));
    let (databases, ephemeral) = (database_claims(pods), ephemeral_claims(pods));
    let directories = volumes
        .iter()
        .filter_map(|it| Some((it.name_any(), (directory_of(it)?.0, claim_uid(it)?))));
    let directories: BTreeMap<_, _> = directories.collect();
    let mut view = BackupsView::default();
    for volume in &data.volumes {
        for claim in &volume.claims {
            if ephemeral.contains(claim) || settings.is_some_and(|it| it.excludes(claim)) {
                continue;
            }
            let gap = match (
                databases.get(claim),
                &reports,
                directories.get(&volume.name),
            ) {
                (Some(cluster), ..) => database_backups.gap(cluster),
                (None, _, None) => Some(BackupGap::Unsupported),
                (None, None, _) => Some(BackupGap::NotConfigured),
                (None, Some(reports), Some((node, uid))) => {
                    reports.add_claim(&mut view, claim, node, uid)
                }
            };
            if !has_replica(data, volume) && !names_claim(&manifest.spec.volumes.may_lose, claim) {
                view.unprotected.extend(gap.map(|gap| (claim.clone(), gap)));
            }
        }
    }
    if let Some(reports) = reports.filter(|_| !view.scheduled.is_empty()) {
        reports.add_nodes(&mut view, nodes);
    }
    view
}

fn has_replica(data: &DataView, volume: &VolumeView) -> bool {
    let databases = data.databases.iter().filter(|it| it.replicas.len() > 1);
    volume.desired > 1
        || databases
            .flat_map(|it| &it.replicas)
            .any(|it| it.volumes.contains(&volume.name))
}

/// The Cluster of each claim that belongs to CloudNativePG.
fn database_claims(pods: &[Pod]) -> BTreeMap<String, String> {
    let mut clusters = BTreeMap::new();
    for pod in pods {
        if let Some(name) = pod.labels().get(DATABASE_LABEL) {
            let cluster = format!("{}/{name}", pod.namespace().unwrap_or_default());
            clusters.extend(claims_of(pod).into_iter().map(|it| (it, cluster.clone())));
        }
    }
    clusters
}

fn ephemeral_claims(pods: &[Pod]) -> BTreeSet<String> {
    let mut claims = BTreeSet::new();
    for pod in pods {
        let volumes = pod.spec.iter().flat_map(|it| it.volumes.iter().flatten());
        for volume in volumes.filter(|it| it.ephemeral.is_some()) {
            claims.insert(format!(
                "{}/{}-{}",
                pod.namespace().unwrap_or_default(),
                pod.name_any(),
                volume.name
            ));
        }
    }
    claims
}

struct NodeReports {
    by_node: BTreeMap<String, NodeReport>,
    max_age_seconds: u64,
}

impl NodeReports {
    fn new(nodes: &[Node], interval_seconds: u64) -> Self {
        let read = |node: &Node| {
            Some((
                node.name_any(),
                report::parse(node.annotations().get(ANNOTATION)?),
            ))
        };
        Self {
            by_node: nodes.iter().filter_map(read).collect(),
            max_age_seconds: 2 * interval_seconds + GRACE_SECONDS,
        }
    }

    fn record(&self, node: &str, key: &str) -> Option<&BackupRecord> {
        self.by_node.get(node)?.get(key)
    }

    /// Whether a backup is recent. A time far in the future comes from a wrong clock, and does not count.
    fn is_recent(&self, record: &BackupRecord) -> bool {
        let now = Timestamp::now().as_second();
        record
            .time
            .is_some_and(|it| it.abs_diff(now) <= self.max_age_seconds)
    }

    /// The last complete backup on any node. After a volume has moved, that record is still on its previous node.
    fn newest(&self, key: &str) -> Option<&BackupRecord> {
        let records = self.by_node.values().filter_map(|it| it.get(key));
        records
            .filter(|it| it.time.is_some())
            .max_by_key(|it| it.time)
    }

    fn add_claim(
        &self,
        view: &mut BackupsView,
        claim: &str,
        node: &str,
        uid: &str,
    ) -> Option<BackupGap> {
        view.scheduled.insert(claim.to_owned());
        let error = self.record(node, uid).and_then(|it| it.error.clone());
        view.failures
            .extend(error.map(|why| (claim.to_owned(), why)));
        let Some(newest) = self.newest(uid) else {
            return Some(BackupGap::Missing);
        };
        if newest.changing {
            view.changing.insert(claim.to_owned());
        }
        if !self.is_recent(newest) {
            return Some(BackupGap::Outdated);
        }
        view.lacks_etcd = !self.newest(ETCD).is_some_and(|it| self.is_recent(it));
        None
    }

    fn add_nodes(&self, view: &mut BackupsView, nodes: &[Node]) {
        for node in nodes.iter().filter(|it| node_ready(it) == Some(true)) {
            let name = node.name_any();
            for (key, label) in [(NODE, name.as_str()), (ETCD, ETCD)] {
                let error = self.record(&name, key).and_then(|it| it.error.clone());
                view.failures
                    .extend(error.map(|why| (label.to_owned(), why)));
            }
        }
    }
}
