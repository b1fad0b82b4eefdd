//! Stores snapshots of the whole file, and deletes old records.
//!
//! Readers do not need a record that is in a snapshot. An earlier holder may need it to find its next
//! number taken: it may have lost the lock by force, and not know it. But it trusts a free number only for
//! `LEASE` after its last record, and later looks for a newer snapshot as well. So a holder deletes nothing
//! until it has had the lock for `TAKEOVER`, which is longer.

use super::{SharedLog, number_of, snapshot_key};
use crate::shared::record::{self, LockTerm};
use crate::shared::requests::BucketRequests;
use quorate_bucket::ObjectError;

/// How many records may have to be read after a snapshot.
pub(super) const SNAPSHOT_EVERY: u64 = 32;
/// So many snapshots stay, and all records after the oldest of them: readers may be at work there. At
/// least 2, so that every deleted record is older than the newest snapshot.
const SNAPSHOTS_KEPT: usize = 3;
/// Enough to delete more than is added.
const DELETED_AT_ONCE: usize = 3 * SNAPSHOT_EVERY as usize;

impl SharedLog {
    /// Stores the whole file. If that fails, the next record tries again.
    pub(super) async fn keep_snapshot(&mut self, term: &LockTerm) {
        let number = self.next - 1;
        let record = record::encode(term, None, &self.file);
        let stored = self.requests.put(&snapshot_key(number), &record).await;
        if stored.is_err() {
            return;
        }
        self.kept = number;
        if (self.clock)() >= self.prunes_from {
            // Nobody waits for it: the next one deletes what is left.
            tokio::spawn(prune(self.requests.clone(), number));
        }
    }
}

/// Deletes what is not needed after the snapshot `kept`.
async fn prune(requests: BucketRequests, kept: u64) -> Result<(), ObjectError> {
    let snapshots = requests.list("snapshot/").await?;
    let records = requests.list("log/").await?;
    for key in unneeded(&snapshots, &records, kept) {
        requests.delete(&key).await?;
    }
    Ok(())
}

fn unneeded(snapshots: &[String], records: &[String], kept: u64) -> Vec<String> {
    let numbers = snapshots.iter().filter_map(|key| number_of(key));
    // Later ones are of a process that has taken over, and may have deleted less.
    let numbers: Vec<u64> = numbers.filter(|number| *number <= kept).collect();
    let Some(oldest) = numbers.iter().rev().nth(SNAPSHOTS_KEPT - 1).copied() else {
        return Vec::new();
    };
    let older = |key: &&String, than: u64| number_of(key).is_some_and(|number| number < than);
    let records = records.iter().filter(|key| older(key, oldest + 1));
    let snapshots = snapshots.iter().filter(|key| older(key, oldest));
    let all = records.take(DELETED_AT_ONCE).chain(snapshots);
    all.cloned().collect()
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::shared::log::log_key;

    #[test]
    fn unneeded_is_what_three_snapshots_have() {
        let keys = |key: fn(u64) -> String, numbers: &[u64]| -> Vec<String> {
            numbers.iter().map(|number| key(*number)).collect()
        };
        let records = keys(log_key, &[3, 10, 11, 20, 30, 31]);
        for (snapshots, kept, deleted) in [
            (&[20, 30][..], 30, [&[][..], &[]]),
            (&[10, 20, 30], 30, [&[3, 10], &[]]),
            (&[5, 10, 20, 30], 30, [&[3, 10], &[5]]),
            (&[5, 10, 20, 30], 20, [&[3], &[]]),
        ] {
            let found = unneeded(&keys(snapshot_key, snapshots), &records, kept);
            let [old_records, old_snapshots] = deleted;
            let expected = [
                keys(log_key, old_records),
                keys(snapshot_key, old_snapshots),
            ];
            assert_eq!(found, expected.concat(), "{snapshots:?}");
        }
        let foreign = ["snapshot/x".to_owned()];
        assert!(unneeded(&foreign, &records, 30).is_empty());
    }
}
