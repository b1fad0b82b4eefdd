//! The script that backs up a node's volumes, and the jobs that start it and restore its backups.
//!
//! Host settings deliver the script with its settings and secrets. This module does not know the Kubernetes API.

use crate::job::{MachineJob, shell_quoted, standalone_script};
use quorate_manifest::manifest::VolumeBackups;
use sha2::{Digest, Sha256};
use std::time::Duration;

/// The directory on nodes with the script, its settings and its secrets.
pub(crate) const BACKUP_HOME: &str = "/var/lib/quorate-backup";

const RESTIC: &str = include_str!("../scripts/restic.sh");
const BACKUP_VOLUME: &str = include_str!("../scripts/backup_volume.sh");
const BACKUP_ETCD: &str = include_str!("../scripts/backup_etcd.sh");
const BACKUP_NODE: &str = include_str!("../scripts/backup_node.sh");
const RESTORE_VOLUME: &str = include_str!("../scripts/restore_volume.sh");
const KUBELET_CONNECTION: &str = include_str!("../scripts/kubelet_connection.sh");
/// The comment that marks the kubeconfig of a disconnected kubelet.
const DISCONNECTION_MARKER: &str = "# until quorate recover restores ";
const IS_DISCONNECTED: &str = "sed -n \"/$Q_MARKER/p\" /etc/kubernetes/kubelet.conf";
const RUN_NOW: &str = "check_prepared\nload_backup_settings\nsh \"$backup_home/backup.sh\" now";
const HAS_FILES: &str =
    "check_prepared\n[ ! -d \"$Q_PATH\" ] || ls -A \"$Q_PATH/\" | grep -vx lost+found | head -n 1";

/// The time limit of a whole job. The scripts have shorter limits for each call of restic.
const TRANSFER_LIMIT: Duration = Duration::from_secs(26 * 3_600);

pub(crate) fn backup_script() -> String {
    standalone_script(&[RESTIC, BACKUP_VOLUME, BACKUP_ETCD, BACKUP_NODE])
}

/// The settings of the script, as shell variables.
pub(crate) fn backup_settings(backups: &VolumeBackups, cluster: &str) -> String {
    // Validation refuses a manifest without a valid location.
    let location = backups.location(cluster).unwrap_or_default();
    let mut variables = vec![
        ("repositories", location.repositories),
        ("every", backups.every.0.as_secs().to_string()),
        ("keep", backups.keep.to_string()),
        ("keep_daily", backups.keep_daily.to_string()),
        ("exclude", backups.exclude.join(" ")),
    ];
    variables.extend(location.region.map(|it| ("export AWS_DEFAULT_REGION", it)));
    let line = |(name, value): &(&str, String)| format!("{name}={}\n", shell_quoted(value));
    variables.iter().map(line).collect()
}

/// The password of the volumes' repositories. Worker nodes get only this hash, so they cannot open the backups of etcd.
pub(crate) fn volumes_password(password: &str) -> String {
    format!("{:x}", Sha256::digest(format!("volumes:{password}")))
}

/// Returns the job that runs all backups of a node and prints the node's report.
#[must_use]
pub fn back_up_now() -> MachineJob<'static> {
    MachineJob::changing("back up the volumes", &[RESTIC, RUN_NOW], TRANSFER_LIMIT)
}

/// Returns the job that connects the kubelet to the API server, or disconnects the kubelet so that it starts only
/// static pods.
#[must_use]
pub fn connect_kubelet(is_connected: bool) -> MachineJob<'static> {
    MachineJob::changing("configure the kubelet", &[KUBELET_CONNECTION], crate::LIMIT)
        .with(
            "Q_CONNECTED",
            if is_connected { "yes" } else { "no" }.to_owned(),
        )
        .with("Q_MARKER", DISCONNECTION_MARKER.to_owned())
}

/// Returns a job whose output is not empty if the kubelet is disconnected.
#[must_use]
pub fn find_kubelet_disconnection() -> MachineJob<'static> {
    MachineJob::reading("read the kubeconfig", &[IS_DISCONNECTED], crate::LIMIT)
        .with("Q_MARKER", DISCONNECTION_MARKER.to_owned())
}

/// Returns a job whose output is not empty if a directory exists and has files.
#[must_use]
pub fn find_files(path: &str) -> MachineJob<'static> {
    MachineJob::reading("look for the volume", &[HAS_FILES], crate::LIMIT)
        .with("Q_PATH", path.to_owned())
}

/// Returns the job that prints the complete snapshots of a claim in restic's JSON format.
#[must_use]
pub fn list_snapshots(claim: &str) -> MachineJob<'static> {
    MachineJob::reading(
        "list the backups",
        &[RESTIC, RESTORE_VOLUME],
        TRANSFER_LIMIT,
    )
    .with("Q_DO", "list".to_owned())
    .with("Q_CLAIM", claim.to_owned())
}

/// Returns the two jobs that restore a snapshot into a new directory: the first downloads the snapshot, and the second
/// makes the directory appear. If the command is interrupted during the first job, the next restore of that snapshot
/// reuses the download.
#[must_use]
pub fn restore_snapshot(claim: &str, snapshot: &str, path: &str) -> [MachineJob<'static>; 2] {
    ["download", "publish"].map(|action| {
        MachineJob::changing(
            "restore the volume",
            &[RESTIC, RESTORE_VOLUME],
            TRANSFER_LIMIT,
        )
        .with("Q_DO", action.to_owned())
        .with("Q_CLAIM", claim.to_owned())
        .with("Q_SNAPSHOT", snapshot.to_owned())
        .with("Q_PATH", path.to_owned())
    })
}

#[cfg(test)]
mod tests;
