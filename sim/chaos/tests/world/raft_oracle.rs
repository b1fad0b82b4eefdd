//! Compares our raft member with raft-rs (the crate `raft`, a port of etcd's library) step by step.
//!
//! Both get the same random schedule of ticks, deliveries, losses, slow disks, crashes, proposals,
//! changes of the configuration and leader transfers. After every step, role, term, vote, leader,
//! log and commit index must be equal, and so must every message. raft-rs draws its timeouts from a
//! thread-local generator, so it gets ours. Its vote messages also have commit hints, which etcd
//! does not know; the test removes them.

mod raft_rs;

use quorate_model::random::{Seed, SeededRng};
use quorate_world::etcd::log::{EntryPayload, EntryTree, WriteId};
use quorate_world::etcd::member_id::{ConfigChange, MemberConfig, MemberId, MemberSet};
use quorate_world::etcd::message::RaftMessage;
use quorate_world::etcd::raft::{DurableState, RaftMember, RaftRole, RaftSettings};
use quorate_world::etcd::version::RaftTimers;
use raft_rs::RaftRsMember;
use std::collections::VecDeque;

/// The same member in both implementations.
struct MemberPair {
    ours: RaftMember,
    out: Vec<RaftMessage>,
    durable: DurableState,
    theirs: RaftRsMember,
    /// Whether the member applied its own removal as leader. raft-rs panics if such a node continues, and etcd's server
    /// stops it. Here it no longer sends or receives messages.
    is_removed: bool,
}

struct Lockstep {
    pairs: Vec<MemberPair>,
    entries: EntryTree,
    /// The messages in flight, indexed by sender and receiver, in the order in which they were sent.
    wires: Vec<Vec<VecDeque<(RaftMessage, raft::eraftpb::Message)>>>,
    draws: SeededRng,
    writes: u64,
    trail: Vec<ScheduleStep>,
}

/// A step of the schedule: what happens, and to which two members.
type ScheduleStep = (u64, usize, usize);

/// Renders the last steps for an assertion message.
fn render_trail(trail: &[ScheduleStep]) -> String {
    let last = trail[trail.len().saturating_sub(40)..].iter();
    let last = last.map(|(kind, at, other)| format!("\n{kind} at {at}, {other}"));
    last.collect()
}

/// Counts what a run covered, so that a schedule without effect fails the test.
#[derive(Debug, Default, PartialEq, Eq)]
struct OracleCoverage {
    elections: u32,
    commits: u32,
    crashes: u32,
    changes: u32,
    transfers: u32,
    messages: u32,
}

impl Lockstep {
    fn new(seed: u64, voters: usize, tuning: RaftSettings) -> Self {
        let slots = voters + 2;
        let config = MemberConfig {
            voters: MemberSet::first(voters),
            learners: MemberSet::NONE,
        };
        let pair = |id: usize| {
            let known = if id < voters {
                config
            } else {
                MemberConfig::default()
            };
            let draws = Seed(seed).stream_of(id as u64, "time-out");
            let member = MemberId(id as u8);
            MemberPair {
                ours: RaftMember::new(member, tuning, known, draws),
                out: Vec::new(),
                durable: DurableState::EMPTY,
                theirs: RaftRsMember::new(member, tuning, known),
                is_removed: false,
            }
        };
        let mut lockstep = Self {
            pairs: (0..slots).map(pair).collect(),
            entries: EntryTree::new(config),
            wires: (0..slots)
                .map(|_| (0..slots).map(|_| VecDeque::new()).collect())
                .collect(),
            draws: Seed(seed).stream("schedule", "oracle"),
            writes: 0,
            trail: Vec::new(),
        };
        (0..slots).for_each(|at| lockstep.compare(at));
        lockstep
    }

    fn compare(&mut self, at: usize) {
        let MemberPair { ours, theirs, .. } = &mut self.pairs[at];
        theirs.impose_timeout(ours.timeout());
        let trail = &self.trail;
        assert!(
            ours.corrupt_log().is_none(),
            "ruined{}",
            render_trail(trail)
        );
        assert_eq!(
            raft_rs::state_of(ours, &self.entries),
            theirs.state(),
            "{}",
            render_trail(trail)
        );
    }

    fn flush(&mut self, at: usize) {
        let MemberPair {
            ours,
            out,
            durable,
            theirs,
            is_removed,
        } = &mut self.pairs[at];
        let mut sent = Vec::new();
        let written = ours.state_to_write();
        while ours.apply_next(&mut self.entries, out).is_some() {}
        ours.mark_persisted(&written, &mut self.entries, out);
        *durable = written;
        while ours.apply_next(&mut self.entries, out).is_some() {}
        if ours.role() == RaftRole::Leader && !ours.config().all().contains(ours.id()) {
            *is_removed = true;
            return;
        }
        theirs.flush(ours, &self.entries, &mut sent);
        out.sort_by_key(|message| message.to);
        sent.sort_by_key(|message| message.to);
        let compared = |m: &RaftMessage| raft_rs::show_ours(m, &self.entries);
        let ours_sent: Vec<_> = out.iter().map(compared).collect();
        let theirs_sent: Vec<_> = sent.iter().map(raft_rs::show_theirs).collect();
        assert_eq!(ours_sent, theirs_sent, "{}", render_trail(&self.trail));
        for (mine, other) in out.drain(..).zip(sent) {
            self.wires[mine.from.index()][mine.to.index()].push_back((mine, other));
        }
    }

