//! Tests of splicing and compacting logs, and of the hash and configuration that an entry derives from its ancestors.

use super::*;
use crate::etcd::member_id::{ConfigChange, MemberConfig, MemberId, MemberSet};

fn tree() -> EntryTree {
    EntryTree::new(MemberConfig {
        voters: MemberSet::first(3),
        learners: MemberSet::NONE,
    })
}

fn chain(entries: &mut EntryTree, from: EntryId, terms: &[Term]) -> Vec<EntryId> {
    let mut at = from;
    let mut add = |(i, &term): (usize, &Term)| {
        let write = EntryPayload::Write(WriteId::new(u64::MAX - i as u64));
        at = entries.add_child(at, term, write, MemberId(1));
        at
    };
    terms.iter().enumerate().map(&mut add).collect()
}

#[test]
fn splice_replaces_a_diverging_tail() {
    let mut entries = tree();
    let old = chain(&mut entries, GENESIS, &[1, 1, 2, 2]);
    let new = chain(&mut entries, old[1], &[3]);
    let mut log = RaftLog::default();
    assert_eq!(log.splice(&entries, 0, old[3], 0), Ok(0));
    assert_eq!((log.last(), log.last_term()), (4, 2));
    assert_eq!(log.splice(&entries, 2, new[0], 2), Ok(2));
    assert_eq!((log.last(), log.last_term(), log.tip()), (3, 3, new[0]));
    assert_eq!(
        log.splice(&entries, 0, old[1], 2),
        Ok(3),
        "an old message changes nothing"
    );
    assert_eq!(log.last(), 3);
    assert_eq!(
        log.splice(&entries, 2, old[3], 3),
        Err(SpliceError::Conflict),
        "what is committed stays"
    );
    let back = RaftLog::rebuild(&entries, old[0], new[0]);
    assert_eq!((back.base(), back.last(), back.term(2)), (1, 3, Some(1)));
}

#[test]
fn compact_keeps_the_term_at_the_base() {
    let mut entries = tree();
    let ids = chain(&mut entries, GENESIS, &[1, 1, 2, 3]);
    let mut log = RaftLog::default();
    assert_eq!(log.splice(&entries, 0, ids[3], 0), Ok(0));
    log.compact(3);
    assert_eq!((log.base(), log.term(3), log.term(2)), (3, Some(2), None));
    entries.release_before(log.oldest());
    assert_eq!(entries.count(), 2);
    assert!(entries.find(ids[1]).is_none());
    assert_eq!(log.last_at_most(4, 2), (3, 2));
}

#[test]
fn entry_hash_covers_the_whole_prefix() {
    let mut entries = tree();
    let a = chain(&mut entries, GENESIS, &[1, 1, 2]);
    let b = chain(&mut entries, GENESIS, &[1, 1, 2]);
    let c = chain(&mut entries, GENESIS, &[1, 2, 2]);
    assert_eq!(entries.get(a[2]).hash, entries.get(b[2]).hash);
    assert_ne!(entries.get(a[2]).hash, entries.get(c[2]).hash);
}

#[test]
fn config_follows_the_branch_of_an_entry() {
    let mut entries = tree();
    let add = EntryPayload::Change(ConfigChange::AddLearner(MemberId(3)));
    let with = entries.add_child(GENESIS, 1, add, MemberId(0));
    let without = entries.add_child(GENESIS, 2, EntryPayload::Empty, MemberId(1));
    assert_eq!(entries.config(with).learners.len(), 1);
    assert_eq!(entries.config(without).learners.len(), 0);
}
