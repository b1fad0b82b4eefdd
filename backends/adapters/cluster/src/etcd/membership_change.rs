//! Changes of etcd's membership. If etcd refuses a change, the error is [`ErrorClass::Refused`] with etcd's own
//! message. A change that has already been made counts as done.

use super::observe::{MachinesByAddress, ObservedMembers, machine_of};
use super::snapshot::ChangeAttempt;
use super::{EtcdError, EtcdGateway, ListedMember, STATUS_TIMEOUT};
use crate::ClusterAccess;
use crate::access::{ControlPlaneRoute, PublicAddresses};
use crate::api::Scope;
use quorate_hosts::JobRunner;
use quorate_model::call::{ApiError, Call, CallResult, ErrorClass, Reply, Verb};
use quorate_model::resource::ResourceId;

impl<R: JobRunner> ClusterAccess<R> {
    /// Promotes a learner to a voter.
    ///
    /// # Errors
    /// `NotFound`: the machine has no member. `Busy`: the learner has not caught up yet. `Refused`: etcd refuses.
    pub(crate) async fn promote(&self, call: &Call, machine: &ResourceId) -> CallResult {
        self.forget_route_on_error(self.promote_member(&call.addresses, machine).await)
    }

    async fn promote_member(
        &self,
        addresses: &PublicAddresses,
        machine: &ResourceId,
    ) -> CallResult {
        let route = self.other_route(addresses, machine).await?;
        let gateway = self.local_etcd(&route, addresses).await?;
        let members = list_members(&gateway).await?;
        let Some(member) = self.member_of(machine, &members, addresses).await? else {
            return Err(no_member(machine));
        };
        if !member.learner {
            return Ok(Reply::Done);
        }
        let attempt = self.record_attempt(Verb::Promote, member.id);
        self.snapshot_before_change(&gateway, addresses, attempt)
            .await?;
        match gateway.promote(member.id).await {
            Ok(()) => Ok(Reply::Done),
            Err(refusal) if was_voter(&refusal) => Ok(Reply::Done),
            Err(refusal) => Err(refusal.api_error(true)),
        }
    }

    /// If this machine's member is the leader, transfers leadership to the voter with the longest
    /// log.
    ///
    /// # Errors
    /// `NotFound`: the machine has no member. `Refused`: no other voter can become the leader.
    pub(crate) async fn move_leader(&self, call: &Call, machine: &ResourceId) -> CallResult {
        self.forget_route_on_error(self.transfer_leadership(&call.addresses, machine).await)
    }

    async fn transfer_leadership(
        &self,
        addresses: &PublicAddresses,
        machine: &ResourceId,
    ) -> CallResult {
        let route = self.other_route(addresses, machine).await?;
        let gateway = self.local_etcd(&route, addresses).await?;
        let membership = self.members(&route, addresses, &gateway).await?;
        let found = self
            .member_of(machine, &membership.members, addresses)
            .await?;
        let Some(member) = found else {
            return Err(no_member(machine));
        };
        if membership.leader != member.id {
            return Ok(Reply::Done);
        }
        let (Some(to), Some(at)) = (successor(&membership, member.id), member.client()) else {
            return Err(ApiError::new(
                ErrorClass::Refused,
                "no other voting member can become the leader",
            ));
        };
        // Only the leader itself accepts this request.
        let leader = self.gateway(&route, addresses, at).await?;
        match leader.transfer(to).await {
            Ok(()) => Ok(Reply::Done),
            // Leadership has changed in the meantime: the next attempt finds the new leader.
            Err(EtcdError::Refused { message, .. }) if message.contains("not leader") => {
                Err(ApiError::new(ErrorClass::Retryable, message))
            }
            Err(refusal) => Err(refusal.api_error(true)),
        }
    }

    /// Removes a machine's member, through another member. Succeeds if the machine has no member.
    ///
    /// # Errors
    /// `Refused`: etcd refuses. `Retryable`: no other control plane node responds.
    pub(crate) async fn remove_member(&self, call: &Call, machine: &ResourceId) -> CallResult {
        self.forget_route_on_error(self.remove_machine(&call.addresses, machine).await)
    }

    async fn remove_machine(
        &self,
        addresses: &PublicAddresses,
        machine: &ResourceId,
    ) -> CallResult {
        let route = self.route(addresses, Some(machine)).await?;
        let gateway = self.local_etcd(&route, addresses).await?;
        let members = list_members(&gateway).await?;
        let Some(member) = self.member_of(machine, &members, addresses).await? else {
            return Ok(Reply::Done);
        };
        let attempt = self.record_attempt(Verb::RemoveMember, member.id);
        self.remove_with_snapshot(&gateway, addresses, member, attempt)
            .await?;
        Ok(Reply::Done)
    }

