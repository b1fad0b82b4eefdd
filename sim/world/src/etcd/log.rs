//! Log entries and the logs of members.
//!
//! All entries of a run are in one tree. Each entry refers to its predecessor, so the last entry identifies the whole
//! log, and a message with entries carries only one ID. A member's log is a path in that tree. This module does not
//! depend on elections or messages.

mod entries;
#[cfg(test)]
mod tests;

pub use entries::{EntryId, EntryPayload, EntryTree, GENESIS, LogIndex, RaftEntry, Term, WriteId};

/// Why a log cannot accept a leader's entries.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum SpliceError {
    /// The entries were already freed from the tree, because the message is very old.
    Released,
    /// The entries conflict with entries that this member has committed.
    Conflict,
}

/// One member's log, from its base (the last compacted entry, of which only the term is kept) to its last entry.
#[derive(Debug, Clone)]
pub struct RaftLog {
    base: LogIndex,
    /// The index of the last entry in `path`, cached because nearly every step needs it.
    last: LogIndex,
    /// The ID and the term of each entry, from `base` to `last`.
    path: Vec<(EntryId, Term)>,
}

impl Default for RaftLog {
    fn default() -> Self {
        Self {
            base: 0,
            last: 0,
            path: vec![(GENESIS, 0)],
        }
    }
}

impl RaftLog {
    /// The last compacted index.
    #[must_use]
    pub fn base(&self) -> LogIndex {
        self.base
    }

    /// The index of the last entry.
    #[must_use]
    pub fn last(&self) -> LogIndex {
        self.last
    }

    /// Term of the last entry.
    #[must_use]
    pub fn last_term(&self) -> Term {
        self.path[self.path.len() - 1].1
    }

    /// The last entry, which identifies the whole log.
    #[must_use]
    pub fn tip(&self) -> EntryId {
        self.path[self.path.len() - 1].0
    }

    /// The oldest entry that the log still refers to.
    #[must_use]
    pub fn oldest(&self) -> EntryId {
        self.path[0].0
    }

    /// The entry at `index`, if that is between the base and the last entry.
    #[must_use]
    pub fn id(&self, index: LogIndex) -> Option<EntryId> {
        Some(self.path.get(index.checked_sub(self.base)? as usize)?.0)
    }

    /// The term at `index`, if that is between the base and the last entry.
    #[must_use]
    pub fn term(&self, index: LogIndex) -> Option<Term> {
        Some(self.path.get(index.checked_sub(self.base)? as usize)?.1)
    }

    /// Whether a log with this last index and term is at least as up to date as this log (Raft paper, 5.4.1).
    #[must_use]
    pub fn is_matched_by(&self, last: LogIndex, last_term: Term) -> bool {
        (last_term, last) >= (self.last_term(), self.last())
    }

    /// Adds one entry at the end.
    pub fn push(&mut self, id: EntryId, term: Term) {
        assert!(term >= self.last_term(), "terms never fall along a log");
        self.path.push((id, term));
        self.last += 1;
    }

    /// Replaces the entries after `prev`, which both logs share, with the path that ends in `tip`. Equal entries stay,
    /// so an old message never shortens the log. Returns the last unchanged index.
    ///
    /// # Errors
    /// [`SpliceError`]; the log stays as it was.
    #[inline(always)]
    pub fn splice(
        &mut self,
        entries: &EntryTree,
        prev: LogIndex,
        tip: EntryId,
        committed: LogIndex,
    ) -> Result<LogIndex, SpliceError> {
        let entry = entries.find(tip).ok_or(SpliceError::Released)?;
        if entry.parent == Some(self.tip()) {
            // The most frequent case: one more entry.
            let last_unchanged = self.last();
            self.push(tip, entry.term);
            return Ok(last_unchanged);
        }
        self.replace_end(entries, prev, tip, committed)
    }

    #[inline(never)]
    fn replace_end(
        &mut self,
        entries: &EntryTree,
        prev: LogIndex,
        tip: EntryId,
        committed: LogIndex,
    ) -> Result<LogIndex, SpliceError> {
        let mut new_entries = Vec::new();
        let mut cursor = Some(tip);
        let last_common = loop {
            let id = cursor.ok_or(SpliceError::Released)?;
            let entry = entries.find(id).ok_or(SpliceError::Released)?;
            if self.id(entry.index) == Some(id) || entry.index <= prev {
                break entry.index;
            }
            new_entries.push((id, entry.term));
            cursor = entry.parent;
        };
        if new_entries.is_empty() {
            return Ok(self.last());
        }
        if last_common < committed {
            return Err(SpliceError::Conflict);
        }
        self.path.truncate((last_common - self.base) as usize + 1);
        self.last = last_common + new_entries.len() as LogIndex;
        self.path.extend(new_entries.into_iter().rev());
        Ok(last_common)
    }

    /// The last index at or before `index` whose term is at most `term`, and its term.
    #[must_use]
    pub fn last_at_most(&self, index: LogIndex, term: Term) -> (LogIndex, Term) {
        let mut at = index.min(self.last());
        loop {
            match self.term(at) {
                Some(found) if found > term && at > self.base => at -= 1,
                Some(found) => return (at, found),
                None => return (self.base, self.path[0].1),
            }
        }
    }

    /// Compacts the log before `index`, whose term is kept.
    pub fn compact(&mut self, index: LogIndex) {
        assert!(index <= self.last(), "compacted beyond the end");
        self.path.drain(..index.saturating_sub(self.base) as usize);
        self.base = self.base.max(index);
    }

    /// Replaces the whole log by a snapshot that ends in `tip`.
    pub fn restore(&mut self, entries: &EntryTree, tip: EntryId) {
        let entry = entries.get(tip);
        (self.base, self.last) = (entry.index, entry.index);
        self.path.clear();
        self.path.push((tip, entry.term));
    }

    /// Reads a log back from disk: from `oldest`, which becomes the base, to `tip`.
    #[must_use]
    pub fn rebuild(entries: &EntryTree, oldest: EntryId, tip: EntryId) -> Self {
        if tip == GENESIS {
            return Self::default();
        }
        let (base, last) = (entries.get(oldest).index, entries.get(tip).index);
        let mut path = Vec::new();
        let mut cursor = Some(tip);
        loop {
            let id = cursor.expect("the oldest entry is an ancestor of the newest");
            let entry = entries.get(id);
            path.push((id, entry.term));
            if id == oldest {
                path.reverse();
                return Self { base, last, path };
            }
            cursor = entry.parent;
        }
    }
}
