//! The quorum guard: decides whether a change of etcd's membership may be made now.
//!
//! [`allow_change`] applies etcd's own rules first, then Quorate's stricter policy. The plan check and the executor
//! call it; the simulated etcd uses only [`etcd_rules_allow`]. The guard depends neither on how the membership was read
//! nor on how the caller handles a refusal.

mod change;
mod refusal;
mod rules;

#[cfg(test)]
mod tests;

pub use change::{FailureTolerance, MemberChange};
pub use refusal::MembershipRefusal;
pub use rules::{ConnectionState, MemberConnection, etcd_allows, etcd_rules_allow};

use quorate_manifest::quorum::quorum;
use quorate_model::call::MemberView;
use quorate_model::etcd_version::EtcdVersion;
use serde::{Deserialize, Serialize};

/// Quorate's requirements in addition to etcd's rules.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct Policy {
    /// The number of members that the manifest declares.
    pub declared: u32,
    /// The manifest asks for fewer members than there are, so removals may go below `declared`.
    pub scale_down: bool,
    /// Overrides this policy, but never etcd's own rules.
    pub force: bool,
}

/// The result of a change that the guard allows.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Allowed {
    /// The failure tolerance after the change. A promoted learner counts as healthy only if it is healthy now.
    pub after: FailureTolerance,
    /// The policy's refusal, if `force` overrode one.
    pub forced: Option<MembershipRefusal>,
}

/// Checks whether a change may be made to these members.
///
/// # Errors
/// The reason for the refusal, with a remedy.
pub fn allow_change(
    change: &MemberChange,
    members: &[MemberView],
    version: EtcdVersion,
    policy: &Policy,
) -> Result<Allowed, MembershipRefusal> {
    etcd_allows(change, members, version)?;
    let after = FailureTolerance::after(change, members);
    assert!(after.voters > 0, "etcd's rules keep the last voter");
    match policy_allows(change, members, policy) {
        Ok(()) => Ok(Allowed {
            after,
            forced: None,
        }),
        Err(refusal) if policy.force => Ok(Allowed {
            after,
            forced: Some(refusal),
        }),
        Err(refusal) => Err(refusal),
    }
}

/// Applies Quorate's policy to a change that etcd itself would accept.
fn policy_allows(
    change: &MemberChange,
    members: &[MemberView],
    policy: &Policy,
) -> Result<(), MembershipRefusal> {
    let after = FailureTolerance::after(change, members);
    // For a new learner, etcd's own rules suffice. With two or more voters, they require a quorum even with the new
    // member counted as down; a single voter has no other way to grow.
    let Some(member) = change.member(members) else {
        return Ok(());
    };
    match change {
        MemberChange::AddLearner(_) | MemberChange::MoveLeader(_) => Ok(()),
        MemberChange::Promote(id) if member.learner && !member.healthy => {
            Err(MembershipRefusal::LearnerUnhealthy {
                machine: id.clone(),
                voters_after: after.voters,
                healthy: after.healthy,
                needed: quorum(after.voters),
            })
        }
        MemberChange::Promote(_) => Ok(()),
        MemberChange::Remove(_) if member.learner => Ok(()),
        MemberChange::Remove(_) => may_remove_voter(member, members, policy),
        MemberChange::Restart(_) => may_restart(member, members),
    }
}

/// While a voter restarts, the others must keep a quorum. That is impossible with one or two voters, so those may
/// always restart.
fn may_restart(member: &MemberView, members: &[MemberView]) -> Result<(), MembershipRefusal> {
    let current = FailureTolerance::of(members);
    let needed = quorum(current.voters);
    if member.learner || !member.healthy || current.voters < 3 || current.healthy > needed {
        return Ok(());
    }
    Err(MembershipRefusal::QuorumWouldBreak {
        machine: member.machine.clone(),
        voters_after: current.voters,
        healthy_after: current.healthy - 1,
        needed,
    })
}

/// A voter may be removed if it is not the leader, the others keep a quorum, and enough voters remain.
fn may_remove_voter(
    member: &MemberView,
    members: &[MemberView],
    policy: &Policy,
) -> Result<(), MembershipRefusal> {
    let machine = member.machine.clone();
    let after = FailureTolerance::after(&MemberChange::Remove(machine.clone()), members);
    if member.leader {
        return Err(MembershipRefusal::IsLeader { machine });
    }
    let needed = quorum(after.voters);
    if after.healthy < needed {
        return Err(MembershipRefusal::QuorumWouldBreak {
            machine,
            voters_after: after.voters,
            healthy_after: after.healthy,
            needed,
        });
    }
    // The declared size limits only the removal of healthy voters. Removing a dead voter never lowers the failure
    // tolerance, and etcd up to 3.5.29 adds no member until all dead voters are removed.
    if member.healthy && after.voters + 1 < policy.declared && !policy.scale_down {
        return Err(MembershipRefusal::BelowDeclared {
            machine,
            voters_after: after.voters,
            declared: policy.declared,
        });
    }
    Ok(())
}