    fn step(&mut self, reached: &mut OracleCoverage) {
        let n = self.pairs.len() as u64;
        let at = self.draws.below(n) as usize;
        let other = self.draws.below(n) as usize;
        let kind = self.draws.below(1000);
        if self.pairs[at].is_removed {
            return;
        }
        let before = (self.pairs[at].ours.role(), self.pairs[at].ours.committed());
        self.trail.push((kind, at, other));
        let pair = &mut self.pairs[at];
        match kind {
            0..150 => {
                pair.ours.tick(&mut self.entries, &mut pair.out);
                pair.theirs.tick();
            }
            150..450 => self.flush(at),
            450..900 => self.deliver(other, at, kind < 890, reached),
            900..960 => {
                self.writes += 1;
                let payload = EntryPayload::Write(WriteId::new(self.writes));
                let ours = pair.ours.propose(payload, &mut self.entries, &mut pair.out);
                assert_eq!(ours.is_ok(), pair.theirs.propose(self.writes));
            }
            960..972 => self.change(at, other, reached),
            972..980 => {
                let to = MemberId(other as u8);
                // raft-rs also forwards the request, but etcd's server sends it only to the leader.
                if pair.ours.role() == RaftRole::Leader && pair.ours.config().voters.contains(to) {
                    pair.ours.transfer(to, &self.entries, &mut pair.out);
                    pair.theirs.transfer(to);
                    reached.transfers += 1;
                }
            }
            980..996 => {
                pair.ours.report_unreachable(MemberId(other as u8));
                pair.theirs.unreachable(MemberId(other as u8));
            }
            _ => self.crash(at, reached),
        }
        if self.pairs[at].is_removed {
            return;
        }
        self.compare(at);
        let after = &self.pairs[at].ours;
        reached.elections +=
            u32::from(before.0 != after.role() && after.role() == RaftRole::Leader);
        reached.commits += u32::from(after.committed() > before.1);
    }

    fn deliver(&mut self, from: usize, to: usize, arrives: bool, reached: &mut OracleCoverage) {
        let n = self.wires.len();
        let mut senders = (0..n).map(|i| (from + i) % n);
        let Some(from) = senders.find(|&from| !self.wires[from][to].is_empty()) else {
            return;
        };
        let (mine, other) = self.wires[from][to].pop_front().expect("it is not empty");
        if arrives {
            reached.messages += 1;
            let pair = &mut self.pairs[to];
            pair.ours.step(&mine, &mut self.entries, &mut pair.out);
            pair.theirs.step(other);
        }
    }

    fn change(&mut self, at: usize, of: usize, reached: &mut OracleCoverage) {
        let member = MemberId(of as u8);
        let config = self.pairs[at].ours.config();
        if self.pairs[of].is_removed {
            return;
        }
        let change = if config.learners.contains(member) {
            ConfigChange::Promote(member)
        } else if !config.voters.contains(member) {
            [
                ConfigChange::AddLearner(member),
                ConfigChange::AddVoter(member),
            ][self.draws.below(2) as usize]
        } else if config.voters.len() > 2 {
            ConfigChange::Remove(member)
        } else {
            return;
        };
        let pair = &mut self.pairs[at];
        let payload = EntryPayload::Change(change);
        let ours = pair.ours.propose(payload, &mut self.entries, &mut pair.out);
        assert_eq!(ours.is_ok(), pair.theirs.propose_change(change));
        reached.changes += u32::from(ours.is_ok() && pair.ours.role() == RaftRole::Leader);
    }

    fn crash(&mut self, at: usize, reached: &mut OracleCoverage) {
        reached.crashes += 1;
        let pair = &mut self.pairs[at];
        pair.out.clear();
        pair.ours.restart(&pair.durable, &self.entries);
        pair.theirs.restart(&pair.durable, pair.ours.config());
        for wires in &mut self.wires {
            wires[at].clear();
        }
    }
}

/// A setting to compare: its name, pre-vote, the lease, and the number of voters.
type OracleSetting = (&'static str, bool, bool, usize);

const PRE_VOTE: OracleSetting = ("3.5", true, true, 3);
const LEASE: OracleSetting = ("3.4", false, true, 3);
const FIVE: OracleSetting = ("3.5 of five", true, true, 5);
const PLAIN: OracleSetting = ("plain", false, false, 3);

/// The number of schedules in a normal test, and in the ignored test.
const SCHEDULES: u32 = 10;
const MORE_SCHEDULES: u32 = 30;

fn compare((name, pre_vote, check_quorum, voters): OracleSetting, schedules: u32) {
    let tuning = RaftSettings {
        timers: RaftTimers::etcd(10),
        pre_vote,
        check_quorum,
        always_reset_timer: true,
    };
    let mut total = OracleCoverage::default();
    for seed in 0..schedules {
        let mut lockstep = Lockstep::new(seed.into(), voters, tuning);
        for _ in 0..20_000 {
            lockstep.step(&mut total);
        }
    }
    println!("{name}: {total:?}");
    let least = |of_30: u32| of_30 * schedules / 30;
    let enough = total.elections > least(200)
        && total.commits > least(3_000)
        && total.crashes > least(1_000)
        && total.changes > least(60)
        && total.transfers > least(60);
    assert!(enough, "{name}: {total:?}");
}

#[test]
fn three_voters_with_lease_and_pre_vote_match_raft_rs() {
    compare(PRE_VOTE, SCHEDULES);
}

#[test]
fn three_voters_with_lease_match_raft_rs() {
    compare(LEASE, SCHEDULES);
}

#[test]
fn five_voters_with_lease_and_pre_vote_match_raft_rs() {
    compare(FIVE, SCHEDULES);
}

#[test]
fn raft_without_lease_and_pre_vote_matches_raft_rs() {
    compare(PLAIN, SCHEDULES);
}

#[test]
#[ignore = "needs half a minute: more schedules"]
fn more_schedules_match_raft_rs() {
    for setting in [PRE_VOTE, LEASE, FIVE, PLAIN] {
        compare(setting, MORE_SCHEDULES);
    }
}
