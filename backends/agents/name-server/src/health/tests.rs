//! Thresholds, votes and their age.

use super::*;
use crate::check::{CheckProtocol, HealthCheck};
use quorate_manifest::time::Span;

fn target() -> CheckTarget {
    CheckTarget {
        address: "192.0.2.1".parse().unwrap(),
        check: HealthCheck::new(CheckProtocol::Tcp, 443),
    }
}

fn watched() -> (HealthTracker, CheckTarget) {
    let (mut health, target) = (HealthTracker::default(), target());
    health.watch([&target]);
    (health, target)
}

fn at(secs: u64) -> Time {
    Time::ZERO + Span::from_secs(secs)
}

#[test]
fn observe_changes_the_vote_after_the_threshold() {
    // The result of each check, and whether the address is unhealthy afterwards.
    let results = [
        (false, false),
        (false, false),
        (true, false),
        (false, false),
        (false, false),
        (false, true),
        (true, true),
        (true, true),
        (false, true),
        (true, true),
        (true, true),
        (true, false),
        (false, false),
    ];
    let (mut health, target) = watched();
    for (index, (healthy, unhealthy)) in results.into_iter().enumerate() {
        let before = health.is_unhealthy(&target);
        let notice = health.observe(at(index as u64), &target, healthy);
        assert_eq!(
            health.is_unhealthy(&target),
            unhealthy,
            "after result {index}"
        );
        assert_eq!(
            notice.is_some(),
            before != unhealthy,
            "a change is reported once: {index}"
        );
    }
}

/// The own vote, the votes of peers with their age in seconds, and the result. `true` means unhealthy.
type Case = (Option<bool>, &'static [(bool, u64)], bool);

#[test]
fn majority_of_fresh_votes_decides() {
    // A vote counts for 32 s.
    let cases: [Case; 9] = [
        (Some(true), &[], true),
        (Some(true), &[(false, 1)], false),
        (Some(true), &[(false, 33)], true),
        (Some(true), &[(true, 1), (false, 1)], true),
        (Some(false), &[(true, 1)], false),
        (Some(false), &[(true, 1), (true, 1)], true),
        (Some(false), &[(true, 1), (true, 40)], false),
        (None, &[(true, 1)], true),
        (None, &[(true, 40)], false),
    ];
    for (own, others, unhealthy) in cases {
        let (mut health, target) = watched();
        let now = at(100);
        for (index, &(unhealthy, age)) in others.iter().enumerate() {
            let vote = HealthVote {
                unhealthy,
                at: at(100 - age),
            };
            health.add_peer_vote(now, &format!("peer {index}"), &target, vote);
        }
        if let Some(own) = own {
            for _ in 0..3 {
                health.observe(now, &target, !own);
            }
        }
        assert_eq!(
            health.is_unhealthy(&target),
            unhealthy,
            "{own:?} {others:?}"
        );
    }
}

#[test]
fn old_votes_of_an_unreachable_peer_expire() {
    let (mut health, target) = watched();
    let healthy = HealthVote {
        unhealthy: false,
        at: at(0),
    };
    health.add_peer_vote(at(0), "other", &target, healthy);
    for secs in [10, 20, 30] {
        health.observe(at(secs), &target, false);
    }
    assert!(!health.is_unhealthy(&target), "one against one");
    assert!(health.expire_votes(at(32)).is_empty());
    let notices = health.expire_votes(at(33));
    assert!(
        matches!(&notices[..], [HealthChange::Sick { votes: (1, 1), .. }]),
        "{notices:?}"
    );
}

#[test]
fn health_stays_without_fresh_votes() {
    let (mut health, target) = watched();
    for secs in [1, 2, 3] {
        health.observe(at(secs), &target, false);
    }
    assert!(health.is_unhealthy(&target));
    assert!(health.expire_votes(at(10_000)).is_empty());
    assert!(health.is_unhealthy(&target));
}

#[test]
fn watch_keeps_the_health_of_known_targets() {
    let (mut health, target) = watched();
    for secs in [1, 2, 3] {
        health.observe(at(secs), &target, false);
    }
    let other = CheckTarget {
        address: "192.0.2.2".parse().unwrap(),
        ..target.clone()
    };
    health.watch([&other, &target]);
    assert!(health.is_unhealthy(&target) && !health.is_unhealthy(&other));
    health.watch([&other]);
    assert_eq!(
        health.observe(at(4), &target, false),
        None,
        "it is not watched any more"
    );
}

#[test]
fn a_rank_rises_at_once_and_falls_after_the_threshold() {
    let (mut health, mut target) = (HealthTracker::default(), target());
    target.check.threshold = 2;
    health.watch([&target]);
    let ranks = [Some(1), None, Some(1), Some(0), Some(0), None, None].map(|rank| {
        health.observe_rank(&target, rank);
        health.state(&target).rank
    });
    assert_eq!(
        ranks,
        [Some(1), Some(1), Some(1), Some(1), Some(0), Some(0), None]
    );
}
