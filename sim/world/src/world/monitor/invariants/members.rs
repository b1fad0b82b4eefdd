//! Invariants for etcd membership changes and member restarts.

use crate::etcd::{ConfigChange, MemberId, MemberSet};
use crate::ids::EndpointId;
use crate::world::monitor::sometimes::changes_membership;
use crate::world::monitor::{Invariant, Observer};
use crate::world::shared::label;
use quorate_manifest::quorum::quorum;
use quorate_manifest::time::Span;
use quorate_model::resource::ResourceId;

/// The orchestrator is expected to know of any condition that has lasted this long: a connection times out after 5 s,
/// and a view of the cluster is used for 5 s.
const DETECTION_DELAY: Span = Span::from_secs(15);

impl Observer<'_> {
    /// Records which members are down or unhealthy, and checks that there is at most one learner.
    pub(in crate::world) fn check_members(&mut self) {
        let Some(etcd) = self.world.etcd else { return };
        let (config, now) = (etcd.config(), self.world.shared.now());
        let is_down = |member: &MemberId| {
            let status = etcd.status(*member);
            !status.running || status.paused
        };
        let previous = std::mem::take(&mut self.monitor.memory.down_since);
        let since = |member| (member, previous.get(&member).copied().unwrap_or(now));
        self.monitor.memory.down_since = config.voters.filter(is_down).map(since).collect();
        let previous = std::mem::take(&mut self.monitor.memory.unhealthy_since);
        let since = |member| (member, previous.get(&member).copied().unwrap_or(now));
        let members = config.voters.chain(config.learners);
        let unhealthy = members.filter(|member| !etcd.status(*member).healthy);
        self.monitor.memory.unhealthy_since = unhealthy.map(since).collect();
        if config.learners.len() > 1 {
            let text = format!("etcd has {} learners", config.learners.len());
            self.violate(Invariant::Guard, text);
        }
    }

    /// The number of voters, and the number of voters that the orchestrator may still believe to be running.
    fn voters_as_known(&self) -> (u32, u32) {
        let voters = self.world.etcd.map(|etcd| etcd.config().voters.len());
        let voters = voters.unwrap_or_default() as u32;
        let down = self.monitor.memory.down_since.values();
        let down = down.filter(|since| self.world.shared.now().since(**since) >= DETECTION_DELAY);
        (voters, voters.saturating_sub(down.count() as u32))
    }

    /// Checks that the other voters keep a quorum while a member restarts. That is impossible with fewer than three.
    pub(in crate::world) fn check_restart(&mut self, member: MemberId) {
        let (voters, running) = self.voters_as_known();
        let etcd = self.world.etcd.expect("it has a member");
        let is_healthy_voter = etcd.config().voters.contains(member) && etcd.status(member).healthy;
        if is_healthy_voter && voters >= 3 && running == quorum(voters) {
            let text = format!("{member} is restarted while {running} of {voters} voters run");
            self.violate(Invariant::Guard, text);
        }
    }

    /// Checks the join of a control plane node. The quorum must survive if the new member fails to start.
    pub(in crate::world) fn check_join(&mut self, machine: &ResourceId) {
        let (voters, running) = self.voters_as_known();
        let is_new = self.world.member_of(machine).is_none();
        let problem = if self.concurrent_changes() > 1 {
            "during another change".to_owned()
        } else if is_new && voters > 1 && running < quorum(voters + 1) {
            format!("while {running} of {voters} voters run")
        } else {
            return;
        };
        self.violate(
            Invariant::Guard,
            format!("{} joins {problem}", label(machine)),
        );
    }

    fn concurrent_changes(&self) -> usize {
        let calls = self.driver.open_calls();
        calls.filter(|call| changes_membership(call.verb)).count()
    }

    /// Checks any other membership change that the orchestrator requests.
    pub(in crate::world) fn check_member_change(&mut self, change: ConfigChange) {
        self.check_quorum_after(change);
        let problem = match change {
            _ if self.concurrent_changes() > 1 => "is requested during another change",
            ConfigChange::Remove(member) if self.is_known_to_lead(member) => "removes the leader",
            _ => return,
        };
        self.violate(Invariant::Guard, format!("{change:?} {problem}"));
    }

    /// Checks a kubeadm reset. It must not delete a voter's data, unless the voter's `kubeadm init` is unfinished.
    pub(in crate::world) fn check_kubeadm_reset(&mut self, endpoint: EndpointId) {
        let (shared, etcd) = (self.world.shared, self.world.etcd);
        let voters = etcd.map(|etcd| etcd.config().voters);
        let membership = shared.member_at(endpoint).zip(voters);
        let is_needed = |voters: MemberSet| voters.len() > 1 || self.world.etcd_data_exists();
        if membership.is_some_and(|(member, voters)| voters.contains(member) && is_needed(voters)) {
            let text = format!("{} is reset while it is a voter", shared.label(endpoint));
            self.violate(Invariant::Guard, text);
        }
    }

    /// Reports a member that starts a new cluster although another cluster's data exists.
    pub(in crate::world) fn report_second_cluster(&mut self, endpoint: EndpointId) {
        let label = self.world.shared.label(endpoint);
        self.violate(Invariant::Guard, format!("{label} starts a second cluster"));
    }

    /// Checks a member that starts with restored data: two clusters must never serve under one name.
    pub(in crate::world) fn check_all_stopped(&mut self, endpoint: EndpointId) {
        let etcd = self.world.etcd;
        if etcd.is_some_and(|etcd| etcd.members().any(|it| etcd.status(it).running)) {
            self.report_second_cluster(endpoint);
        }
    }

    fn is_known_to_lead(&self, member: MemberId) -> bool {
        let leads = self.world.etcd.and_then(|etcd| etcd.leader()) == Some(member);
        let last = self.monitor.leader().last();
        leads
            && last.is_some_and(|(since, leader)| {
                leader.is_some() && self.world.shared.now().since(*since) >= DETECTION_DELAY
            })
    }

    /// Checks that a change does not leave fewer healthy voters than a quorum, if there was a quorum before. A member
    /// that failed after the orchestrator's last view counts as healthy, because no guard could know of the failure.
    fn check_quorum_after(&mut self, change: ConfigChange) {
        let Some(etcd) = self.world.etcd else { return };
        let config = etcd.config();
        let (now, unhealthy) = (
            self.world.shared.now(),
            &self.monitor.memory.unhealthy_since,
        );
        let is_healthy = |member: &MemberId| etcd.status(*member).healthy;
        let has_just_failed = |member: &MemberId| {
            let since = unhealthy.get(member).copied().unwrap_or(now);
            now.since(since) < DETECTION_DELAY
        };
        let new_voters = match change {
            ConfigChange::Remove(member) => config.voters.without(member),
            ConfigChange::Promote(member) | ConfigChange::AddVoter(member) => {
                config.voters.with(member)
            }
            ConfigChange::AddLearner(_) => config.voters,
        };
        let healthy_before = config.voters.filter(is_healthy).count() as u32;
        let healthy = new_voters.filter(|it| is_healthy(it) || has_just_failed(it));
        let healthy = healthy.count() as u32;
        let had_quorum = healthy_before >= quorum(config.voters.len() as u32);
        let has_quorum = healthy >= quorum(new_voters.len() as u32);
        if had_quorum && !has_quorum {
            let text = format!(
                "{change:?} leaves {healthy} of {} voters healthy",
                new_voters.len()
            );
            self.violate(Invariant::Guard, text);
        }
    }
}
