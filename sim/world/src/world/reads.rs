//! Linearizable etcd reads. A plain `get` from the API needs one, whatever the API server has in its cache, and so does
//! an API server's readiness check.
//!
//! A follower requests the leader's read index, and the leader responds once a quorum has confirmed its leadership. A
//! read uses no disk, but a member that is writing to a slow disk responds late. The outcome of a read follows from
//! etcd's state at one instant, and its duration from round trips, so a read puts no message in the queue. This module
//! does not depend on which client reads.

use super::events::WorldEvent;
use super::shared::SharedState;
use crate::etcd::raft::RaftRole;
use crate::etcd::{MemberId, MemberSet, SimEtcd};
use crate::ids::EndpointId;
use crate::traffic::RequestId;
use quorate_manifest::time::Span;

/// A read that waits until etcd can serve it.
#[derive(Debug, Clone, Copy)]
struct WaitingRead {
    request: RequestId,
    /// The API server's machine.
    endpoint: EndpointId,
}

/// The duration of a read that starts now at this machine's member, or `None` if etcd cannot serve it.
pub(super) fn read_time(
    etcd: Option<&SimEtcd>,
    shared: &SharedState,
    endpoint: EndpointId,
) -> Option<Span> {
    let (etcd, member) = (etcd?, shared.member_at(endpoint)?);
    let status = etcd.status(member);
    let can_serve = status.healthy && shared.is_connected_to_etcd(endpoint);
    let leader = status.leader.filter(|_| can_serve)?;
    let confirmation = confirmation_time(etcd, shared, leader)? + shared.database_wait(endpoint);
    if leader == member {
        return Some(confirmation);
    }
    let leader_machine = shared.machine_of(leader);
    let is_reachable = shared.reaches(endpoint, leader_machine);
    is_reachable.then(|| {
        shared.log_wait(endpoint) + shared.net.base_rtt(endpoint, leader_machine) + confirmation
    })
}

/// Whether an API server is ready. A leader without a quorum cannot serve reads, even before it notices the loss. Its
/// followers count as ready until they have no leader, because an election finishes before their health checks have
/// failed often enough.
pub(super) fn is_ready(etcd: Option<&SimEtcd>, shared: &SharedState, endpoint: EndpointId) -> bool {
    let (Some(etcd), Some(member)) = (etcd, shared.member_at(endpoint)) else {
        return false;
    };
    let status = etcd.status(member);
    let leads = status.leader == Some(member);
    status.healthy
        && shared.is_connected_to_etcd(endpoint)
        && (!leads || confirmation_time(etcd, shared, member).is_some())
}

/// The time until a quorum has confirmed this member's leadership: the round trip to the farthest member of the nearest
/// quorum, plus writes to slow disks at either end. `None` if there is no quorum, or if the member is not the leader.
fn confirmation_time(etcd: &SimEtcd, shared: &SharedState, leader: MemberId) -> Option<Span> {
    let status = etcd.status(leader);
    if !status.healthy || status.role != RaftRole::Leader {
        return None;
    }
    let leader_machine = shared.machine_of(leader);
    let confirms = |peer: &MemberId| {
        let status = etcd.status(*peer);
        status.running && !status.paused && shared.reaches(leader_machine, shared.machine_of(*peer))
    };
    let others = status.config.voters.without(leader);
    let reachable: MemberSet = others.filter(confirms).collect();
    let needed = status.config.quorum() - 1;
    let disk_wait = shared.log_wait(leader_machine);
    if needed == 0 {
        return Some(disk_wait);
    }
    let trip = |peer: MemberId| {
        let peer_machine = shared.machine_of(peer);
        let trip =
            shared.net.base_rtt(leader_machine, peer_machine) + shared.log_wait(peer_machine);
        (trip, peer)
    };
    let rank = |one: (Span, MemberId)| reachable.map(trip).filter(|other| *other < one).count();
    let farthest = reachable.map(trip).find(|one| rank(*one) + 1 == needed);
    farthest.map(|(trip, _)| disk_wait + trip)
}

#[derive(Debug, Clone, Default)]
pub(super) struct ApiReads {
    waiting: Vec<WaitingRead>,
}

