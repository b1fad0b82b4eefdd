//! The tree of all entries of a run.

use crate::etcd::member_id::{ConfigChange, MemberConfig, MemberId};
use quorate_model::random::mix;
use std::num::NonZeroU32;

/// Raft's term.
pub type Term = u32;
/// A position in a log; 0 is the empty start.
pub type LogIndex = u32;

/// The ID of an entry. IDs are assigned in order of creation.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub struct EntryId(NonZeroU32);

/// The empty start of every log: index 0, term 0.
pub const GENESIS: EntryId = EntryId(NonZeroU32::MIN);

/// The number of a write, stored as two halves so that messages need no padding.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct WriteId([u32; 2]);

impl WriteId {
    /// The write with this number.
    #[must_use]
    pub const fn new(number: u64) -> Self {
        Self([number as u32, (number >> 32) as u32])
    }

    /// The number of the write.
    #[must_use]
    pub const fn number(self) -> u64 {
        self.0[0] as u64 | (self.0[1] as u64) << 32
    }
}

/// The content of an entry.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum EntryPayload {
    /// The empty entry with which a new leader commits the entries of earlier terms.
    Empty,
    /// A client's write.
    Write(WriteId),
    /// A configuration change, which takes effect once it is applied.
    Change(ConfigChange),
}

/// An entry of the log.
#[derive(Debug, Clone, Copy)]
pub struct RaftEntry {
    /// The entry's index in the log.
    pub index: LogIndex,
    /// The term of the leader that created the entry.
    pub term: Term,
    /// The entry's content.
    pub payload: EntryPayload,
    /// The member at which the entry was proposed.
    pub proposer: MemberId,
    /// The hash of this entry and all before it. Two hashes are equal if and only if the log prefixes are equal.
    pub hash: u64,
    pub(super) parent: Option<EntryId>,
    config_index: u16,
}

/// All entries of a run.
#[derive(Debug, Clone)]
pub struct EntryTree {
    first_id: u32,
    nodes: Vec<RaftEntry>,
    configs: Vec<MemberConfig>,
}

impl EntryTree {
    /// Creates a tree that contains only [`GENESIS`], with the initial configuration `config`.
    #[must_use]
    pub fn new(config: MemberConfig) -> Self {
        let genesis = RaftEntry {
            index: 0,
            term: 0,
            payload: EntryPayload::Empty,
            proposer: MemberId(0),
            hash: 0,
            parent: None,
            config_index: 0,
        };
        Self {
            first_id: GENESIS.0.get(),
            nodes: vec![genesis],
            configs: vec![config],
        }
    }

    /// The entry, unless [`Self::release_before`] has freed it.
    #[must_use]
    pub fn find(&self, id: EntryId) -> Option<&RaftEntry> {
        self.nodes
            .get(id.0.get().checked_sub(self.first_id)? as usize)
    }

    /// An entry that a log still needs.
    ///
    /// # Panics
    /// If the entry was released, which means that a log refers to an entry that it has compacted.
    #[must_use]
    pub fn get(&self, id: EntryId) -> &RaftEntry {
        self.find(id)
            .expect("an entry of a live log is never released")
    }

    /// The configuration once the log up to `id` is applied.
    #[must_use]
    pub fn config(&self, id: EntryId) -> MemberConfig {
        self.configs[self.get(id).config_index as usize]
    }

    #[cfg(test)]
    pub(crate) fn count(&self) -> usize {
        self.nodes.len()
    }

    /// Adds an entry after `parent`.
    pub fn add_child(
        &mut self,
        parent: EntryId,
        term: Term,
        payload: EntryPayload,
        proposer: MemberId,
    ) -> EntryId {
        let previous = *self.get(parent);
        assert!(previous.term <= term, "terms never fall along a log");
        let (payload_hash, config_index) = match payload {
            EntryPayload::Empty => (1, previous.config_index),
            EntryPayload::Write(write) => (mix(write.number()), previous.config_index),
            EntryPayload::Change(change) => (
                2 + u64::from(change.member().0),
                self.push_config(previous, change),
            ),
        };
        self.nodes.push(RaftEntry {
            index: previous.index + 1,
            term,
            payload,
            proposer,
            hash: mix(previous.hash ^ mix(payload_hash ^ u64::from(term).rotate_left(40))),
            parent: Some(parent),
            config_index,
        });
        let id = self.first_id + self.nodes.len() as u32 - 1;
        EntryId(NonZeroU32::new(id).expect("ids start at one and grow"))
    }

    fn push_config(&mut self, parent: RaftEntry, change: ConfigChange) -> u16 {
        let config = self.configs[parent.config_index as usize].with_change(change);
        self.configs.push(config);
        u16::try_from(self.configs.len() - 1).expect("fewer than 65,536 changes in a run")
    }

    /// Frees entries older than `id`, which no log refers to any more.
    pub fn release_before(&mut self, id: EntryId) {
        let older = id.0.get().saturating_sub(self.first_id);
        let freed = older.min(self.nodes.len() as u32 - 1);
        self.nodes.drain(..freed as usize);
        self.first_id += freed;
    }
}
