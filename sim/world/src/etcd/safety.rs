//! Checks raft's guarantees in every run: one leader in each term, equal committed prefixes, and no
//! acknowledged write lost.
//!
//! The checks never influence the members. A violation is recorded as a value, so that a run ends with a verdict
//! instead of a panic.

use super::log::{EntryTree, LogIndex, Term};
use super::member_id::MemberId;
use super::raft::RaftMember;
use quorate_manifest::time::Time;
use std::collections::{BTreeMap, VecDeque};

/// A violation of one of raft's safety guarantees.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct SafetyViolation {
    /// When the violation was detected.
    pub at: Time,
    /// The guarantee and the member that broke it, as text.
    pub text: String,
}

/// Checks raft's guarantees by observing the members.
#[derive(Debug, Clone, Default)]
pub struct SafetyObserver {
    /// The leader of each term, with the last index that was acknowledged when it was elected.
    leaders: BTreeMap<Term, (MemberId, LogIndex)>,
    /// Prefix hashes of committed entries, starting at index `base + 1`.
    committed_hashes: VecDeque<u64>,
    /// The index up to which the hashes were freed, because every log has compacted those entries.
    base: LogIndex,
    last_acked: LogIndex,
    /// The indices of acknowledged writes that some log still has. `earlier_writes` counts the others.
    writes: VecDeque<LogIndex>,
    earlier_writes: u64,
    violations: Vec<SafetyViolation>,
}

impl SafetyObserver {
    /// All violations, in chronological order.
    #[must_use]
    pub fn violations(&self) -> &[SafetyViolation] {
        &self.violations
    }

    /// The highest index that is known to be committed.
    #[must_use]
    pub fn committed(&self) -> LogIndex {
        self.base + self.committed_hashes.len() as LogIndex
    }

    /// Records that the entry at `index` was acknowledged to a client.
    pub fn acknowledge(&mut self, index: LogIndex) {
        self.last_acked = self.last_acked.max(index);
    }

    /// Like [`Self::acknowledge`], but also counts the entry as a write.
    pub fn acknowledge_write(&mut self, index: LogIndex) {
        self.acknowledge(index);
        self.writes.push_back(index);
    }

    /// The number of acknowledged writes.
    #[must_use]
    pub fn acknowledged_writes(&self) -> u64 {
        self.earlier_writes + self.writes.len() as u64
    }

    /// The number of acknowledged writes after `index`, which some log must still have.
    #[must_use]
    pub fn acknowledged_writes_after(&self, index: LogIndex) -> u64 {
        let later = self.writes.iter().filter(|write| **write > index);
        later.count() as u64
    }

    /// Records that `member` became leader, and checks that it is the only one and has all acknowledged entries.
    pub fn record_leader(&mut self, at: Time, member: &RaftMember, entries: &EntryTree) {
        let (id, term) = (member.id(), member.term());
        let (first_leader, _) = *self.leaders.entry(term).or_insert((id, self.last_acked));
        if first_leader != id {
            self.report(
                at,
                format!("two leaders in term {term}: {first_leader} and {id}"),
            );
        }
        // Late votes can elect a leader after a later term has one. The late leader may lack that term's commits.
        let later = self.leaders.range(term + 1..).next();
        let acknowledged = later.map_or(self.last_acked, |(_, (_, before))| *before);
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

    /// Records and checks `member`'s commit index. Returns whether it is a new maximum.
    pub fn record_commit(&mut self, at: Time, member: &RaftMember, entries: &EntryTree) -> bool {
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
                Some(hash) => self.committed_hashes.push_back(hash),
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

    /// Reports that a member found committed entries missing from its own log.
    pub fn report_corrupt_log(&mut self, at: Time, member: &RaftMember) {
        if let Some(corruption) = member.corrupt_log() {
            let id = member.id();
            let (commit, last) = (corruption.commit, corruption.last);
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
        while self.base < index && !self.committed_hashes.is_empty() {
            self.committed_hashes.pop_front();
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
        let expected = self.committed_hashes.get((index - self.base) as usize - 1);
        match (expected, hash_at(member, index, entries)) {
            (Some(expected), Some(actual)) => *expected == actual,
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
