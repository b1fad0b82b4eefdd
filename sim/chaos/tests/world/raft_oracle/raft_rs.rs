//! A raft-rs node with its own storage, and the conversions to compare it with our member.

use quorate_world::etcd::log::{EntryId, EntryPayload, EntryTree, GENESIS};
use quorate_world::etcd::member_id::{ConfigChange, MemberConfig as Membership, MemberId};
use quorate_world::etcd::message::{RaftMessage as Ours, RaftMessageBody};
use quorate_world::etcd::raft::{DurableState, RaftMember, RaftRole, RaftSettings};
use raft::eraftpb::{ConfChange, ConfChangeType, ConfState, Entry, EntryType};
use raft::eraftpb::{Message, MessageType};
use raft::storage::MemStorage;
use raft::{Config, INVALID_ID, RawNode, StateRole};

pub(crate) struct RaftRsMember {
    node: RawNode<MemStorage>,
    config: Config,
}

/// The state that is compared after each step.
#[derive(Debug, PartialEq, Eq)]
pub(crate) struct ComparedState {
    role: &'static str,
    term: u64,
    vote: u64,
    leader: u64,
    committed: u64,
    applied: u64,
    last: (u64, u64),
    /// A bit set of members.
    voters: u64,
    learners: u64,
}

/// Returns a bit set of these member numbers.
fn bits(members: impl Iterator<Item = u64>) -> u64 {
    members.fold(0, |bits, number| bits | 1 << number)
}

/// A message in a form that is common to both implementations.
#[derive(Debug, PartialEq, Eq)]
pub(crate) struct ComparedMessage {
    from: u64,
    to: u64,
    kind: MessageType,
    term: u64,
    index: u64,
    log_term: u64,
    commit: u64,
    reject: bool,
    hint: u64,
    last: u64,
}

fn number(member: MemberId) -> u64 {
    u64::from(member.0) + 1
}

fn conf_state(config: Membership) -> ConfState {
    let voters: Vec<u64> = config.voters.map(number).collect();
    let learners: Vec<u64> = config.learners.map(number).collect();
    ConfState::from((voters, learners))
}

fn conf_change(change: ConfigChange) -> ConfChange {
    let mut cc = ConfChange {
        node_id: number(change.member()),
        ..ConfChange::default()
    };
    cc.set_change_type(match change {
        ConfigChange::AddLearner(_) => ConfChangeType::AddLearnerNode,
        ConfigChange::AddVoter(_) | ConfigChange::Promote(_) => ConfChangeType::AddNode,
        ConfigChange::Remove(_) => ConfChangeType::RemoveNode,
    });
    cc
}

fn null_logger() -> slog::Logger {
    slog::Logger::root(slog::Discard, slog::o!())
}

impl RaftRsMember {
    pub(crate) fn new(id: MemberId, tuning: RaftSettings, known: Membership) -> Self {
        let config = Config {
            id: number(id),
            election_tick: tuning.timers.election as usize,
            heartbeat_tick: tuning.timers.heartbeat as usize,
            min_election_tick: tuning.timers.shortest as usize,
            max_election_tick: tuning.timers.longest as usize + 1,
            max_size_per_msg: raft::NO_LIMIT,
            max_inflight_msgs: 1 << 14,
            check_quorum: tuning.check_quorum,
            pre_vote: tuning.pre_vote,
            ..Config::default()
        };
        let storage = MemStorage::new();
        storage.wl().set_conf_state(conf_state(known));
        let node = RawNode::new(&config, storage, &null_logger()).expect("a valid configuration");
        Self { node, config }
    }

    pub(crate) fn impose_timeout(&mut self, ticks: u32) {
        self.node
            .raft
            .set_randomized_election_timeout(ticks as usize);
    }

    pub(crate) fn state(&self) -> ComparedState {
        let raft = &self.node.raft;
        let log = &raft.raft_log;
        let conf = raft.prs().conf();
        ComparedState {
            role: match raft.state {
                StateRole::Follower => "follower",
                StateRole::PreCandidate => "pre-candidate",
                StateRole::Candidate => "candidate",
                StateRole::Leader => "leader",
            },
            term: raft.term,
            vote: raft.vote,
            leader: raft.leader_id,
            committed: log.committed,
            applied: log.applied,
            last: (log.last_index(), log.last_term()),
            voters: bits(conf.voters().ids().iter()),
            learners: bits(conf.learners().iter().copied()),
        }
    }

