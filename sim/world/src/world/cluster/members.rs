//! Changes of etcd's membership: the orchestrator and kubeadm request them, and etcd decides.

use super::rules::{EngineRules, api_error};
use super::{ClusterEnv, SimCluster};
use crate::etcd::{
    ConfigChange, MemberId, MembershipRequest, MembershipResult as EtcdOutcome, MembershipView,
    SimEtcd,
};
use crate::ids::EndpointId;
use crate::world::api_servers::pods_reach;
use crate::world::events::WorldEvent;
use crate::world::view::WorldView;
use quorate_manifest::time::Span;
use quorate_model::call::{ErrorClass, Reply, Verb};
use quorate_model::etcd_version::etcd_version;
use quorate_model::resource::ResourceId;
use quorate_node_model::Work;

/// The token of kubeadm's requests. kubeadm learns their outcome from the member list.
const KUBEADM_TOKEN: u64 = u64::MAX;

/// The time until the kubelet stops an API server without etcd: eight failures of kubeadm's 10 s liveness probe.
const LIVENESS_TIMEOUT: Span = Span::from_secs(80);

impl SimCluster {
    /// Before a machine joins, removes the etcd learner that an earlier attempt to join has left, if any.
    pub(super) fn remove_learner(
        &mut self,
        env: &mut impl ClusterEnv,
        work_id: u64,
        machine: &ResourceId,
    ) {
        let learners = env.world().etcd.map(|etcd| etcd.config().learners);
        let member = env.world().member_of(machine);
        match member.zip(learners) {
            Some((member, learners)) if learners.contains(member) => {
                self.change_membership(env, work_id, Verb::RemoveMember, machine);
            }
            _ => self.reply(env, work_id, Ok(Reply::Done)),
        }
    }

    pub(super) fn change_membership(
        &mut self,
        env: &mut impl ClusterEnv,
        work_id: u64,
        verb: Verb,
        machine: &ResourceId,
    ) {
        let Some(member) = env.world().member_of(machine) else {
            let class = ErrorClass::NotFound;
            return self.refuse(env, work_id, class, "it is not an etcd member");
        };
        let endpoint = env.shared().machine_of(member);
        let etcd = env.world().etcd.expect("it has members");
        match verb {
            // kubeadm has already promoted the member.
            Verb::Promote if etcd.config().voters.contains(member) => {
                self.reply(env, work_id, Ok(Reply::Done));
            }
            Verb::Promote => self.request(
                env,
                work_id,
                MembershipRequest::Change(ConfigChange::Promote(member)),
                None,
            ),
            Verb::RemoveMember => {
                self.request(
                    env,
                    work_id,
                    MembershipRequest::Change(ConfigChange::Remove(member)),
                    Some(endpoint),
                );
            }
            Verb::MoveLeader => {
                if etcd.leader() != Some(member) {
                    return self.reply(env, work_id, Ok(Reply::Done));
                }
                let now = env.shared().now();
                let connected = etcd.view(member, member, now).connected;
                let mut candidates = connected.filter(|other| *other != member);
                match candidates.next() {
                    Some(to) => self.request(env, work_id, MembershipRequest::MoveLeader(to), None),
                    None => self.refuse(
                        env,
                        work_id,
                        ErrorClass::Refused,
                        "no other etcd member can become the leader",
                    ),
                }
            }
            _ => panic!("{verb} is no change of membership"),
        }
    }

    /// Sends a request to etcd: to the leader if only the leader can decide, otherwise to any member that is not on the
    /// machine `except`.
    fn request(
        &mut self,
        env: &mut impl ClusterEnv,
        work_id: u64,
        request: MembershipRequest,
        except: Option<EndpointId>,
    ) {
        let leader = env.world().etcd.and_then(SimEtcd::leader);
        let member = match request {
            MembershipRequest::MoveLeader(_) => leader,
            MembershipRequest::Change(_) => env
                .world()
                .reachable_control_plane(except)
                .and_then(|endpoint| env.shared().machine(endpoint)?.member),
        };
        let Some(member) = member else {
            return self.refuse(
                env,
                work_id,
                ErrorClass::Retryable,
                "no etcd member responds",
            );
        };
        if let MembershipRequest::Change(change) = request {
            env.observer().check_member_change(change);
        }
        if let MembershipRequest::Change(ConfigChange::Remove(_)) = request {
            self.take_snapshot(env);
        }
        send(env, member, work_id, request);
    }

