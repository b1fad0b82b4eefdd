//! The effects of calls on the test world, and their responses.
//!
//! This module knows neither when a response arrives nor whether anybody receives it.

use super::TestWorld;
use crate::quorum::{FailureTolerance, MemberChange};
use crate::tests::provider_resource;
use quorate_model::call::{
    AdapterId, ApiError, Call, CallResult, ClusterView, ErrorClass, MachineReport, MachineState,
    MemberView, ProviderResource, Reply, Verb,
};
use quorate_model::mesh::MeshKey;
use quorate_model::resource::{Kind, ResourceId};
use std::net::Ipv4Addr;

impl TestWorld {
    /// Executes a call, and returns its response.
    pub(super) fn take_effect(&mut self, call: &Call) -> CallResult {
        let id = &call.target;
        match call.verb {
            Verb::Create if matches!(call.adapter, AdapterId::Provider(_)) => {
                if self.foreign.contains(id) {
                    return Err(ApiError::new(ErrorClass::Exists, "the name is taken"));
                }
                let instances = self.instances.entry(id.clone()).or_default();
                if !(self.keyed && instances.iter().any(|(key, _)| *key == call.key)) {
                    instances.push((call.key, self.now));
                }
                Ok(Reply::Exists(self.observed(id)))
            }
            Verb::Create | Verb::Update if call.kind == Kind::Peer => {
                let machine = id.machine();
                let fresh = MeshKey::simulated(&machine, call.key.0);
                Ok(Reply::Machine(MachineReport {
                    mesh_key: Some(*self.keys.entry(machine).or_insert(fresh)),
                    ..MachineReport::default()
                }))
            }
            // Idempotent by nature.
            Verb::Create
            | Verb::Update
            | Verb::Init
            | Verb::Drain
            | Verb::Start
            | Verb::Restart
            | Verb::Evacuate
            | Verb::Evict
            | Verb::Detach
            | Verb::SwitchOver
            | Verb::Retire => {
                let instances = self.instances.entry(id.clone()).or_default();
                if instances.is_empty() {
                    instances.push((call.key, self.now));
                }
                Ok(Reply::Done)
            }
            Verb::Await if self.foreign.contains(id) => Ok(Reply::Exists(
                self.observed(&ResourceId::new("elsewhere/cp/0")),
            )),
            Verb::Await => Ok(if self.is_visible(id) {
                Reply::Exists(self.observed(id))
            } else {
                Reply::Absent
            }),
            Verb::Delete => {
                if matches!(call.kind, Kind::Machine | Kind::Host) {
                    self.keys.remove(&id.machine());
                }
                match self.instances.remove(id) {
                    Some(_) => Ok(Reply::Done),
                    None => Err(ApiError::new(ErrorClass::NotFound, "no such resource")),
                }
            }
            Verb::List => Ok(Reply::List(Vec::new())),
            Verb::Probe => Ok(Reply::Machine(MachineReport::default())),
            Verb::Read => Ok(Reply::Cluster(ClusterView {
                members: self.members.clone(),
                ..(self.cluster)(self.now)
            })),
            Verb::AddLearner | Verb::Promote | Verb::MoveLeader | Verb::RemoveMember => {
                self.change_members(call)
            }
        }
    }

    /// Changes the members like an etcd that enforces no rules.
    fn change_members(&mut self, call: &Call) -> CallResult {
        let id = call.target.machine();
        let change = match call.verb {
            Verb::AddLearner => MemberChange::AddLearner(id),
            Verb::Promote => MemberChange::Promote(id),
            Verb::MoveLeader => MemberChange::MoveLeader(id),
            _ => MemberChange::Remove(id),
        };
        match &change {
            MemberChange::AddLearner(id) => {
                if self.members.iter().all(|m| m.machine != *id) {
                    self.members.push(MemberView {
                        machine: id.clone(),
                        learner: true,
                        started: true,
                        healthy: true,
                        leader: false,
                    });
                }
            }
            MemberChange::Promote(id) => {
                let mut members = self.members.iter_mut();
                let member = members.find(|m| m.machine == *id);
                member.expect("a learner").learner = false;
            }
            MemberChange::MoveLeader(id) => {
                let able = |m: &MemberView| m.healthy && !m.learner && m.machine != *id;
                let next = self.members.iter().position(able).expect("a successor");
                for (at, member) in self.members.iter_mut().enumerate() {
                    member.leader = at == next;
                }
            }
            MemberChange::Remove(id) => self.members.retain(|m| m.machine != *id),
            MemberChange::Restart(id) => panic!("{id} restarts only during an update"),
        }
        self.min_tolerance = self
            .min_tolerance
            .min(FailureTolerance::of(&self.members).spare_voters());
        Ok(Reply::Done)
    }

    pub(in super::super) fn is_visible(&self, id: &ResourceId) -> bool {
        let instances = self.instances.get(id);
        instances
            .is_some_and(|instances| instances.iter().any(|(_, at)| *at + self.lag <= self.now))
    }

    /// The number of calls of this verb for a resource.
    pub(in super::super) fn count(&self, id: &ResourceId, verb: Verb) -> usize {
        let calls = self.calls.iter().map(|made| &made.call);
        calls
            .filter(|call| call.target == *id && call.verb == verb)
            .count()
    }

    fn observed(&self, id: &ResourceId) -> ProviderResource {
        let made = self
            .instances
            .get(id)
            .and_then(|instances| instances.first());
        let without_address = made.is_some_and(|(_, at)| *at + self.without_address > self.now);
        let address = Ipv4Addr::new(203, 0, 113, (id.stable_hash() % 250) as u8);
        let state = self.broken.get(id).copied();
        ProviderResource {
            provider_id: format!("ext-{id}"),
            state: state.unwrap_or(MachineState::Running),
            address: (!without_address).then_some(address),
            ..provider_resource(id.clone(), Kind::Machine)
        }
    }
}
