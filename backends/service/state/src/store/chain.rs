//! The chain of checksums over the entries of the journal.

use quorate_model::random::hash_name;

/// The end of a journal.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) struct JournalTip {
    /// The number of entries.
    pub(super) length: u64,
    /// The checksum of the last entry.
    pub(super) chain: u64,
}

impl JournalTip {
    pub(super) fn empty(lineage: &str) -> Self {
        Self {
            length: 0,
            chain: chain_start(lineage),
        }
    }

    /// The end of the journal after `entry` is appended.
    pub(super) fn next(self, entry: &str) -> Self {
        Self {
            length: self.length + 1,
            chain: hash_name(&format!("{:016x}{entry}", self.chain)),
        }
    }
}

/// The checksum before the first entry of a journal.
fn chain_start(lineage: &str) -> u64 {
    hash_name(lineage)
}