    /// Removes a machine's non-voting member, which an interrupted join leaves behind. If that member never started, it
    /// prevents etcd from accepting another member. If the member has started, kubeadm would reuse it, but the member
    /// cannot start again without its former data.
    pub(crate) async fn remove_non_voter(
        &self,
        addresses: &PublicAddresses,
        machine: &ResourceId,
    ) -> Result<(), ApiError> {
        let route = self.route(addresses, Some(machine)).await?;
        let gateway = self.local_etcd(&route, addresses).await?;
        let members = list_members(&gateway).await?;
        let is_non_voter = |member: &ListedMember| member.learner || member.name.is_empty();
        if !members.iter().any(is_non_voter) {
            return Ok(());
        }
        let machines = self
            .kubernetes(addresses, Scope::WithoutData)
            .await?
            .mesh_addresses;
        let is_leftover = |member: &&ListedMember| {
            is_non_voter(member) && machine_of(self.cluster(), member, &machines) == *machine
        };
        // The join is retried, and each attempt leaves a member with a new ID.
        let attempt = ChangeAttempt::Retry;
        match members.iter().find(is_leftover) {
            Some(member) => {
                self.remove_with_snapshot(&gateway, addresses, member, attempt)
                    .await
            }
            None => Ok(()),
        }
    }

    async fn remove_with_snapshot(
        &self,
        gateway: &EtcdGateway,
        addresses: &PublicAddresses,
        member: &ListedMember,
        attempt: ChangeAttempt,
    ) -> Result<(), ApiError> {
        let status = gateway
            .status(STATUS_TIMEOUT)
            .await
            .map_err(|e| e.api_error(false))?;
        if status.header.member_id == member.id {
            let message = "the only etcd member that responds is the one to be removed";
            return Err(ApiError::new(ErrorClass::Retryable, message));
        }
        self.snapshot_before_change(gateway, addresses, attempt)
            .await?;
        match gateway.remove(member.id).await {
            Ok(()) => Ok(()),
            Err(refusal) if refusal.is_absent() => Ok(()),
            Err(refusal) => Err(refusal.api_error(true)),
        }
    }

    /// Returns a route through another machine, or through `machine` if no other responds.
    async fn other_route(
        &self,
        addresses: &PublicAddresses,
        machine: &ResourceId,
    ) -> Result<ControlPlaneRoute, ApiError> {
        match self.route(addresses, Some(machine)).await {
            Ok(route) => Ok(route),
            Err(_) => self.route(addresses, None).await,
        }
    }

    /// The member of a machine, found by its name. A member that never started is found by its
    /// address.
    async fn member_of<'a>(
        &self,
        machine: &ResourceId,
        members: &'a [ListedMember],
        addresses: &PublicAddresses,
    ) -> Result<Option<&'a ListedMember>, ApiError> {
        let find_member = |machines: &MachinesByAddress| {
            let on_machine =
                |m: &&'a ListedMember| machine_of(self.cluster(), m, machines) == *machine;
            let mut on_machine: Vec<_> = members.iter().filter(on_machine).collect();
            // Prefer a learner, because losing it does not affect the quorum.
            on_machine.sort_by_key(|member| (!member.learner, member.id));
            on_machine.first().copied()
        };
        let found = find_member(&MachinesByAddress::new());
        if found.is_some() || members.iter().all(|member| !member.name.is_empty()) {
            return Ok(found);
        }
        Ok(find_member(
            &self
                .kubernetes(addresses, Scope::WithoutData)
                .await?
                .mesh_addresses,
        ))
    }
}

async fn list_members(gateway: &EtcdGateway) -> Result<Vec<ListedMember>, ApiError> {
    gateway
        .members(STATUS_TIMEOUT * 2)
        .await
        .map_err(|e| e.api_error(false))
}

fn no_member(machine: &ResourceId) -> ApiError {
    ApiError::new(
        ErrorClass::NotFound,
        format!("{machine} has no etcd member"),
    )
}

/// Whether etcd refuses a promotion because the member is a voter already.
fn was_voter(refusal: &EtcdError) -> bool {
    let EtcdError::Refused { message, .. } = refusal else {
        return false;
    };
    message.ends_with("can only promote a learner member")
}

/// Returns the voter with the longest log. Ties go to the smallest ID.
fn successor(membership: &ObservedMembers, leader: u64) -> Option<u64> {
    let voters = membership.members.iter().filter(|member| !member.learner);
    let candidates =
        voters.filter(|member| member.id != leader && membership.is_responding(member.id));
    let rank = |id: u64| (membership.statuses[&id].index, std::cmp::Reverse(id));
    candidates
        .map(|member| member.id)
        .max_by_key(|id| rank(*id))
}
