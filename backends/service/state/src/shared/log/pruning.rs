//! Stores snapshots of the whole file, and deletes old records.
//!
//! Readers do not need a record that is in a snapshot. But an earlier holder may have lost the lock by force without
//! knowing, and notices only when it finds its next record number taken. That holder trusts a free number only for
//! `LEASE_DURATION` after its last record, and later also looks for a newer snapshot. So a new holder deletes nothing
//! until it has held the lock for `TAKEOVER_DELAY`, which is longer.

use super::{SharedLog, number_of, snapshot_key};
use crate::shared::background::BucketRequests;
use crate::shared::record::{self, LockTerm};
use quorate_bucket::ObjectError;

/// The number of records after which a new snapshot is stored.
pub(super) const SNAPSHOT_EVERY: u64 = 32;
/// The number of snapshots to keep, with all records after the oldest, because readers may still use them. Must be at
/// least 2, so that every deleted record is older than the newest snapshot.
const SNAPSHOTS_KEPT: usize = 3;
/// The most records that one pass deletes. This is more than are added between passes.
const DELETES_MAX: usize = 3 * SNAPSHOT_EVERY as usize;

impl SharedLog {
    /// Stores a snapshot of the whole file. If that fails, the next append tries again.
    pub(super) async fn store_snapshot(&mut self, term: &LockTerm) {
        let number = self.next_index - 1;
        let record = record::encode(term, None, &self.file);
        let stored = self.requests.put(&snapshot_key(number), &record).await;
        if stored.is_err() {
            return;
        }
        self.snapshot_index = number;
        if (self.clock)() >= self.prunes_from {
            // The task is not awaited: the next pass deletes any leftovers.
            tokio::spawn(prune(self.requests.clone(), number));
        }
    }
}

/// Deletes the records and snapshots that are obsolete after the snapshot `newest`.
async fn prune(requests: BucketRequests, newest: u64) -> Result<(), ObjectError> {
    let snapshots = requests.list("snapshot/").await?;
    let records = requests.list("log/").await?;
    for key in obsolete_keys(&snapshots, &records, newest) {
        requests.delete(&key).await?;
    }
    Ok(())
}

fn obsolete_keys(snapshots: &[String], records: &[String], newest: u64) -> Vec<String> {
    let numbers = snapshots.iter().filter_map(|key| number_of(key));
    // Snapshots after `newest` come from a process that has taken over. They are ignored, because that process may
    // still keep the records before them.
    let numbers: Vec<u64> = numbers.filter(|number| *number <= newest).collect();
    let Some(oldest_kept) = numbers.iter().rev().nth(SNAPSHOTS_KEPT - 1).copied() else {
        return Vec::new();
    };
    let is_before = |key: &&String, limit: u64| number_of(key).is_some_and(|number| number < limit);
    let records = records.iter().filter(|key| is_before(key, oldest_kept + 1));
    let snapshots = snapshots.iter().filter(|key| is_before(key, oldest_kept));
    let obsolete = records.take(DELETES_MAX).chain(snapshots);
    obsolete.cloned().collect()
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::shared::log::log_key;

    #[test]
    fn pruning_keeps_three_snapshots_and_the_records_after_them() {
        let keys = |key: fn(u64) -> String, numbers: &[u64]| -> Vec<String> {
            numbers.iter().map(|number| key(*number)).collect()
        };
        let records = keys(log_key, &[3, 10, 11, 20, 30, 31]);
        for (snapshots, newest, deleted) in [
            (&[20, 30][..], 30, [&[][..], &[]]),
            (&[10, 20, 30], 30, [&[3, 10], &[]]),
            (&[5, 10, 20, 30], 30, [&[3, 10], &[5]]),
            (&[5, 10, 20, 30], 20, [&[3], &[]]),
        ] {
            let found = obsolete_keys(&keys(snapshot_key, snapshots), &records, newest);
            let [old_records, old_snapshots] = deleted;
            let expected = [
                keys(log_key, old_records),
                keys(snapshot_key, old_snapshots),
            ];
            assert_eq!(found, expected.concat(), "{snapshots:?}");
        }
        let foreign = ["snapshot/x".to_owned()];
        assert!(obsolete_keys(&foreign, &records, 30).is_empty());
    }
}
