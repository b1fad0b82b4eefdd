//! Passes the engine's membership rules to the etcd model, and translates its errors.

use crate::etcd::{
    ConfigChange, MemberId, MembershipError as EtcdRefusal, MembershipResult as EtcdOutcome,
    MembershipView,
};
use quorate_model::call::{ApiError, ErrorClass};
use quorate_model::etcd_version::EtcdVersion;
use quorate_model::resource::ResourceId;
use quorate_reconcile::quorum::{
    self, ConnectionState, MemberChange, MemberConnection, etcd_rules_allow,
};

/// The engine's implementation of the etcd server's membership rules. `machines` is indexed by member.
pub(super) struct EngineRules {
    pub(super) version: EtcdVersion,
    pub(super) machines: Vec<ResourceId>,
}

impl EngineRules {
    pub(super) fn check(&self, change: ConfigChange, view: &MembershipView) -> EtcdOutcome {
        let target = change.member();
        let connection = |m: MemberId| MemberConnection {
            machine: &self.machines[m.index()],
            learner: view.config.learners.contains(m),
            started: view.started.contains(m) || view.config.learners.contains(m),
            link: match () {
                () if view.connected.contains(m) => ConnectionState::Settled,
                () if m == target && view.target_connected => ConnectionState::Fresh,
                () => ConnectionState::Down,
            },
        };
        let members: Vec<MemberConnection<'_>> = view.config.all().map(connection).collect();
        let machine = self.machines[target.index()].clone();
        let change = match change {
            ConfigChange::AddLearner(_) | ConfigChange::AddVoter(_) => {
                MemberChange::AddLearner(machine)
            }
            ConfigChange::Promote(_) => MemberChange::Promote(machine),
            ConfigChange::Remove(_) => MemberChange::Remove(machine),
        };
        etcd_rules_allow(&change, &members, self.version).map_err(|refusal| match refusal {
            quorum::MembershipRefusal::LearnerInFlight { .. } => EtcdRefusal::TooManyLearners,
            quorum::MembershipRefusal::TooFewStarted { .. } => EtcdRefusal::NotEnoughStarted,
            _ => EtcdRefusal::Unhealthy,
        })
    }
}

/// The API error that the orchestrator gets for an error of etcd.
pub(super) fn api_error(refusal: EtcdRefusal) -> ApiError {
    let class = match refusal {
        EtcdRefusal::NoResponse => ErrorClass::Retryable,
        EtcdRefusal::Exists | EtcdRefusal::NotLearner => ErrorClass::Exists,
        EtcdRefusal::NotFound => ErrorClass::NotFound,
        EtcdRefusal::LearnerNotReady => ErrorClass::Busy,
        EtcdRefusal::TooManyLearners
        | EtcdRefusal::Unhealthy
        | EtcdRefusal::NotEnoughStarted
        | EtcdRefusal::NotLeader
        | EtcdRefusal::BadTransferee
        | EtcdRefusal::Policy => ErrorClass::Refused,
        EtcdRefusal::TimedOut => ErrorClass::Unknown,
    };
    ApiError::new(class, refusal.to_string())
}