    pub(in crate::world) fn on_etcd_response(
        &mut self,
        env: &mut impl ClusterEnv,
        work_id: u64,
        outcome: EtcdOutcome,
    ) {
        let Some(job) = self.calls.open.get(&work_id).cloned() else {
            return;
        };
        let machine = job.call.target.machine();
        match (job.call.verb, outcome) {
            (Verb::RemoveMember, Ok(())) => {
                stop_removed_member(env, &machine);
                self.begin_work(env, work_id, Work::StopApiServer(machine));
            }
            // The join has removed a learner that was left over from an earlier attempt.
            (Verb::AddLearner, Ok(())) => {
                stop_removed_member(env, &machine);
                self.reply(env, work_id, Ok(Reply::Done));
            }
            (_, Ok(())) => self.reply(env, work_id, Ok(Reply::Done)),
            (_, Err(refusal)) => self.reply(env, work_id, Err(api_error(refusal))),
        }
    }
}

/// Sends a request to a member. The response carries `token`.
fn send(env: &mut impl ClusterEnv, to: MemberId, token: u64, request: MembershipRequest) {
    let rules = EngineRules {
        version: etcd_version(env.world().manifest),
        machines: env.world().machines_by_member(),
    };
    let check = |change: ConfigChange, view: &MembershipView| rules.check(change, view);
    env.with_etcd(|etcd, env| etcd.request(env, to, token, request, &check));
}

/// kubeadm on a machine requests a learner for that machine. It first queries every voter through the mesh.
pub(in crate::world) fn add_learner(env: &mut impl ClusterEnv, endpoint: EndpointId) {
    let via = env.world().reachable_voter(endpoint);
    let Some(via) = via.filter(|_| !env.world().is_missing_tunnel(endpoint)) else {
        return;
    };
    // An earlier request may still take effect. etcd accepts no second member with the same address.
    let started = env.world().etcd.map(SimEtcd::started);
    let is_new = |member: &MemberId| started.is_some_and(|all| !all.contains(*member));
    let pending = env.shared().member_at(endpoint).filter(is_new);
    if let Some(member) = pending.or_else(|| env.with_etcd(|etcd, _| etcd.provision())?) {
        env.shared_mut().place_member(member, endpoint);
        let request = MembershipRequest::Change(ConfigChange::AddLearner(member));
        send(env, via, KUBEADM_TOKEN, request);
    }
}

/// kubeadm on a machine requests the promotion of that machine's learner, once the learner has started.
pub(in crate::world) fn promote_learner(env: &mut impl ClusterEnv, endpoint: EndpointId) {
    let world = env.world();
    let runs = |member: &MemberId| world.etcd.is_some_and(|etcd| etcd.status(*member).healthy);
    let learner = world.shared.member_at(endpoint).filter(runs);
    if let Some((member, via)) = learner.zip(world.reachable_voter(endpoint)) {
        let request = MembershipRequest::Change(ConfigChange::Promote(member));
        send(env, via, KUBEADM_TOKEN, request);
    }
}

/// Stops the process of a removed member. The local API server keeps its connections until it is stopped too.
fn stop_removed_member(env: &mut impl ClusterEnv, machine: &ResourceId) {
    for endpoint in env.shared().endpoints_of(machine) {
        let Some(member) = env.shared_mut().machine_mut(endpoint).member.take() else {
            continue;
        };
        env.with_etcd(|etcd, env| etcd.crash(env, member));
        if env.shared().api_listens(endpoint) {
            env.shared_mut().strand_kubelets(endpoint);
        }
        env.shared_mut()
            .after(LIVENESS_TIMEOUT, WorldEvent::ApiDown(endpoint));
    }
    env.unmark_installed(machine, &machine.child("etcd"));
}

impl WorldView<'_> {
    /// Whether a running, reachable voter has no tunnel to the machine.
    fn is_missing_tunnel(&self, endpoint: EndpointId) -> bool {
        let voters = self.etcd.into_iter().flat_map(|etcd| etcd.config().voters);
        let mut others = voters.map(|member| self.shared.machine_of(member));
        others.any(|at| self.shared.orchestrator_reaches(at) && !self.shared.linked(endpoint, at))
    }

    /// A healthy voter that the machine can reach.
    fn reachable_voter(&self, endpoint: EndpointId) -> Option<MemberId> {
        let etcd = self.etcd?;
        etcd.config().voters.find(|member| {
            let at = self.shared.machine_of(*member);
            etcd.status(*member).healthy && pods_reach(self.shared, endpoint, at)
        })
    }

    /// The configured member of a machine, even if the machine has been replaced since.
    pub(in crate::world) fn member_of(&self, machine: &ResourceId) -> Option<MemberId> {
        let endpoints = self.shared.endpoints_of(machine);
        let etcd = self.etcd?;
        let mut members = etcd
            .config()
            .all()
            .filter(|m| endpoints.contains(&self.shared.machine_of(*m)));
        members.next()
    }

    pub(super) fn machines_by_member(&self) -> Vec<ResourceId> {
        let machine = |endpoint: &EndpointId| {
            self.shared
                .machine(*endpoint)
                .map_or_else(|| ResourceId::new(""), |h| h.id.clone())
        };
        self.shared.members.iter().map(machine).collect()
    }
}
