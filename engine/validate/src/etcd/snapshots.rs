//! Validates etcd snapshots and backups: their interval, retention, destination and encryption.

use quorate_manifest::diagnostic::{Finding, Path};
use quorate_manifest::manifest::{EtcdBackup, EtcdSettings, SnapshotSchedule};
use quorate_manifest::time::Span;

/// More frequent snapshots would keep etcd's disks busy all the time.
const SNAPSHOT_INTERVAL_MIN: Span = Span::from_secs(60);
/// The prefix `age1` plus 58 characters.
const AGE_KEY_LENGTH: usize = 62;

pub(super) fn validate(etcd: &EtcdSettings, path: &Path, found: &mut Vec<Finding>) {
    check_snapshots(etcd.snapshots, &path.field("snapshots"), found);
    if let Some(backup) = &etcd.backup {
        check_backup(backup, &path.field("backup"), found);
    }
}

fn check_backup(settings: &EtcdBackup, path: &Path, found: &mut Vec<Finding>) {
    let bucket = settings.to.strip_prefix("s3://").unwrap_or_default();
    if bucket.is_empty() || bucket.starts_with('/') {
        let message = format!("`{}` is not a bucket URL", settings.to);
        found.push(
            Finding::error("etcd-backup-place", &path.field("to"), message)
                .fix("write `s3://BUCKET/PREFIX`"),
        );
    }
    let is_public_key = |key: &String| {
        let is_key_byte = |byte: u8| byte.is_ascii_lowercase() || byte.is_ascii_digit();
        key.len() == AGE_KEY_LENGTH && key.starts_with("age1") && key.bytes().all(is_key_byte)
    };
    if settings.recipients.is_empty() || !settings.recipients.iter().all(is_public_key) {
        let message = "backups need valid age public keys as recipients";
        found.push(
            Finding::error("etcd-backup-recipients", &path.field("recipients"), message)
            .why("backups contain all secrets of the cluster, so they are always encrypted")
            .fix("run `age-keygen -o key.txt` and write the public key that it prints, `age1...`"),
        );
    }
    if settings.keep == 0 {
        let message = "no backup is kept";
        found.push(
            Finding::error("etcd-backup-none-kept", &path.field("keep"), message)
                .why("every backup would be deleted immediately")
                .fix("write how many to keep, like `30`, or remove `backup`"),
        );
    }
}

fn check_snapshots(schedule: SnapshotSchedule, path: &Path, found: &mut Vec<Finding>) {
    let interval = schedule.every.0;
    if interval > Span::ZERO && interval < SNAPSHOT_INTERVAL_MIN {
        let message = format!("a snapshot every {interval} is too often");
        found.push(
            Finding::error("etcd-snapshots-often", &path.field("every"), message)
                .why("each snapshot reads the whole database and is copied from the node")
                .fix("write `1m` or more, or `0s` for none"),
        );
    }
    if schedule.keep == 0 {
        let message = "no snapshot is kept";
        found.push(
            Finding::error("etcd-snapshots-none-kept", &path.field("keep"), message)
                .why("every snapshot would be deleted immediately")
                .fix(
                    "write how many to keep, like `14`; to turn snapshots off, write `every: 0s` \
                     instead",
                ),
        );
    }
}

#[cfg(test)]
pub(crate) mod tests {
    use crate::rule_cases::{RuleCase, assert_codes, case};
    use serde_json::json;

    const ETCD: &str = "kubernetes/etcd";
    const KEY: &str = "age1ql3z7hjy54pw3hyww5ayyfg7zqgvc7w3j2elw8zmrj2kg5sfn9aqmcac8p";

    fn backup(to: &str, recipient: &str, keep: u32) -> serde_json::Value {
        json!({"backup": {"to": to, "recipients": [recipient], "keep": keep}})
    }

    pub(crate) fn cases() -> Vec<RuleCase> {
        vec![
            case(
                "etcd-snapshots-often",
                ETCD,
                json!({"snapshots": {"every": "59s"}}),
            )
            .with_error(),
            case(
                "etcd-snapshots-none-kept",
                ETCD,
                json!({"snapshots": {"keep": 0}}),
            )
            .with_error(),
            case("etcd-backup-place", ETCD, backup("/srv/backup", KEY, 1)).with_error(),
            case("etcd-backup-place", ETCD, backup("s3://", KEY, 1)).with_error(),
            case(
                "etcd-backup-recipients",
                ETCD,
                backup("s3://b", "ssh-ed25519 A", 1),
            )
            .with_error(),
            case(
                "etcd-backup-recipients",
                ETCD,
                json!({"backup": {"to": "s3://b", "recipients": []}}),
            )
            .with_error(),
            case("etcd-backup-none-kept", ETCD, backup("s3://b", KEY, 0)).with_error(),
        ]
    }

    #[test]
    fn snapshots_accept_their_bounds() {
        assert_codes(vec![
            RuleCase::clean(ETCD, json!({"snapshots": {"every": "0s"}})),
            RuleCase::clean(ETCD, json!({"snapshots": {"every": "1m", "keep": 1}})),
            RuleCase::clean(ETCD, backup("s3://backup/shop", KEY, 1)),
        ]);
    }
}
