//! Tests of an etcd cluster under faults, in an environment where all delays are equal.

mod random_faults;
mod ticks;

use super::*;
use crate::etcd::comparison::uniform_env::UniformEnv;
use crate::etcd::member_id::ConfigChange;
use crate::etcd::version::EtcdRelease;
use ConfigChange::{AddLearner, AddVoter, Promote, Remove};
use MembershipRequest::{Change, MoveLeader};
use quorate_manifest::time::Span;

const V3_4: EtcdOptions = EtcdOptions::of(EtcdRelease::new(4, 23));
const V3_5: EtcdOptions = EtcdOptions::of(EtcdRelease::new(5, 21));

fn secs(secs: u64) -> Time {
    Time::ZERO + Span::from_secs(secs)
}

fn ms(ms: u64) -> Time {
    Time::ZERO + Span::from_ms(ms)
}

fn allow_all(_: ConfigChange, _: &MembershipView) -> MembershipResult {
    Ok(())
}

/// Runs a new cluster for 10 s, so that it elects a leader. Returns the cluster, its environment and the leader.
fn elected(options: EtcdOptions, voters: usize, seed: u64) -> (SimEtcd, UniformEnv, MemberId) {
    let mut env = UniformEnv::new(Span::from_ms(5), Span::from_ms(2));
    let mut etcd = SimEtcd::new(options, Seed(seed), voters);
    etcd.start_all(&mut env);
    env.run(&mut etcd, secs(10));
    let leader = etcd.leader().expect("ten seconds elect");
    env.notes.clear();
    (etcd, env, leader)
}

/// Returns the follower with the lowest number in a cluster of three.
fn first_follower(leader: MemberId) -> MemberId {
    let mut followers = MemberSet::first(3).without(leader);
    followers.next().expect("there are three")
}

fn time_of(env: &UniformEnv, expected: impl Fn(&EtcdNote) -> bool) -> Option<Time> {
    let (at, _) = env.notes.iter().find(|(_, note)| expected(note))?;
    Some(*at)
}

fn completed(env: &UniformEnv, of: u64) -> Option<bool> {
    env.notes.iter().find_map(|(_, note)| match note {
        EtcdNote::Completed { write, ok, .. } if *write == of => Some(*ok),
        _ => None,
    })
}

fn outcome(env: &UniformEnv, of: u64) -> Option<MembershipResult> {
    env.notes.iter().find_map(|(_, note)| match note {
        EtcdNote::Responded { token, outcome } if *token == of => Some(*outcome),
        _ => None,
    })
}

#[test]
fn leader_stays_without_faults() {
    for options in [V3_4, V3_5] {
        let (mut etcd, mut env, leader) = elected(options, 5, 1);
        let term = etcd.status(leader).term;
        env.run(&mut etcd, secs(600));
        assert_eq!(etcd.leader(), Some(leader));
        assert_eq!(etcd.status(leader).term, term);
        assert_eq!(etcd.connected_voters(leader, env.now()), 5);
        assert_eq!(etcd.started().len(), 5);
    }
}

#[test]
fn leader_that_receives_no_responses_steps_down() {
    for options in [V3_4, V3_5] {
        for seed in 0..20 {
            let (mut etcd, mut env, leader) = elected(options, 3, seed);
            let term = etcd.status(leader).term;
            for other in MemberSet::first(3).without(leader) {
                env.cut(other, leader);
            }
            env.run(&mut etcd, secs(20));
            let down =
                time_of(&env, |n| matches!(n, EtcdNote::SteppedDown { .. })).expect("it does");
            // Responses from the start of a CheckQuorum period still count at its end.
            assert!(down < ms(12_100), "{down}");
            let new = etcd.leader().expect("the others hear each other");
            assert_ne!(new, leader);
            // The old leader's vote requests arrive, but the others follow a live leader and ignore them.
            let (before, at) = (etcd.status(new).term, env.now());
            env.run(&mut etcd, at + Span::from_secs(60));
            assert_eq!((etcd.leader(), etcd.status(new).term), (Some(new), before));
            let old_term = etcd.status(leader).term;
            if options.pre_vote {
                assert!(old_term <= before, "pre-vote raises no term");
            } else {
                assert!(old_term > term + 20, "it stood again and again");
            }
        }
    }
}

#[test]
fn acknowledged_writes_are_missing_where_they_did_not_arrive() {
    let (mut etcd, mut env, leader) = elected(V3_5, 3, 1);
    let others = MemberSet::first(3).without(leader);
    let alone = others.min().expect("there are three");
    for (writes, until) in [(1..=5, 11), (6..=8, 12)] {
        for write in writes {
            assert_eq!(etcd.propose(&mut env, leader, write), Ok(()));
        }
        env.run(&mut etcd, secs(until));
        env.isolate(alone, MemberSet::first(3));
    }
    assert_eq!(etcd.acknowledged_writes(), 8);
    let missing = |member| etcd.acknowledged_writes_missing_at(member);
    assert_eq!([missing(leader), missing(alone)], [0, 3]);
}

