//! Checks etcd membership: the quorum guard must allow each change in the state that the earlier ones leave.

use super::{PlanCheck, Problem};
use crate::quorum::{MemberChange, MembershipRefusal, Policy, allow_change};
use quorate_model::call::{MemberView, Verb};
use quorate_model::etcd_version::EtcdVersion;
use quorate_model::resource::ResourceId;

impl PlanCheck<'_> {
    /// Membership changes run one at a time, and each leaves a quorum.
    pub(super) fn membership(&mut self, version: EtcdVersion, policy: &Policy) {
        let cluster = self.observed.cluster();
        let mut members = cluster.map_or(Vec::new(), |cluster| cluster.members.clone());
        let mut previous: Option<usize> = None;
        for (at, step) in self.plan.steps.iter().enumerate() {
            let initialises = step.verb == Verb::Init;
            if step.change.is_none() && !initialises {
                continue;
            }
            if let Some(previous) = previous.replace(at)
                && !step
                    .after
                    .iter()
                    .chain(&step.settled)
                    .any(|dep| *dep as usize == previous)
            {
                self.problems.push(Problem {
                    step: at,
                    text: format!(
                        "{} may run at the same time as step {}",
                        step.title(),
                        previous + 1
                    ),
                });
            }
            if initialises {
                if !members.is_empty() || self.observed.history.initialised {
                    self.report(at, "the cluster is initialized a second time");
                }
                members.push(healthy_voter(step.resource.machine(), true));
            }
            if let Some(change) = &step.change {
                match allow_change(change, &members, version, policy) {
                    // An unhealthy member may have recovered by then. The executor consults the guard again, and waits.
                    Ok(_)
                    | Err(
                        MembershipRefusal::VoterDisconnected { .. }
                        | MembershipRefusal::LearnerUnhealthy { .. }
                        | MembershipRefusal::NoQuorumDuringJoin { .. },
                    ) => {}
                    Err(refusal) => self.report(at, refusal.to_string()),
                }
                apply_change(change, &mut members);
            }
        }
    }
}

pub(super) fn healthy_voter(machine: ResourceId, leader: bool) -> MemberView {
    MemberView {
        machine,
        learner: false,
        started: true,
        healthy: true,
        leader,
    }
}

/// Applies a change to the members, as if it had succeeded.
pub(super) fn apply_change(change: &MemberChange, members: &mut Vec<MemberView>) {
    match change {
        MemberChange::AddLearner(machine) => {
            let existing = members.iter().find(|member| member.machine == *machine);
            let joined = MemberView {
                learner: existing.is_none_or(|member| member.learner),
                ..healthy_voter(machine.clone(), false)
            };
            members.retain(|member| member.machine != *machine);
            members.push(joined);
        }
        MemberChange::Promote(machine) => {
            members
                .iter_mut()
                .filter(|m| m.machine == *machine)
                .for_each(|m| (m.learner, m.healthy) = (false, true));
        }
        MemberChange::MoveLeader(machine) => {
            let was_leader = members
                .iter()
                .any(|member| member.machine == *machine && member.leader);
            let can_lead = |m: &MemberView| !m.learner && m.healthy && m.machine != *machine;
            if was_leader && let Some(successor) = members.iter().position(can_lead) {
                for (index, member) in members.iter_mut().enumerate() {
                    member.leader = index == successor;
                }
            }
        }
        MemberChange::Remove(machine) => members.retain(|member| member.machine != *machine),
        MemberChange::Restart(_) => {}
    }
}
