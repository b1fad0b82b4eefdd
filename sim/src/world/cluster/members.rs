//! Changes of etcd's membership: the orchestrator requests them, etcd decides.

use super::rules::{EngineRules, api_error};
use super::{ClusterCallStage, JOIN, SimWorld, WorldEvent};
use crate::etcd::{
    ConfigChange, MemberId, MembershipError as EtcdRefusal, MembershipRequest,
    MembershipResult as EtcdOutcome, MembershipView, SimEtcd,
};
use crate::world::api_servers::proxy_reaches_api;
use quorate_engine::engine::etcd_version;
use quorate_engine::resource::{Kind, ResourceId};
use quorate_engine::seam::{ErrorClass, Reply, Verb};
use quorate_engine::time::Span;
use std::sync::Arc;

/// How long the orchestrator needs to end an API server.
const OVER_SSH: Span = Span::from_secs(1);

/// When the kubelet ends one that has no etcd: kubeadm's liveness probe may fail eight times, every 10 s.
const LIVENESS_FAILS: Span = Span::from_secs(80);

impl SimWorld {
    pub(super) fn add_learner(&mut self, number: u64, machine: &ResourceId) {
        let Some(endpoint) = self
            .shared
            .find(machine)
            .filter(|endpoint| self.shared.runs(*endpoint))
        else {
            return self.refuse(number, ErrorClass::Retryable, "no ssh");
        };
        // A member that never started has no data, so a new machine with the same id takes it over.
        let started = self.etcd.as_ref().map(SimEtcd::started);
        let is_new = |member: &MemberId| started.is_some_and(|all| !all.contains(*member));
        if let Some(member) = self.member_of(machine).filter(is_new) {
            self.shared.place_member(member, endpoint);
        }
        if let Some(member) = self.member_on(endpoint) {
            return self.enter_stage(number, ClusterCallStage::Start(member), JOIN);
        }
        if let Some(voter) = self.voter_without_tunnel(endpoint) {
            let why = format!("no tunnel to {voter} yet");
            return self.refuse(number, ErrorClass::Busy, &why);
        }
        if !proxy_reaches_api(self.etcd.as_ref(), &self.shared, endpoint) {
            let why = "its proxy reaches no API server";
            return self.refuse(number, ErrorClass::Busy, why);
        }
        // An earlier request may still take effect. etcd accepts no second member with the same address.
        let earlier = self.shared.member_at(endpoint).filter(is_new);
        let Some(member) = earlier.or_else(|| self.etcd.as_mut()?.provision()) else {
            return self.refuse(number, ErrorClass::Invalid, "this run has no member left");
        };
        self.shared.place_member(member, endpoint);
        self.request(
            number,
            MembershipRequest::Change(ConfigChange::AddLearner(member)),
            None,
        );
    }

    /// A running, reachable voter that has no tunnel to the machine.
    fn voter_without_tunnel(&self, endpoint: u16) -> Option<&str> {
        let voters = self.etcd.as_ref()?.config().voters;
        let mut others = voters.map(|member| self.shared.machine_of(member));
        let other = others.find(|other| {
            self.orchestrator_reaches(*other) && !self.shared.linked(endpoint, *other)
        })?;
        Some(&self.shared.machine(other)?.label)
    }

    /// The configured member on a machine.
    fn member_on(&self, endpoint: u16) -> Option<MemberId> {
        let member = self.shared.machine(endpoint)?.member?;
        self.etcd
            .as_ref()?
            .config()
            .all()
            .contains(member)
            .then_some(member)
    }

    /// The configured member of a machine, also if the machine was replaced since.
    fn member_of(&self, machine: &ResourceId) -> Option<MemberId> {
        let endpoints = self.endpoints_of(machine);
        let etcd = self.etcd.as_ref()?;
        let mut members = etcd
            .config()
            .all()
            .filter(|m| endpoints.contains(&self.shared.machine_of(*m)));
        members.next()
    }

    pub(super) fn change_membership(&mut self, number: u64, verb: Verb, machine: &ResourceId) {
        let Some(member) = self.member_of(machine) else {
            let class = ErrorClass::NotFound;
            return self.refuse(number, class, "it is no member");
        };
        let endpoint = self.shared.machine_of(member);
        match verb {
            Verb::Promote => self.request(
                number,
                MembershipRequest::Change(ConfigChange::Promote(member)),
                None,
            ),
            Verb::RemoveMember => {
                self.request(
                    number,
                    MembershipRequest::Change(ConfigChange::Remove(member)),
                    Some(endpoint),
                );
            }
            Verb::MoveLeader => {
                let etcd = self.etcd.as_ref().expect("it has members");
                if etcd.leader() != Some(member) {
                    return self.reply(number, Ok(Reply::Done));
                }
                let now = self.shared.now();
                let near = etcd.view(member, member, now).connected;
                let mut able = near.filter(|other| *other != member);
                match able.next() {
                    Some(to) => self.request(number, MembershipRequest::MoveLeader(to), None),
                    None => self.refuse(number, ErrorClass::Refused, "nobody can take over"),
                }
            }
            _ => panic!("{verb} is no change of membership"),
        }
    }