#[test]
fn isolated_member_deposes_the_leader_only_without_pre_vote() {
    for (options, seed) in (0..40).map(|seed| ([V3_4, V3_5][seed as usize % 2], seed)) {
        let (mut etcd, mut env, leader) = elected(options, 3, seed);
        let alone = first_follower(leader);
        let term = etcd.status(leader).term;
        env.isolate(alone, MemberSet::first(3));
        env.run(&mut etcd, secs(150));
        assert_eq!(etcd.leader(), Some(leader));
        let raised = etcd.status(alone).term - term;
        env.heal();
        env.run(&mut etcd, secs(170));
        let now = etcd.status(etcd.leader().expect("all are back")).term;
        if options.pre_vote {
            assert_eq!((raised, now), (0, term), "seed {seed}");
        } else {
            // Isolated for 140 s, with one campaign in 10 to 19 ticks plus the time to notice.
            assert!((85..115).contains(&raised), "seed {seed}: {raised}");
            assert!(now > term + raised, "seed {seed}: a further election");
        }
        assert!(etcd.violations().is_empty());
    }
}

/// On a real cluster (etcd 3.4), an isolated leader follows a new leader 2.9 to 4.6 s after the path is restored. That
/// includes a tunnel handshake and a polling interval, which this test does not have.
#[test]
fn reconnected_member_recovers_within_seconds() {
    let mut times: Vec<u64> = (0..200)
        .map(|seed| {
            let (mut etcd, mut env, leader) = elected(V3_4, 3, seed);
            env.isolate(leader, MemberSet::first(3));
            env.run(&mut etcd, secs(22));
            env.heal();
            let clean = |etcd: &SimEtcd| MemberSet::first(3).all(|m| etcd.status(m).healthy);
            while !clean(&etcd) || etcd.leader() == Some(leader) && env.now() < secs(23) {
                env.run(&mut etcd, env.now() + Span::from_ms(10));
            }
            env.now().since(secs(22)).as_ms()
        })
        .collect();
    times.sort_unstable();
    println!(
        "back after {} / {} / {} ms",
        times[0], times[100], times[199]
    );
    assert!(
        times[100] > 500 && times[100] < 4_000 && times[199] < 8_000,
        "{times:?}"
    );
}

#[test]
fn write_needs_a_quorum() {
    let (mut etcd, mut env, leader) = elected(V3_5, 3, 4);
    let follower = first_follower(leader);
    etcd.propose(&mut env, follower, 7).expect("it runs");
    env.run(&mut etcd, ms(10_200));
    assert_eq!(completed(&env, 7), Some(true));
    env.isolate(leader, MemberSet::first(3));
    etcd.propose(&mut env, leader, 8).expect("it runs");
    env.run(&mut etcd, secs(30));
    assert_eq!(completed(&env, 8), Some(false));
    let gone = time_of(&env, |n| matches!(n, EtcdNote::Completed { write: 8, .. })).expect("gone");
    assert!(
        (ms(17_200)..ms(17_400)).contains(&gone),
        "a request waits for 7 s: {gone}"
    );
    etcd.crash(&mut env, leader);
    assert_eq!(
        etcd.propose(&mut env, leader, 9),
        Err(MembershipError::NoResponse)
    );
}

#[test]
fn a_write_without_a_leader_waits_for_one() {
    let (mut etcd, mut env, leader) = elected(V3_5, 3, 5);
    etcd.crash(&mut env, leader);
    env.run(&mut etcd, ms(12_500));
    let survivor = first_follower(leader);
    let mut others = MemberSet::first(3).without(leader).without(survivor);
    etcd.crash(&mut env, others.next().expect("there are three"));
    env.run(&mut etcd, ms(15_000));
    assert_eq!(etcd.leader(), None);
    assert!(!etcd.status(survivor).healthy);
    etcd.propose(&mut env, survivor, 1).expect("it runs");
    etcd.start(&mut env, leader);
    env.run(&mut etcd, secs(21));
    assert_eq!(completed(&env, 1), Some(true));
}

