//! Takes scheduled etcd snapshots while the service runs, and uploads each new snapshot to a bucket.
//!
//! `quorate-cluster` takes the snapshots, and decides which ones to keep.

use crate::metrics::ServiceMetrics;
use quorate_cluster::SnapshotDir;
use quorate_manifest::manifest::SnapshotSchedule;
use quorate_manifest::text::plain;
use quorate_model::resource::ResourceId;
use quorate_operations::backup::{self, EtcdBackups, SnapshotError};
use quorate_operations::world::RealWorld;
use quorate_operations::{Messages, snapshot_dir};
use quorate_state::StateStore;
use std::net::Ipv4Addr;
use std::path::{Path, PathBuf};
use std::time::{Duration, Instant, SystemTime};

/// How often to check whether a snapshot is due.
const DUE_CHECK_INTERVAL: Duration = Duration::from_secs(10);
/// The pause after a failed snapshot, unless the schedule's interval is shorter.
const RETRY_AFTER: Duration = Duration::from_secs(300);

/// Takes snapshots when they are due. Never returns.
pub(crate) async fn take_when_due(
    world: &RealWorld,
    state_dir: &Path,
    local_dir: &Path,
    metrics: &ServiceMetrics,
    messages: Messages,
) {
    let kubernetes = world.manifest.spec.kubernetes.as_ref();
    let schedule = kubernetes.map(|kubernetes| kubernetes.etcd.snapshots);
    let (Some(cluster), Some(schedule)) = (&world.cluster, schedule) else {
        return std::future::pending().await;
    };
    let period = Duration::from_nanos(schedule.every.0.0);
    let name = &world.manifest.metadata.name;
    let path = snapshot_dir::claim(local_dir, world.uid);
    let dir = SnapshotDir::new(path, snapshot_dir::keep_count(&world.manifest));
    let mut failed_at = None;
    let mut uploads = BackupUploads::new(world, messages);
    loop {
        let newest = dir.newest(name).ok().flatten().map(SystemTime::from);
        metrics.set_snapshot_time(newest);
        let now = SystemTime::now();
        // Until an observation has shown etcd members, there is nothing to snapshot.
        if metrics.has_observed_cluster() && is_due(&schedule, newest, failed_at, now) {
            let taken = match addresses(world, state_dir) {
                Ok(addresses) => cluster.snapshot(&addresses, &dir).await.map_err(Into::into),
                Err(why) => Err(why),
            };
            metrics.record_snapshot(taken.as_ref().ok().map(|taken| taken.bytes));
            failed_at = taken.as_ref().err().map(|_| now);
            if let Err(why) = taken {
                let retry_secs = RETRY_AFTER.min(period).as_secs();
                let text = format!(
                    "the etcd snapshot failed: {}; retrying in {retry_secs} s\n",
                    plain(&why.to_string())
                );
                messages.write(&text);
            }
        }
        if let Some(uploads) = &mut uploads
            && metrics.has_observed_cluster()
        {
            uploads
                .upload_newest(world, state_dir, &dir, metrics, messages)
                .await;
        }
        tokio::time::sleep(DUE_CHECK_INTERVAL).await;
    }
}

fn addresses(
    world: &RealWorld,
    state_dir: &Path,
) -> Result<Vec<(ResourceId, Ipv4Addr)>, SnapshotError> {
    let store = StateStore::open_read_only(state_dir)?;
    Ok(world.addresses(&store))
}

/// Uploads new snapshots, including those that were taken before a membership change.
struct BackupUploads {
    backups: EtcdBackups,
    /// The last snapshot that was uploaded.
    uploaded: Option<PathBuf>,
    failed_at: Option<Instant>,
}

impl BackupUploads {
    /// Returns `None` if the manifest configures no backups, or if they cannot be set up.
    fn new(world: &RealWorld, messages: Messages) -> Option<Self> {
        match EtcdBackups::of(&world.manifest, world.uid, messages) {
            Ok(backups) => backups.map(|backups| Self {
                backups,
                uploaded: None,
                failed_at: None,
            }),
            Err(why) => {
                let text = format!(
                    "etcd snapshots are not backed up: {}\n",
                    plain(&why.to_string())
                );
                messages.write(&text);
                None
            }
        }
    }

    async fn upload_newest(
        &mut self,
        world: &RealWorld,
        state_dir: &Path,
        dir: &SnapshotDir,
        metrics: &ServiceMetrics,
        messages: Messages,
    ) {
        let Some(cluster) = &world.cluster else {
            return;
        };
        let is_backing_off = self.failed_at.is_some_and(|at| at.elapsed() < RETRY_AFTER);
        let newest = backup::newest_snapshot(dir, &world.manifest.metadata.name);
        if is_backing_off || newest == self.uploaded {
            return;
        }
        let taken_at = dir.newest(&world.manifest.metadata.name).ok().flatten();
        let uploaded = match addresses(world, state_dir) {
            Ok(addresses) => self.backups.upload_newest(cluster, &addresses, dir).await,
            Err(why) => Err(why),
        };
        match uploaded {
            Ok(uploaded) => {
                (self.uploaded, self.failed_at) = (uploaded, None);
                metrics.set_backup_time(taken_at.map(SystemTime::from));
            }
            Err(why) => {
                self.failed_at = Some(Instant::now());
                let retry_secs = RETRY_AFTER.as_secs();
                messages.write(&format!(
                    "the etcd backup failed: {}; retrying in {retry_secs} s\n",
                    plain(&why.to_string())
                ));
            }
        }
    }
}

fn is_due(
    schedule: &SnapshotSchedule,
    newest: Option<SystemTime>,
    failed_at: Option<SystemTime>,
    now: SystemTime,
) -> bool {
    let period = Duration::from_nanos(schedule.every.0.0);
    // After the clock was set back, the newest snapshot may have a time in the future. This must not block new
    // snapshots forever.
    let has_elapsed = |since: Option<SystemTime>, interval: Duration| {
        since.is_none_or(|since| now.duration_since(since).is_ok_and(|age| age >= interval))
            || since.is_some_and(|since| since > now + period)
    };
    !period.is_zero()
        && has_elapsed(newest, period)
        && has_elapsed(failed_at, RETRY_AFTER.min(period))
}

#[cfg(test)]
mod tests {
    use super::*;
    use quorate_manifest::time::Span;
    use quorate_manifest::units::Duration as Wanted;

    #[test]
    fn is_due_when_the_last_snapshot_is_old_enough() {
        let schedule = |period| SnapshotSchedule {
            every: Wanted(Span::from_secs(period)),
            keep: 3,
        };
        let now = SystemTime::UNIX_EPOCH + Duration::from_secs(1_795_305_600);
        let ago = |secs| Some(now - Duration::from_secs(secs));
        for (period, newest, failed_at, due) in [
            (3_600, None, None, true),
            (3_600, ago(3_599), None, false),
            (3_600, ago(3_600), None, true),
            (3_600, ago(9_999), ago(299), false),
            (3_600, ago(9_999), ago(300), true),
            (60, ago(70), ago(59), false),
            (60, ago(70), ago(60), true),
            (0, None, None, false),
            (3_600, Some(now + Duration::from_secs(60)), None, false),
            (3_600, Some(now + Duration::from_secs(3_601)), None, true),
        ] {
            let found = is_due(&schedule(period), newest, failed_at, now);
            assert_eq!(found, due, "{period} {newest:?} {failed_at:?}");
        }
    }
}