    pub(crate) fn tick(&mut self) {
        self.node.tick();
    }

    pub(crate) fn step(&mut self, message: Message) {
        // Errors occur for messages from non-members and for dropped proposals. The states are compared afterwards.
        let _: raft::Result<()> = self.node.step(message);
    }

    pub(crate) fn propose(&mut self, write: u64) -> bool {
        self.node
            .propose(Vec::new(), write.to_le_bytes().to_vec())
            .is_ok()
    }

    pub(crate) fn propose_change(&mut self, change: ConfigChange) -> bool {
        self.node
            .propose_conf_change(Vec::new(), conf_change(change))
            .is_ok()
    }

    pub(crate) fn transfer(&mut self, to: MemberId) {
        self.node.transfer_leader(number(to));
    }

    pub(crate) fn unreachable(&mut self, to: MemberId) {
        self.node.report_unreachable(number(to));
    }

    /// Writes, sends and applies everything that is ready. The content of a configuration change is read from our
    /// member's log, which is identical.
    pub(crate) fn flush(
        &mut self,
        ours: &RaftMember,
        entries: &EntryTree,
        sent: &mut Vec<Message>,
    ) {
        while self.node.has_ready() {
            let mut ready = self.node.ready();
            sent.extend(ready.take_messages());
            self.apply(ready.take_committed_entries(), ours, entries);
            {
                let mut disk = self.node.raft.raft_log.store.wl();
                disk.append(ready.entries())
                    .expect("entries follow the log");
                if let Some(hard_state) = ready.hs() {
                    disk.set_hardstate(hard_state.clone());
                }
            }
            sent.extend(ready.take_persisted_messages());
            let mut light = self.node.advance(ready);
            sent.extend(light.take_messages());
            self.apply(light.take_committed_entries(), ours, entries);
            self.node.advance_apply();
        }
        for message in sent {
            let votes = [
                MessageType::MsgRequestVote,
                MessageType::MsgRequestPreVote,
                MessageType::MsgRequestVoteResponse,
                MessageType::MsgRequestPreVoteResponse,
            ];
            if votes.contains(&message.get_msg_type()) {
                message.commit = 0;
                message.commit_term = 0;
            }
        }
    }

    fn apply(&mut self, committed: Vec<Entry>, ours: &RaftMember, entries: &EntryTree) {
        for entry in committed {
            if self.node.raft.prs().conf().voters().ids().is_empty() {
                // In etcd a cluster's first entries add its first members; our log starts after
                // them. A node that joins gets them before its first entry.
                for voter in entries.config(GENESIS).voters {
                    let joins = conf_change(ConfigChange::AddVoter(voter));
                    self.node.apply_conf_change(&joins).expect("applies");
                }
            }
            if entry.get_entry_type() == EntryType::EntryNormal {
                continue;
            }
            let id = ours
                .log()
                .id(entry.index as u32)
                .expect("our log holds it too");
            let EntryPayload::Change(change) = entries.get(id).payload else {
                panic!("our entry {} is no change", entry.index);
            };
            let mut change = conf_change(change);
            let before = ours.log().id(entry.index as u32 - 1);
            if before.map(|id| entries.config(id)) == Some(entries.config(id)) {
                change.node_id = INVALID_ID; // how etcd's server tells raft to change nothing
            }
            let state = self.node.apply_conf_change(&change).expect("applies");
            self.node.raft.raft_log.store.wl().set_conf_state(state);
        }
    }

    /// Starts a new node on the old storage, with the commit index of `durable`.
    pub(crate) fn restart(&mut self, durable: &DurableState, config: Membership) {
        let storage = self.node.raft.raft_log.store.clone();
        storage.wl().set_conf_state(conf_state(config));
        storage.wl().mut_hard_state().commit = u64::from(durable.commit);
        self.config.applied = u64::from(durable.commit);
        self.node = RawNode::new(&self.config, storage, &null_logger()).expect("restarts");
    }
}

