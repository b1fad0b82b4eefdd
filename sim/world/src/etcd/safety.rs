//! Checks raft's guarantees in every run: one leader in each term, equal committed prefixes, and no
//! acknowledged write lost.
//!
//! Must not influence the members. A violation is a value, so that a run ends with a verdict
//! instead of a panic.

use super::log::{EntryTree, LogIndex, Term};
use super::member_id::MemberId;
use super::raft::RaftMember;
use quorate_manifest::time::Time;
use std::collections::{BTreeMap, VecDeque};

/// A broken guarantee.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct SafetyViolation {
    /// When it was found.
    pub at: Time,
    /// The guarantee and the member that broke it, as text.
    pub text: String,
}

/// Checks raft's guarantees from what members do.
#[derive(Debug, Clone, Default)]
pub struct SafetyObserver {
    /// Each with the last position that was acknowledged when it began.
    leaders: BTreeMap<Term, (MemberId, LogIndex)>,
    /// Prefix hashes of committed entries, from position `base + 1` on.
    chosen: VecDeque<u64>,
    base: LogIndex,
    acknowledged: LogIndex,
    /// Positions of acknowledged writes, as far as a log still has them, and the number of earlier ones.
    writes: VecDeque<LogIndex>,
    earlier_writes: u64,
    violations: Vec<SafetyViolation>,
}

impl SafetyObserver {
    /// All violations, in order of time.
    #[must_use]
    pub fn violations(&self) -> &[SafetyViolation] {
        &self.violations
    }

    /// The last position known to be committed.
    #[must_use]
    pub fn committed(&self) -> LogIndex {
        self.base + self.chosen.len() as LogIndex
    }

    /// A client got an answer that its write at `index` is complete.
    pub fn acknowledge(&mut self, index: LogIndex) {
        self.acknowledged = self.acknowledged.max(index);
    }

    /// A client got an answer that its write at `index` is complete. It is counted.
    pub fn acknowledge_write(&mut self, index: LogIndex) {
        self.acknowledge(index);
        self.writes.push_back(index);
    }

    /// The number of acknowledged writes.
    #[must_use]
    pub fn acknowledged_writes(&self) -> u64 {
        self.earlier_writes + self.writes.len() as u64
    }

    /// The number of acknowledged writes after a position that a log still has.
    #[must_use]
    pub fn acknowledged_writes_after(&self, index: LogIndex) -> u64 {
        let later = self.writes.iter().filter(|write| **write > index);
        later.count() as u64
    }

    /// `member` became leader.
    pub fn leads(&mut self, at: Time, member: &RaftMember, entries: &EntryTree) {
        let (id, term) = (member.id(), member.term());
        let (first, _) = *self.leaders.entry(term).or_insert((id, self.acknowledged));
        if first != id {
            self.report(at, format!("two leaders in term {term}: {first} and {id}"));
        }
        // Late votes can make a leader after that of a later term. It need not know what that one has committed.
        let later = self.leaders.range(term + 1..).next();
        let acknowledged = later.map_or(self.acknowledged, |(_, (_, before))| *before);
        if acknowledged > member.log().last() {
            let last = member.log().last();
            self.report(
                at,
                format!(
                    "{id} leads term {term} with a log that ends at {last}, but {acknowledged} was \
                     acknowledged"
                ),
            );
        } else if !self.agrees(member, acknowledged, entries) {
            self.report(
                at,
                format!(
                    "{id} leads term {term} with another log up to {acknowledged} than was \
                     acknowledged"
                ),
            );
        }
    }

    /// `member` has committed everything up to its commit index. Returns whether that is new.
    pub fn commits(&mut self, at: Time, member: &RaftMember, entries: &EntryTree) -> bool {
        let (id, commit) = (member.id(), member.committed());
        if commit <= self.committed() {
            if !self.agrees(member, commit, entries) {
                self.report(
                    at,
                    format!("{id} committed another log up to {commit} than others"),
                );
            }
            return false;
        }
        if !self.agrees(member, self.committed(), entries) {
            let shared = self.committed();
            self.report(
                at,
                format!("{id} committed another log up to {shared} than others"),
            );
            return false;
        }
        for index in self.committed() + 1..=commit {
            match hash_at(member, index, entries) {
                Some(hash) => self.chosen.push_back(hash),
                None => {
                    // A snapshot of entries that no member was seen to commit.
                    self.report(
                        at,
                        format!("{id} holds a snapshot beyond what is committed"),
                    );
                    return false;
                }
            }
        }
        true
    }

    /// A member found committed entries missing from its own log.
    pub fn log_corrupted(&mut self, at: Time, member: &RaftMember) {
        if let Some(ruined) = member.corrupt_log() {
            let id = member.id();
            let (commit, last) = (ruined.commit, ruined.last);
            self.report(
                at,
                format!(
                    "{id} lost committed entries: it must commit {commit}, its log ends at {last}"
                ),
            );
        }
    }

    /// Frees prefixes that every log has compacted.
    pub fn release_before(&mut self, index: LogIndex) {
        while self.base < index && !self.chosen.is_empty() {
            self.chosen.pop_front();
            self.base += 1;
        }
        while self.writes.pop_front_if(|write| *write <= index).is_some() {
            self.earlier_writes += 1;
        }
    }

    /// Whether `member`'s log agrees with the committed entries up to `index`, as far as both still
    /// have them.
    fn agrees(&self, member: &RaftMember, index: LogIndex, entries: &EntryTree) -> bool {
        if index <= self.base {
            return true;
        }
        let chosen = self.chosen.get((index - self.base) as usize - 1);
        match (chosen, hash_at(member, index, entries)) {
            (Some(chosen), Some(held)) => *chosen == held,
            (None, _) | (_, None) => true,
        }
    }

    fn report(&mut self, at: Time, text: String) {
        self.violations.push(SafetyViolation { at, text });
    }
}

fn hash_at(member: &RaftMember, index: LogIndex, entries: &EntryTree) -> Option<u64> {
    Some(entries.get(member.log().id(index)?).hash)
}
