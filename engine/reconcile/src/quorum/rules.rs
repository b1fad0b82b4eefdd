//! The membership rules of etcd's own server, by version. Quorate's policy is in the parent module.
//!
//! Source: `server/etcdserver/server.go` (`mayAddMember`, `mayPromote`, `mayRemoveMember`) and
//! `api/membership/cluster.go` (`IsReadyTo...`), read at tags 3.5.29, 3.5.30, 3.6.10, 3.6.11 and 3.7.0, with strict
//! reconfiguration checking on, which is the default. A learner's progress (its log must reach 90 % of the leader's) is
//! known only to the leader and is not checked here.

use super::{MemberChange, MembershipRefusal};
use quorate_manifest::quorum::quorum;
use quorate_model::call::MemberView;
use quorate_model::etcd_version::AddRule;
use quorate_model::etcd_version::EtcdVersion;
use quorate_model::resource::ResourceId;

/// The state of the connection to a member, as seen by the member that handles the request.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum ConnectionState {
    /// Not connected. Such a member may always be removed.
    Down,
    /// Connected for less than 5 s, etcd's health interval. Such a member counts neither as
    /// connected nor as disconnected.
    Fresh,
    /// Connected for at least 5 s, or the member that handles the request itself.
    Settled,
}

/// A member and its connection, as seen by the member that handles the request.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct MemberConnection<'a> {
    /// The machine that the member runs on.
    pub machine: &'a ResourceId,
    /// Whether the member is a learner, which has no vote.
    pub learner: bool,
    /// Whether the member has started at least once.
    pub started: bool,
    /// The state of the connection to the member.
    pub link: ConnectionState,
}

impl<'a> From<&'a MemberView> for MemberConnection<'a> {
    fn from(member: &'a MemberView) -> Self {
        Self {
            machine: &member.machine,
            learner: member.learner,
            started: member.started,
            link: if member.healthy {
                ConnectionState::Settled
            } else {
                ConnectionState::Down
            },
        }
    }
}

/// Applies [`etcd_rules_allow`] to observed members. Unhealthy members count as not connected.
///
/// # Errors
/// Why etcd refuses the change.
pub fn etcd_allows(
    change: &MemberChange,
    view: &[MemberView],
    version: EtcdVersion,
) -> Result<(), MembershipRefusal> {
    let members: Vec<MemberConnection<'_>> = view.iter().map(MemberConnection::from).collect();
    etcd_rules_allow(change, &members, version)
}

/// Checks whether etcd's server accepts the change. A change that is already applied is accepted.
///
/// # Errors
/// Why etcd refuses the change.
pub fn etcd_rules_allow(
    change: &MemberChange,
    members: &[MemberConnection<'_>],
    version: EtcdVersion,
) -> Result<(), MembershipRefusal> {
    let voters = count(members, |m| !m.learner);
    let healthy = count(members, |m| {
        !m.learner && m.link == ConnectionState::Settled
    });
    let needed = quorum(voters);
    if healthy < needed {
        return Err(MembershipRefusal::NoQuorum {
            voters,
            healthy,
            needed,
        });
    }
    let find = |id: &ResourceId| members.iter().find(|m| m.machine == id);
    match change {
        MemberChange::AddLearner(id) => match find(id) {
            Some(_) => Ok(()),
            None => may_add(members, voters, healthy, version),
        },
        MemberChange::Promote(id) => match find(id) {
            None => Err(MembershipRefusal::NotAMember {
                machine: id.clone(),
            }),
            Some(member) if !member.learner => Ok(()),
            Some(_) => may_promote(members, voters),
        },
        MemberChange::MoveLeader(id) => {
            let can_lead = |m: &MemberConnection<'_>| {
                !m.learner && m.link == ConnectionState::Settled && m.machine != id
            };
            if count(members, can_lead) == 0 {
                return Err(MembershipRefusal::NoSuccessor {
                    machine: id.clone(),
                    voters,
                    healthy,
                });
            }
            Ok(())
        }
        MemberChange::Remove(id) => match find(id) {
            Some(member) if !member.learner => may_remove(member, members, voters, healthy),
            Some(_) | None => Ok(()),
        },
        // A restart is not a request to etcd.
        MemberChange::Restart(_) => Ok(()),
    }
}

fn may_add(
    members: &[MemberConnection<'_>],
    voters: u32,
    healthy: u32,
    version: EtcdVersion,
) -> Result<(), MembershipRefusal> {
    if let Some(learner) = members.iter().find(|m| m.learner) {
        return Err(MembershipRefusal::LearnerInFlight {
            learner: learner.machine.clone(),
            version,
        });
    }
    match version.strict_add_rule() {
        AddRule::EveryVoter if healthy < voters => Err(MembershipRefusal::VoterDisconnected {
            voters,
            healthy,
            version,
        }),
        AddRule::Counted if voters > 1 && healthy < quorum(voters + 1) => {
            Err(MembershipRefusal::NoQuorumDuringJoin {
                voters_after: voters + 1,
                needed: quorum(voters + 1),
                healthy,
            })
        }
        AddRule::EveryVoter | AddRule::Counted => Ok(()),
    }
}

/// A promotion requires that a quorum of the voters has started. The promoted learner counts as started.
fn may_promote(members: &[MemberConnection<'_>], voters: u32) -> Result<(), MembershipRefusal> {
    let started = count(members, |m| !m.learner && m.started) + 1;
    let needed = quorum(voters + 1);
    if started < needed {
        return Err(MembershipRefusal::TooFewStarted {
            voters_after: voters + 1,
            started,
            needed,
        });
    }
    Ok(())
}

/// Applies three rules in etcd's order: enough other members have started; a disconnected member may always be removed;
/// enough other members are connected.
fn may_remove(
    member: &MemberConnection<'_>,
    members: &[MemberConnection<'_>],
    voters: u32,
    healthy: u32,
) -> Result<(), MembershipRefusal> {
    let voters_after = voters - 1;
    if voters_after == 0 {
        return Err(MembershipRefusal::LastVoter {
            machine: member.machine.clone(),
        });
    }
    let needed = quorum(voters_after);
    let is_other =
        |m: &MemberConnection<'_>| !m.learner && m.started && m.machine != member.machine;
    let started = count(members, is_other);
    if started < needed {
        return Err(MembershipRefusal::TooFewStarted {
            voters_after,
            started,
            needed,
        });
    }
    if member.link == ConnectionState::Down {
        return Ok(());
    }
    // etcd subtracts one even if this member does not count as connected.
    let healthy_after = healthy - 1;
    if healthy_after < needed {
        return Err(MembershipRefusal::QuorumWouldBreak {
            machine: member.machine.clone(),
            voters_after,
            healthy_after,
            needed,
        });
    }
    Ok(())
}

fn count(
    members: &[MemberConnection<'_>],
    predicate: impl Fn(&MemberConnection<'_>) -> bool,
) -> u32 {
    members.iter().filter(|member| predicate(member)).count() as u32
}