#[test]
fn member_is_replaced_through_a_learner() {
    let (mut etcd, mut env, leader) = elected(V3_5, 3, 6);
    let new = etcd.provision().expect("there is room");
    etcd.request(&mut env, leader, 1, Change(Promote(new)), &allow_all);
    assert_eq!(outcome(&env, 1), Some(Err(MembershipError::NotFound)));
    etcd.request(&mut env, leader, 2, Change(AddLearner(new)), &allow_all);
    env.run(&mut etcd, secs(11));
    assert_eq!(outcome(&env, 2), Some(Ok(())));
    etcd.request(&mut env, leader, 3, Change(Promote(new)), &allow_all);
    assert_eq!(
        outcome(&env, 3),
        Some(Err(MembershipError::LearnerNotReady))
    );
    etcd.start(&mut env, new);
    env.run(&mut etcd, secs(13));
    assert!(etcd.status(new).healthy && etcd.config().learners.contains(new));
    etcd.request(&mut env, leader, 4, Change(Promote(new)), &allow_all);
    env.run(&mut etcd, secs(14));
    assert_eq!(outcome(&env, 4), Some(Ok(())));
    assert_eq!(etcd.config().voters.len(), 4);
    // The view for the rules: the new voter is connected, but not for 5 s yet.
    let young = etcd.view(leader, new, ms(12_000));
    assert!(
        young.target_connected && !young.connected.contains(new) && young.started.contains(new)
    );
    etcd.request(&mut env, leader, 5, Change(Remove(leader)), &allow_all);
    env.run(&mut etcd, secs(20));
    assert_eq!(outcome(&env, 5), Some(Ok(())));
    assert!(!etcd.status(leader).running, "a removed member stops");
    assert!(etcd.leader().is_some_and(|l| l != leader));
    assert_eq!(etcd.config().voters.len(), 3);
    assert_eq!(etcd.violations().len(), 0);
}

#[test]
fn last_member_that_is_killed_after_a_removal_leads_again() {
    let (mut etcd, mut env, leader) = elected(V3_5, 2, 6);
    let other = etcd.config().voters.without(leader).next().expect("two");
    let removal = Change(Remove(other));
    etcd.request(&mut env, leader, 1, removal, &allow_all);
    env.run(&mut etcd, secs(20));
    assert_eq!(outcome(&env, 1), Some(Ok(())));
    etcd.crash(&mut env, leader);
    etcd.start(&mut env, leader);
    env.run(&mut etcd, secs(30));
    assert_eq!(etcd.leader(), Some(leader));
}

#[test]
fn membership_change_follows_the_given_rules() {
    let (mut etcd, mut env, leader) = elected(V3_5, 3, 7);
    let new = etcd.provision().expect("there is room");
    let unhealthy = |_: ConfigChange, view: &MembershipView| {
        assert_eq!((view.connected.len(), view.config.voters.len()), (3, 3));
        Err(MembershipError::Unhealthy)
    };
    let request = Change(AddVoter(new));
    etcd.request(&mut env, leader, 1, request, &unhealthy);
    env.run(&mut etcd, secs(12));
    assert_eq!(outcome(&env, 1), Some(Err(MembershipError::Unhealthy)));
    assert_eq!(etcd.config().voters.len(), 3);
}

#[test]
fn move_leader_causes_no_leaderless_time() {
    let (mut etcd, mut env, leader) = elected(V3_5, 3, 8);
    let target = first_follower(leader);
    etcd.request(&mut env, target, 1, MoveLeader(target), &allow_all);
    assert_eq!(outcome(&env, 1), Some(Err(MembershipError::NotLeader)));
    etcd.request(&mut env, leader, 2, MoveLeader(target), &allow_all);
    env.run(&mut etcd, ms(10_300));
    assert_eq!(outcome(&env, 2), Some(Ok(())));
    assert_eq!(etcd.leader(), Some(target));
    etcd.stop(&mut env, target);
    env.run(&mut etcd, ms(10_600));
    assert!(
        etcd.leader().is_some_and(|l| l != target),
        "a polite stop hands over first"
    );
    assert!(!etcd.status(target).running);
}

#[test]
fn paused_leader_is_replaced_and_resumes_as_follower() {
    let (mut etcd, mut env, leader) = elected(V3_5, 3, 9);
    etcd.pause(&mut env, leader);
    env.run(&mut etcd, secs(20));
    let new = etcd.leader().expect("two of three elect");
    assert_ne!(new, leader);
    etcd.resume(&mut env, leader);
    env.run(&mut etcd, secs(24));
    assert_eq!(etcd.leader(), Some(new));
    assert_eq!(etcd.status(leader).leader, Some(new));
}

#[test]
fn leader_with_a_slow_disk_is_replaced() {
    let (mut etcd, mut env, leader) = elected(V3_5, 3, 10);
    env.set_disk(leader, Span::from_secs(3));
    etcd.propose(&mut env, leader, 1).expect("it runs");
    env.run(&mut etcd, secs(14));
    assert!(
        etcd.leader().is_some_and(|l| l != leader),
        "no heartbeat leaves during a write"
    );
}

