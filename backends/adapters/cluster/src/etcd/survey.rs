//! Finds out what is left of etcd after a possible loss of quorum: for each control plane node, whether it is
//! reachable, whether its member runs and has a leader, and the revision of its data.
//!
//! Changes nothing.

use crate::ClusterAccess;
use crate::access::PublicAddresses;
use crate::access::concurrent::BoxedFuture;
use futures_util::future::join_all;
use quorate_hosts::JobRunner;
use quorate_manifest::time::Span;
use quorate_model::call::ApiError;
use quorate_model::resource::ResourceId;
use quorate_node::EtcdPaths;

/// The timeout for one node: long enough to copy 8 GB and read them with etcd's tool.
const SURVEY_TIMEOUT: Span = Span::from_secs(180);

/// The state of etcd on one control plane node.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct SurveyedMachine {
    /// The control plane node.
    pub machine: ResourceId,
    /// The node's member, or the error that prevented the survey.
    pub member: Result<SurvivingMember, ApiError>,
}

/// A member that may have survived.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub struct SurvivingMember {
    /// Whether the etcd process is running.
    pub running: bool,
    /// Whether the member has a leader, which means that there is a quorum.
    pub leader: bool,
    /// The revision of the member's data, if it has data and etcd's tool is available to read it.
    pub revision: Option<u64>,
}

impl<R: JobRunner> ClusterAccess<R> {
    /// Surveys every control plane node that has an address.
    pub async fn survey(
        &self,
        addresses: &PublicAddresses,
        control_planes: &[ResourceId],
    ) -> Vec<SurveyedMachine> {
        self.forget_route();
        let survey_one = |machine: &ResourceId| {
            let machine = machine.clone();
            Box::pin(async move {
                let member = self.survey_machine(addresses, &machine).await;
                SurveyedMachine { machine, member }
            }) as BoxedFuture<'_, SurveyedMachine>
        };
        let mut found = join_all(control_planes.iter().map(survey_one)).await;
        found.sort_by(|a, b| a.machine.cmp(&b.machine));
        found
    }

    async fn survey_machine(
        &self,
        addresses: &PublicAddresses,
        machine: &ResourceId,
    ) -> Result<SurvivingMember, ApiError> {
        let (node, paths) = (
            self.node(machine, addresses, SURVEY_TIMEOUT)?,
            EtcdPaths::of("look"),
        );
        let stopped = Box::pin(quorate_node::survey(node, &paths)).await?.value;
        let mut member = SurvivingMember {
            running: stopped.is_none(),
            leader: false,
            revision: stopped.and_then(|it| it.revision),
        };
        if member.running {
            // If a running member does not respond, its revision is unknown.
            if let Ok((leader, revision)) = self.leader_and_revision(addresses, machine).await {
                member.leader = leader;
                member.revision = Some(revision);
            }
        }
        Ok(member)
    }

    /// Returns whether the member has a leader, and its revision. A member reports both even without a quorum.
    async fn leader_and_revision(
        &self,
        addresses: &PublicAddresses,
        machine: &ResourceId,
    ) -> Result<(bool, u64), ApiError> {
        let status = self.status_at(machine, addresses).await?;
        Ok((status.leader != 0, status.header.revision))
    }
}
