//! Random faults, requests and writes with many seeds: raft's guarantees hold, and the cluster
//! works after the last fault.

use super::*;
use crate::kernel::HashChain;
use quorate_model::random::{SeededRng, hash_name};

/// Runs a cluster with random faults; `seed` determines what fails, where and when.
fn run_with_random_faults(
    options: EtcdOptions,
    voters: usize,
    seed: u64,
) -> (SimEtcd, UniformEnv, u64) {
    let mut env = UniformEnv::new(Span::from_ms(8), Span::from_ms(6));
    let mut etcd = SimEtcd::new(options, Seed(seed), voters);
    etcd.start_all(&mut env);
    let mut draws: SeededRng = Seed(seed).stream("torment", "test");
    for write in 0..400 {
        let pick = |draws: &mut SeededRng, n: usize| MemberId(draws.below(n as u64) as u8);
        let n = etcd.members().count();
        let (one, other) = (pick(&mut draws, n), pick(&mut draws, n));
        let request = match draws.below(40) {
            0..2 => without_request(|| etcd.crash(&mut env, one)),
            2..8 => without_request(|| etcd.start(&mut env, one)),
            8..10 => without_request(|| env.cut(one, other)),
            10 => without_request(|| env.isolate(one, MemberSet::first(n))),
            11..14 => without_request(|| env.heal()),
            14 => without_request(|| etcd.pause(&mut env, one)),
            15..18 => without_request(|| etcd.resume(&mut env, one)),
            18 => without_request(|| etcd.stop(&mut env, one)),
            19 if n < 12 => etcd.provision().map(|m| Change(AddLearner(m))),
            20 => Some(Change(Promote(one))),
            21 if etcd.config().voters.len() > 3 => Some(Change(Remove(one))),
            22 => Some(MoveLeader(one)),
            _ => None,
        };
        if let (Some(request), Some(leader)) = (request, etcd.leader()) {
            etcd.request(&mut env, leader, write, request, &allow_all);
        }
        let _: MembershipResult = etcd.propose(&mut env, other, write);
        env.run(&mut etcd, env.now() + Span::from_ms(draws.below(600)));
    }
    let mut chain = HashChain::default();
    for (at, note) in &env.notes {
        chain.add(hash_name(&format!("{note:?}")), at.0);
    }
    (etcd, env, chain.hash())
}

/// Performs an action that is not a request to the cluster.
fn without_request(act: impl FnOnce()) -> Option<MembershipRequest> {
    act();
    None
}

#[test]
fn random_faults_break_no_safety_rule_and_the_cluster_recovers() {
    let mut done = 0;
    for seed in 0..150 {
        let compacting = EtcdOptions {
            snapshot_count: 40,
            catch_up_entries: 5,
            ..[V3_4, V3_5][seed as usize % 2]
        };
        let (mut etcd, mut env, _) =
            run_with_random_faults(compacting, 3 + 2 * (seed as usize % 2), seed);
        let violations = etcd.violations();
        assert!(violations.is_empty(), "seed {seed}: {violations:?}");
        env.heal();
        etcd.members()
            .for_each(|member| etcd.resume(&mut env, member));
        etcd.config()
            .all()
            .for_each(|member| etcd.start(&mut env, member));
        env.run(&mut etcd, env.now() + Span::from_secs(20));
        let leader = etcd
            .leader()
            .unwrap_or_else(|| panic!("seed {seed}: no leader"));
        etcd.propose(&mut env, leader, 10_000).expect("it runs");
        env.run(&mut etcd, env.now() + Span::from_secs(1));
        assert_eq!(completed(&env, 10_000), Some(true), "seed {seed}");
        let violations = etcd.violations();
        assert!(violations.is_empty(), "seed {seed}: {violations:?}");
        let ok =
            |(_, note): &&(Time, EtcdNote)| matches!(note, EtcdNote::Completed { ok: true, .. });
        done += env.notes.iter().filter(ok).count();
    }
    assert!(done > 15_000, "{done} writes prove little");
}

#[test]
fn same_seed_gives_the_same_etcd_run() {
    let hash = |seed| run_with_random_faults(V3_5, 5, seed).2;
    assert_eq!(hash(1), hash(1));
    assert_ne!(hash(1), hash(2));
}
