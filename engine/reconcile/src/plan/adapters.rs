//! Derives from a step's verb and kind the adapter that executes it, and the etcd membership change that it makes.

use crate::quorum::MemberChange;
use quorate_model::call::{AdapterId, Verb};
use quorate_model::resource::{Kind, ResourceId};

/// The adapter that executes a step.
pub(super) fn adapter_of(kind: Kind, verb: Verb, provider: &str) -> AdapterId {
    match (kind, verb) {
        (Kind::Network | Kind::Firewall | Kind::Machine | Kind::RecordSet, Verb::Drain) => {
            AdapterId::Cluster
        }
        (Kind::Network | Kind::Firewall | Kind::Machine | Kind::RecordSet, _) => {
            AdapterId::Provider(provider.into())
        }
        (Kind::Worker, Verb::Delete | Verb::Drain) => AdapterId::Cluster,
        (
            Kind::Host
            | Kind::Peer
            | Kind::Links
            | Kind::LoadBalancer
            | Kind::ApiProxy
            | Kind::FailoverAgent
            | Kind::Standby
            | Kind::Worker,
            _,
        ) => AdapterId::Machines,
        (
            Kind::EtcdMember
            | Kind::ControlPlane
            | Kind::Addon
            | Kind::StoragePool
            | Kind::ClusterDns
            | Kind::StorageNode,
            _,
        ) => AdapterId::Cluster,
    }
}

/// The change of etcd's membership that a step makes, if any.
pub(super) fn member_change(verb: Verb, id: &ResourceId) -> Option<MemberChange> {
    let machine = id.machine();
    match verb {
        Verb::AddLearner => Some(MemberChange::AddLearner(machine)),
        Verb::Promote => Some(MemberChange::Promote(machine)),
        Verb::MoveLeader => Some(MemberChange::MoveLeader(machine)),
        Verb::RemoveMember => Some(MemberChange::Remove(machine)),
        Verb::List
        | Verb::Await
        | Verb::Create
        | Verb::Update
        | Verb::Delete
        | Verb::Probe
        | Verb::Read
        | Verb::Init
        | Verb::Drain
        | Verb::Start
        | Verb::Restart
        | Verb::Evacuate
        | Verb::Evict
        | Verb::Detach
        | Verb::SwitchOver
        | Verb::Retire => None,
    }
}
