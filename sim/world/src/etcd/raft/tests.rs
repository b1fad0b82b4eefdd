//! Tests of rules that whole-cluster runs do not exercise, because appends there always reach the end of the log.

use super::*;
use crate::etcd::log::{GENESIS, WriteId};
use crate::etcd::member_id::MemberSet;
use crate::etcd::safety::SafetyObserver;
use quorate_manifest::time::Time;
use quorate_model::random::Seed;

const ME: MemberId = MemberId(0);
const OLD_LEADER: MemberId = MemberId(1);
const THIRD: MemberId = MemberId(2);

fn member() -> (RaftMember, EntryTree) {
    let config = MemberConfig {
        voters: MemberSet::first(3),
        learners: MemberSet::NONE,
    };
    let settings = RaftSettings {
        timers: RaftTimers::etcd(10),
        pre_vote: false,
        check_quorum: true,
        always_reset_timer: true,
    };
    let draws = Seed(1).stream("m0", "test");
    (
        RaftMember::new(ME, settings, config, draws),
        EntryTree::new(config),
    )
}

/// Delivers one write from the leader of term 1, with the commit index `commit`.
fn deliver_one_entry(
    member: &mut RaftMember,
    entries: &mut EntryTree,
    commit: LogIndex,
) -> Vec<RaftMessage> {
    let tip = entries.add_child(GENESIS, 1, EntryPayload::Write(WriteId::new(1)), OLD_LEADER);
    let append = RaftMessage {
        from: OLD_LEADER,
        to: ME,
        term: 1,
        body: RaftMessageBody::Append {
            prev: 0,
            prev_term: 0,
            commit,
            tip: Some(tip),
        },
    };
    let mut out = Vec::new();
    member.step(&append, entries, &mut out);
    out
}

#[test]
fn entry_of_an_old_term_is_not_committed_by_counting() {
    let (mut member, mut entries) = member();
    let mut out = deliver_one_entry(&mut member, &mut entries, 0);
    let written = member.state_to_write();
    member.mark_persisted(&written, &mut entries, &mut out);
    while member.role() != RaftRole::Candidate {
        member.tick(&mut entries, &mut out);
    }
    let response = |body| RaftMessage {
        from: THIRD,
        to: ME,
        term: 2,
        body,
    };
    let vote = response(RaftMessageBody::VoteResponse { granted: true });
    member.step(&vote, &mut entries, &mut out);
    assert_eq!(member.role(), RaftRole::Leader);
    let written = member.state_to_write();
    member.mark_persisted(&written, &mut entries, &mut out);
    // A majority has entry 1, from term 1; only entry 2, from this term, may commit both.
    for (last, committed) in [(1, 0), (2, 2)] {
        let appended = response(RaftMessageBody::AppendResponse { last });
        member.step(&appended, &mut entries, &mut out);
        assert_eq!(member.committed(), committed);
    }
}

#[test]
fn apply_waits_for_the_disk() {
    let (mut member, mut entries) = member();
    let mut out = deliver_one_entry(&mut member, &mut entries, 1);
    assert_eq!(member.committed(), 1);
    assert!(member.needs_sync() && member.apply_next(&mut entries, &mut out).is_none());
    let written = member.state_to_write();
    member.mark_persisted(&written, &mut entries, &mut out);
    assert!(!member.needs_sync() && member.apply_next(&mut entries, &mut out).is_some());
}

#[test]
fn commit_beyond_the_log_marks_it_corrupt() {
    let (mut member, mut entries) = member();
    let mut out = Vec::new();
    let heartbeat = RaftMessage {
        from: OLD_LEADER,
        to: ME,
        term: 1,
        body: RaftMessageBody::Heartbeat { commit: 5 },
    };
    member.step(&heartbeat, &mut entries, &mut out);
    assert_eq!(
        member.corrupt_log(),
        Some(CorruptLog { commit: 5, last: 0 })
    );
    assert!(out.is_empty());
}

#[test]
fn leader_needs_entries_acknowledged_before_any_later_term_started() {
    let (mut empty, entries) = member();
    let mut leads = |observer: &mut SafetyObserver, term| {
        let durable = DurableState {
            term,
            ..DurableState::EMPTY
        };
        empty.restart(&durable, &entries);
        let known = observer.violations().len();
        observer.record_leader(Time::ZERO, &empty, &entries);
        observer.violations().len() == known
    };
    let mut observer = SafetyObserver::default();
    assert!(leads(&mut observer, 3));
    observer.acknowledge(1);
    assert!(leads(&mut observer, 2), "late votes have elected it");
    assert!(!leads(&mut observer, 5));
    assert!(!leads(&mut observer, 4), "term 3 has committed the entry");
}
