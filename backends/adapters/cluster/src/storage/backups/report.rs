//! Parses a node's report about its backups, which `backup_node.sh` writes.

use super::objects::{ClusterObjects, claim_uid};
use quorate_manifest::manifest::Manifest;
use quorate_model::call::ApiError;
use serde::Deserialize;
use std::collections::BTreeMap;

/// The Node annotation that contains the report.
pub(super) const ANNOTATION: &str = "quorate.dev/volume-backups";
/// The report keys for the etcd backup and for a failure of the whole node. All other keys are UIDs of claims.
pub(super) const ETCD: &str = "etcd";
pub(super) const NODE: &str = "node";

pub(super) type NodeReport = BTreeMap<String, BackupRecord>;

#[derive(Debug, Clone, Default, Deserialize)]
#[serde(default)]
pub(super) struct BackupRecord {
    /// When the last complete backup started, in seconds since the Unix epoch.
    pub(super) time: Option<i64>,
    pub(super) changing: bool,
    /// Why the last attempt failed.
    pub(super) error: Option<String>,
}

/// A report that cannot be parsed counts as a failure of its node.
pub(super) fn parse(text: &str) -> NodeReport {
    serde_json::from_str(text)
        .unwrap_or_else(|_| failure_report("its report cannot be read".to_owned()))
}

fn failure_report(why: String) -> NodeReport {
    let record = BackupRecord {
        error: Some(why),
        ..BackupRecord::default()
    };
    [(NODE.to_owned(), record)].into()
}

/// The result of a backup that the user has started.
#[derive(Debug)]
pub struct BackupResult {
    /// What the result is about: a claim, `etcd`, or the name of a node that has failed.
    pub subject: String,
    /// Whether files changed during the backup, although no pre-backup command had prepared the volume.
    pub changing: bool,
    /// The error, if the backup failed.
    pub error: Option<String>,
}

/// Returns a result for everything that needs a backup, even if no node has reported it.
pub(super) fn results(
    manifest: &Manifest,
    objects: &ClusterObjects,
    outputs: Vec<(String, Result<String, ApiError>)>,
) -> Vec<BackupResult> {
    let result = |subject, record: BackupRecord| BackupResult {
        subject,
        changing: record.changing,
        error: record.error,
    };
    let (mut results, mut records) = (Vec::new(), NodeReport::new());
    for (node, output) in outputs {
        let mut report =
            output.map_or_else(|error| failure_report(error.detail), |text| parse(&text));
        match report.remove(NODE) {
            // The node's other records are from earlier backups.
            Some(failure) => results.push(result(node, failure)),
            None => records.append(&mut report),
        }
    }
    let claims = objects.claims_to_back_up(manifest);
    let etcd = (!claims.is_empty() || records.contains_key(ETCD)).then(|| (ETCD.to_owned(), ETCD));
    let claims = claims
        .into_iter()
        .map(|(claim, volume)| (claim, claim_uid(volume).unwrap_or_default()));
    for (subject, key) in claims.chain(etcd) {
        let record = records.remove(key).unwrap_or_else(|| BackupRecord {
            error: Some("its node has failed or is not Ready, or it is being moved".to_owned()),
            ..BackupRecord::default()
        });
        results.push(result(subject, record));
    }
    results
}