/// As in real etcd, members whose disks are equally slow count no ticks while they write.
#[test]
fn leader_stays_while_every_disk_is_slow() {
    for (seed, options) in (0..20).flat_map(|seed| [(seed, V3_4), (seed, V3_5)]) {
        let (mut etcd, mut env, leader) = elected(options, 3, seed);
        MemberSet::first(3).for_each(|member| env.set_disk(member, Span::from_secs(2)));
        for write in 0..30 {
            etcd.propose(&mut env, leader, write).expect("it runs");
            env.run(&mut etcd, env.now() + Span::from_secs(1));
        }
        assert_eq!(time_of(&env, |n| matches!(n, EtcdNote::Leads { .. })), None);
        assert!(completed(&env, 20).is_some(), "seed {seed}: writes end");
        // With fast disks again, the leader's clock runs normally.
        MemberSet::first(3).for_each(|member| env.set_disk(member, Span::from_ms(2)));
        env.run(&mut etcd, env.now() + Span::from_secs(30));
        etcd.propose(&mut env, leader, 99).expect("it runs");
        env.run(&mut etcd, env.now() + Span::from_ms(100));
        assert_eq!(completed(&env, 99), Some(true), "seed {seed}");
    }
}

#[test]
fn member_far_behind_receives_a_snapshot() {
    let options = EtcdOptions {
        snapshot_count: 100,
        catch_up_entries: 10,
        ..V3_5
    };
    let (mut etcd, mut env, leader) = elected(options, 3, 11);
    let away = first_follower(leader);
    etcd.crash(&mut env, away);
    for write in 0..1_000 {
        etcd.propose(&mut env, leader, write).expect("it runs");
        env.run(&mut etcd, env.now() + Span::from_ms(20));
    }
    etcd.start(&mut env, away);
    env.run(&mut etcd, env.now() + Span::from_secs(3));
    assert_eq!(etcd.status(away).applied, etcd.status(leader).applied);
    for write in 1_000..1_300 {
        etcd.propose(&mut env, leader, write).expect("it runs");
        env.run(&mut etcd, env.now() + Span::from_ms(20));
    }
    let entries = etcd.entries_in_memory();
    assert!(entries < 250, "{entries} entries are held");
    assert!(etcd.violations().is_empty(), "{:?}", etcd.violations());
}

#[test]
fn safety_reports_a_majority_that_lost_its_data() {
    let (mut etcd, mut env, leader) = elected(V3_5, 3, 12);
    for write in 0..20 {
        etcd.propose(&mut env, leader, write).expect("it runs");
    }
    env.run(&mut etcd, secs(12));
    assert_eq!(completed(&env, 19), Some(true));
    MemberSet::first(3).for_each(|member| etcd.crash(&mut env, member));
    for member in MemberSet::first(3).without(leader) {
        etcd.start_without_data(&mut env, member);
    }
    env.run(&mut etcd, secs(20));
    let texts: Vec<_> = etcd.violations().iter().map(|v| v.text.as_str()).collect();
    let found = |part: &str| texts.iter().any(|text| text.contains(part));
    assert!(
        found("was acknowledged") && found("two leaders in term"),
        "{texts:?}"
    );
}

#[test]
fn stream_delivers_messages_in_order() {
    /// An environment whose delay changes from message to message. It records the arrival time of each message.
    struct Jitter(UniformEnv, u64, Vec<(MemberId, MemberId, Time)>);
    impl EtcdEnv for Jitter {
        fn now(&self) -> Time {
            self.0.now()
        }
        fn after(&mut self, delay: Span, event: EtcdEvent) {
            if let EtcdEvent::Deliver { message, .. } = event {
                self.2.push((message.from, message.to, self.now() + delay));
            }
            self.0.after(delay, event);
        }
        fn message_delay(&mut self, _: MemberId, _: MemberId) -> Option<Span> {
            self.1 = (self.1 + 67) % 150;
            Some(Span::from_ms(self.1))
        }
        fn fsync_delay(&mut self, _: MemberId) -> Span {
            Span::from_ms(2)
        }
        fn note(&mut self, _: EtcdNote) {}
    }
    let (mut etcd, env, leader) = elected(V3_5, 3, 13);
    let mut jitter = Jitter(env, 0, Vec::new());
    for write in 0..100 {
        etcd.propose(&mut jitter, leader, write).expect("it runs");
        let until = jitter.now() + Span::from_ms(30);
        while let Some(event) = jitter.0.next(until) {
            etcd.handle(&mut jitter, &event);
        }
    }
    for from in MemberSet::first(3) {
        for to in MemberSet::first(3) {
            let pair = jitter.2.iter().filter(|(a, b, _)| (*a, *b) == (from, to));
            assert!(pair.map(|(_, _, at)| at).is_sorted());
        }
    }
    assert!(jitter.2.len() > 400);
}