    /// Sends a request to etcd: to the leader if only that can decide, else to any member but
    /// `not`.
    fn request(&mut self, number: u64, request: MembershipRequest, not: Option<u16>) {
        let leader = self.etcd.as_ref().and_then(SimEtcd::leader);
        let at = match request {
            MembershipRequest::MoveLeader(_) => leader,
            MembershipRequest::Change(_) => self
                .reachable_control_plane(not)
                .and_then(|endpoint| self.shared.machine(endpoint)?.member),
        };
        let Some(at) = at else {
            return self.refuse(number, ErrorClass::Retryable, "no member answers");
        };
        if let Some(job) = self.cluster_calls.open.get_mut(&number) {
            job.stage = ClusterCallStage::Decide;
        }
        if let MembershipRequest::Change(change) = request {
            self.check_member_change(change);
        }
        self.snapshot_before(request);
        let version = etcd_version(&self.manifest);
        let rules = EngineRules {
            version,
            machines: self.machines_by_member(),
        };
        let check = |change: ConfigChange, view: &MembershipView| rules.check(change, view);
        self.with_etcd(|etcd, env| etcd.request(env, (at, number), request, &check));
    }

    pub(super) fn machines_by_member(&self) -> Vec<ResourceId> {
        let machine = |endpoint: &u16| {
            self.shared
                .machine(*endpoint)
                .map_or_else(|| ResourceId::new(""), |h| h.id.clone())
        };
        self.shared.members.iter().map(machine).collect()
    }

    pub(in crate::world) fn etcd_answered(&mut self, number: u64, outcome: EtcdOutcome) {
        let Some(job) = self.cluster_calls.open.get(&number).cloned() else {
            return;
        };
        let machine = job.call.target.machine();
        match (job.call.verb, outcome) {
            (Verb::AddLearner, Ok(()) | Err(EtcdRefusal::Exists)) => {
                let endpoint = self.shared.find(&machine);
                if let Some(member) =
                    endpoint.and_then(|endpoint| self.shared.machine(endpoint)?.member)
                {
                    self.enter_stage(number, ClusterCallStage::Start(member), JOIN);
                }
            }
            (Verb::RemoveMember, Ok(())) => {
                self.retire_member(&machine);
                self.reply(number, Ok(Reply::Done));
            }
            (_, Ok(())) => self.reply(number, Ok(Reply::Done)),
            (_, Err(refusal)) => self.reply(number, Err(api_error(refusal))),
        }
    }

    /// The process of a removed member exits, and the orchestrator ends the API server beside it if it can.
    fn retire_member(&mut self, machine: &ResourceId) {
        for endpoint in self.endpoints_of(machine) {
            let Some(member) = self.shared.machine_mut(endpoint).member.take() else {
                continue;
            };
            self.with_etcd(|etcd, env| etcd.crash(env, member));
            self.end_api_server(endpoint);
        }
        self.cloud.unmark_installed(machine, &machine.child("etcd"));
    }

    fn end_api_server(&mut self, endpoint: u16) {
        if !self.shared.api_listens(endpoint) {
            // It cannot start without its member.
            return self.shared.set_api_from(endpoint, None);
        }
        self.shared.strand_kubelets(endpoint);
        let is_reached = self.orchestrator_reaches(endpoint);
        let ends = if is_reached { OVER_SSH } else { LIVENESS_FAILS };
        self.shared.after(ends, WorldEvent::ApiEnds(endpoint));
    }

    /// An API server without a member of etcd is killed.
    pub(in crate::world) fn api_server_ended(&mut self, endpoint: u16) {
        if self.shared.member_at(endpoint).is_none() && self.shared.machine(endpoint).is_some() {
            self.shared.set_api_from(endpoint, None);
            self.refresh_load_balancers();
            self.paths_changed();
        }
    }

    pub(super) fn start_added_member(&mut self, number: u64, member: MemberId) {
        let endpoint = self.shared.machine_of(member);
        if !self.shared.runs(endpoint) {
            self.cluster_calls.open.remove(&number); // the connection broke: there is no answer
            return;
        }
        self.with_etcd(|etcd, env| etcd.start(env, member));
        // A control plane that joins again gets its API server back.
        let id = &self.shared.machine(endpoint).expect("it runs").id;
        if (self.cloud.installed(id)).any(|it| it.spec.kind() == Kind::ControlPlane) {
            self.shared.set_api_from(endpoint, Some(self.shared.now()));
        }
        self.join_authorities(endpoint);
        self.issue_certificates(endpoint);
        let call = self
            .cluster_calls
            .open
            .get(&number)
            .map(|job| Arc::clone(&job.call));
        if let Some(resource) = call.and_then(|call| call.resource.clone()) {
            let machine = self.shared.machine(endpoint).expect("it runs").id.clone();
            self.cloud.mark_installed(&machine, resource);
        }
        self.reply(number, Ok(Reply::Done));
    }
}