impl ApiReads {
    /// Queues a read that the API server's etcd member cannot serve now. Returns false if there is no running member,
    /// in which case the read fails immediately.
    pub(super) fn wait(
        &mut self,
        shared: &mut SharedState,
        etcd: Option<&SimEtcd>,
        request: RequestId,
        endpoint: EndpointId,
    ) -> bool {
        let member = shared.member_at(endpoint);
        let runs = |etcd: &&SimEtcd| member.is_some_and(|member| etcd.status(member).running);
        let Some(etcd) = etcd.filter(runs) else {
            return false;
        };
        let timeout = etcd.options().request_timeout();
        shared.after(timeout, WorldEvent::ReadExpires(request));
        self.waiting.push(WaitingRead { request, endpoint });
        true
    }

    /// Removes and returns the reads that etcd can serve by now.
    pub(super) fn take_ready(
        &mut self,
        shared: &SharedState,
        etcd: Option<&SimEtcd>,
    ) -> Vec<RequestId> {
        let is_ready = |read: &mut WaitingRead| read_time(etcd, shared, read.endpoint).is_some();
        let ready = self.waiting.extract_if(.., is_ready);
        ready.map(|read| read.request).collect()
    }

    /// Removes a read after etcd's request timeout. Returns false if the read was no longer waiting.
    pub(super) fn expire(&mut self, request: RequestId) -> bool {
        let at = self.waiting.iter().position(|read| read.request == request);
        at.map(|at| self.waiting.remove(at)).is_some()
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::fault::FaultProcess;
    use crate::traffic::{PopulationSettings, RequestKind};
    use crate::world::ClientSite;
    use crate::world::SimWorld;
    use crate::world::shared::mesh::tests::built;

    fn read(world: &SimWorld, endpoint: EndpointId) -> Option<Span> {
        read_time(world.etcd.as_ref(), &world.shared, endpoint)
    }

    #[test]
    fn read_takes_the_round_trips_to_the_leader_and_to_the_nearest_quorum() {
        let mut world = built();
        let etcd = world.etcd.as_ref().expect("it was built");
        let leader = world.shared.machine_of(etcd.leader().expect("all run"));
        let voters = etcd.config().voters;
        let all = voters.map(|member| world.shared.machine_of(member));
        let followers: Vec<EndpointId> = all.filter(|endpoint| *endpoint != leader).collect();
        let trips = [followers[0], followers[1]].map(|to| world.shared.net.base_rtt(leader, to));
        let confirmed = trips[0].min(trips[1]);
        assert_eq!(read(&world, leader), Some(confirmed));
        for (follower, trip) in followers.iter().zip(trips) {
            assert_eq!(read(&world, *follower), Some(trip + confirmed));
        }
        // The other follower completes the quorum. When it is frozen too, there is no quorum.
        assert!(world.freeze(followers[0], FaultProcess::Etcd));
        assert_eq!(read(&world, leader), Some(trips[1]));
        assert_eq!(read(&world, followers[0]), None);
        assert!(world.freeze(followers[1], FaultProcess::Etcd));
        assert_eq!(read(&world, leader), None);
    }

    #[test]
    fn read_waits_for_the_next_leader() {
        let mut world = built();
        let run = |world: &mut SimWorld, secs: u64| {
            let until = world.now() + Span::from_secs(secs);
            world.run(until);
        };
        run(&mut world, 90);
        let site = world.add_site(&ClientSite {
            name: "readers".to_owned(),
            rtt: Span::from_ms(20),
            near: None,
            caches: true,
            strict_ttl: false,
        });
        let settings = PopulationSettings {
            site,
            kind: RequestKind::ApiRead,
            ..PopulationSettings::default()
        };
        let readers = world.add_population("readers", "api/api", settings);
        let readers = readers.expect("the manifest has this role");
        world.start_population(readers);
        run(&mut world, 20);
        let slowest = |world: &SimWorld| {
            let latency = world.traffic().stats(readers).latency_us();
            Span::from_us(latency.max())
        };
        assert!(slowest(&world) < Span::from_ms(400), "{}", slowest(&world));
        let leader = world.etcd.as_ref().and_then(SimEtcd::leader);
        let leader = world.shared.machine_of(leader.expect("all run"));
        assert!(world.kill_process(leader, FaultProcess::Etcd));
        run(&mut world, 10);
        let waited = slowest(&world);
        let expected = Span::from_ms(500)..Span::from_secs(4);
        assert!(expected.contains(&waited), "{waited}");
    }
}