pub(crate) fn state_of(member: &RaftMember, entries: &EntryTree) -> ComparedState {
    let config = member.config();
    let tip = entries.get(member.log().tip());
    ComparedState {
        role: match member.role() {
            RaftRole::Follower => "follower",
            RaftRole::PreCandidate => "pre-candidate",
            RaftRole::Candidate => "candidate",
            RaftRole::Leader => "leader",
        },
        term: u64::from(member.term()),
        vote: member.vote().map_or(INVALID_ID, number),
        leader: member.leader().map_or(INVALID_ID, number),
        committed: u64::from(member.committed()),
        applied: u64::from(member.applied()),
        last: (u64::from(tip.index), u64::from(tip.term)),
        voters: bits(config.voters.map(number)),
        learners: bits(config.learners.map(number)),
    }
}

pub(crate) fn show_theirs(message: &Message) -> ComparedMessage {
    let proposal = message.get_msg_type() == MessageType::MsgPropose;
    let empty = message.entries.is_empty() || proposal;
    let last = if empty {
        0
    } else {
        message.entries.last().map_or(0, |e| e.index)
    };
    // Unlike etcd's acknowledgements, those of raft-rs also carry the sender's commit index.
    let has_commit = matches!(
        message.get_msg_type(),
        MessageType::MsgAppend | MessageType::MsgHeartbeat
    );
    ComparedMessage {
        from: message.from,
        to: message.to,
        kind: message.get_msg_type(),
        term: message.term,
        index: message.index,
        log_term: message.log_term,
        commit: if has_commit { message.commit } else { 0 },
        reject: message.reject,
        hint: message.reject_hint,
        last,
    }
}

pub(crate) fn show_ours(message: &Ours, entries: &EntryTree) -> ComparedMessage {
    let blank = |kind| ComparedMessage {
        from: number(message.from),
        to: number(message.to),
        kind,
        term: u64::from(message.term),
        index: 0,
        log_term: 0,
        commit: 0,
        reject: false,
        hint: 0,
        last: 0,
    };
    let index_of = |tip: EntryId| u64::from(entries.get(tip).index);
    let with_index = |kind, last: u32, last_term: u32| ComparedMessage {
        index: u64::from(last),
        log_term: u64::from(last_term),
        ..blank(kind)
    };
    match message.body {
        RaftMessageBody::Heartbeat { commit } => ComparedMessage {
            commit: u64::from(commit),
            ..blank(MessageType::MsgHeartbeat)
        },
        RaftMessageBody::HeartbeatResponse => blank(MessageType::MsgHeartbeatResponse),
        RaftMessageBody::Append {
            prev,
            prev_term,
            commit,
            tip,
        } => ComparedMessage {
            commit: u64::from(commit),
            last: tip.map_or(0, index_of),
            ..with_index(MessageType::MsgAppend, prev, prev_term)
        },
        RaftMessageBody::AppendResponse { last } => {
            with_index(MessageType::MsgAppendResponse, last, 0)
        }
        RaftMessageBody::AppendRejection {
            prev,
            hint,
            hint_term,
        } => ComparedMessage {
            reject: true,
            hint: u64::from(hint),
            ..with_index(MessageType::MsgAppendResponse, prev, hint_term)
        },
        RaftMessageBody::Snapshot { .. } => blank(MessageType::MsgSnapshot),
        RaftMessageBody::Vote {
            last, last_term, ..
        } => with_index(MessageType::MsgRequestVote, last, last_term),
        RaftMessageBody::PreVote { last, last_term } => {
            with_index(MessageType::MsgRequestPreVote, last, last_term)
        }
        RaftMessageBody::VoteResponse { granted } => ComparedMessage {
            reject: !granted,
            ..blank(MessageType::MsgRequestVoteResponse)
        },
        RaftMessageBody::PreVoteResponse { granted } => ComparedMessage {
            reject: !granted,
            ..blank(MessageType::MsgRequestPreVoteResponse)
        },
        RaftMessageBody::TimeoutNow => blank(MessageType::MsgTimeoutNow),
        // raft-rs keeps the first sender of a forwarded proposal.
        RaftMessageBody::Propose { proposer, .. } => ComparedMessage {
            from: number(proposer),
            term: 0,
            ..blank(MessageType::MsgPropose)
        },
    }
}
