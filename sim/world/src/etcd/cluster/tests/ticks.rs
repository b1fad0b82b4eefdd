//! Tests that members wake only for ticks that may have an effect, and merely count the others.

use super::*;
use std::collections::BTreeMap;

#[test]
fn follower_does_not_wake_while_heartbeats_arrive() {
    let (mut etcd, mut env, leader) = elected(V3_5, 3, 1);
    let mut ticks: BTreeMap<u8, u32> = BTreeMap::new();
    while let Some(event) = env.next(secs(110)) {
        if let EtcdEvent::Tick(life) = event {
            *ticks.entry(life.member.0).or_default() += 1;
        }
        etcd.handle(&mut env, &event);
    }
    for (member, ticks) in ticks {
        if member == leader.0 {
            assert_eq!(ticks, 1_000, "the leader wakes for each tick of 100 ms");
        } else {
            // A follower's timeouts are 10 to 19 ticks, and so are the intervals between its wake-ups.
            assert!((50..=112).contains(&ticks), "{ticks} ticks in 100 s");
        }
    }
}

#[test]
fn campaign_starts_at_a_tick_of_the_member() {
    let (mut etcd, mut env, _) = elected(V3_5, 5, 3);
    // A pause does not shift the ticks, and ticks during the pause do not count.
    for round in 1..30 {
        let at = secs(10 + 20 * round);
        env.run(&mut etcd, at);
        let leader = etcd.leader().expect("20 s elect");
        etcd.pause(&mut env, leader);
        env.run(&mut etcd, at + Span::from_ms(3_333));
        etcd.resume(&mut env, leader);
    }
    let mut phases: BTreeMap<u8, Vec<u64>> = BTreeMap::new();
    for (at, note) in &env.notes {
        if let EtcdNote::Campaigns {
            member, pre: true, ..
        } = note
        {
            phases.entry(member.0).or_default().push(at.0 % 100_000_000);
        }
    }
    assert!(
        phases.values().map(Vec::len).sum::<usize>() >= 29,
        "each pause costs an election"
    );
    for (member, phases) in phases {
        assert!(
            phases.iter().all(|phase| *phase == phases[0]),
            "{member}: {phases:?}"
        );
    }
}

#[test]
fn follower_campaigns_after_its_election_timeout() {
    for seed in 0..50 {
        let (mut etcd, mut env, leader) = elected(V3_5, 3, seed);
        let cut_at = env.now();
        env.isolate(leader, MemberSet::first(3));
        let campaigns = |note: &EtcdNote| matches!(note, EtcdNote::Campaigns { pre: true, .. });
        let first = env
            .run_until(&mut etcd, secs(60), campaigns)
            .expect("a member campaigns");
        // The last heartbeat arrived between one period and one trip before the cut and one trip
        // after it. The timeout is 10 to 19 ticks, of which the first may be short.
        let elapsed = first.since(cut_at);
        assert!(
            (Span::from_ms(790)..=Span::from_ms(1_905)).contains(&elapsed),
            "{elapsed}"
        );
    }
}

#[test]
fn most_heartbeats_of_an_idle_cluster_have_no_event() {
    let (mut etcd, mut env, _) = elected(V3_5, 3, 1);
    let mut messages = 0;
    while let Some(event) = env.next(secs(70)) {
        messages += u32::from(matches!(event, EtcdEvent::Deliver { .. }));
        etcd.handle(&mut env, &event);
    }
    // Two followers get 600 heartbeats each, and respond to them. Each quorum check needs new responses.
    assert!((120..800).contains(&messages), "{messages} of 2,400");
}

#[test]
fn follower_counts_its_ticks_from_the_arrival_of_a_heartbeat() {
    let campaign_after = |seed: u64| {
        let mut env = UniformEnv::new(Span::from_ms(80), Span::from_ms(2));
        let mut etcd = SimEtcd::new(V3_5, Seed(seed), 3);
        etcd.start_all(&mut env);
        let cut_at = ms(20_000 + seed);
        env.run(&mut etcd, cut_at);
        env.isolate(etcd.leader().expect("elected"), MemberSet::first(3));
        let is_campaign = |note: &EtcdNote| matches!(note, EtcdNote::Campaigns { .. });
        let campaign = env.run_until(&mut etcd, secs(30), is_campaign);
        campaign.expect("the leader is gone").since(cut_at)
    };
    // The last heartbeat left at most 100 ms before the cut, and took 80 ms. Ten ticks take more than 900 ms.
    let earliest = (0..400).map(campaign_after).min().expect("there are seeds");
    let (from, to) = (Span::from_ms(880), Span::from_ms(930));
    assert!(from < earliest && earliest < to, "{earliest}");
}
