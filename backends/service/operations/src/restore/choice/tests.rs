//! Tests of which data is restored, and of when a restore is refused.

use super::*;
use quorate_model::call::{ApiError, ErrorClass};
use std::path::PathBuf;

fn control_plane(number: u32) -> ResourceId {
    ResourceId::new(format!("shop/cp/{number}"))
}

/// Builds control plane nodes 1, 2, and so on. `None` is an unreachable node; a pair says whether the member has a
/// leader, and gives its revision.
fn surveyed(all: &[Option<(bool, Option<u64>)>]) -> Vec<SurveyedMachine> {
    let one = |(number, state): (u32, &Option<(bool, Option<u64>)>)| SurveyedMachine {
        machine: control_plane(number),
        member: state
            .ok_or_else(|| ApiError::new(ErrorClass::Retryable, "no route"))
            .map(|state| SurvivingMember {
                running: true,
                leader: state.0,
                revision: state.1,
            }),
    };
    (1..).zip(all).map(one).collect()
}

fn snapshot(revision: u64) -> StoredSnapshot {
    StoredSnapshot {
        path: PathBuf::from("s.db"),
        taken: "2026-11-22T15:44:00Z".parse().unwrap(),
        revision,
        bytes: 1_056,
        damage: None,
    }
}

fn try_choose(
    machines: &[SurveyedMachine],
    snapshot: Option<&StoredSnapshot>,
    request: &RestoreRequest<'_>,
) -> Result<RestoreChoice, String> {
    choose(&RestoreSources { machines, snapshot }, request).map_err(|error| error.to_string())
}

#[test]
fn restore_refuses_while_a_quorum_is_alive() {
    let alive = surveyed(&[
        Some((false, Some(9))),
        Some((true, Some(9))),
        Some((true, None)),
    ]);
    let old = snapshot(5);
    let why = try_choose(&alive, Some(&old), &RestoreRequest::default()).unwrap_err();
    assert!(why.contains("shop/cp/2 has a leader"), "{why}");
    assert!(why.contains("add --despite-quorum --snapshot"), "{why}");
    let request = RestoreRequest {
        despite_quorum: true,
        has_snapshot: true,
        ..RestoreRequest::default()
    };
    let done = try_choose(&alive, Some(&old), &request).unwrap();
    assert_eq!(done.source, EtcdRestoreSource::Snapshot("s.db".into()));
    assert!(done.loss.contains("4 revisions"), "{}", done.loss);
}

#[test]
fn restore_asks_to_name_unreachable_machines() {
    let lost = surveyed(&[Some((false, Some(9))), None, None]);
    let why = try_choose(&lost, None, &RestoreRequest::default()).unwrap_err();
    assert!(
        why.contains("--lost-node shop/cp/2 --lost-node shop/cp/3"),
        "{why}"
    );
    let gone = ["shop/cp/2".to_owned(), "shop/cp/3".to_owned()];
    let request = RestoreRequest {
        lost_nodes: &gone,
        ..RestoreRequest::default()
    };
    let done = try_choose(&lost, None, &request).unwrap();
    assert_eq!(done.lost_nodes, [control_plane(2), control_plane(3)]);
    assert_eq!(
        (done.source, done.revision),
        (EtcdRestoreSource::Disk, Some(9))
    );
    for name in ["shop/cp/1", "shop/cp/7"] {
        let gone = [name.to_owned()];
        let request = RestoreRequest {
            lost_nodes: &gone,
            ..RestoreRequest::default()
        };
        let why = try_choose(&lost, None, &request).unwrap_err();
        assert!(why.contains(name), "{why}");
    }
}

#[test]
fn restore_takes_the_most_recent_data_by_default() {
    let lost = surveyed(&[
        Some((false, Some(40))),
        Some((false, Some(42))),
        Some((false, None)),
    ]);
    let (old, new) = (snapshot(17), snapshot(42));
    let disk = try_choose(&lost, Some(&old), &RestoreRequest::default()).unwrap();
    assert_eq!(
        (disk.source, disk.onto),
        (EtcdRestoreSource::Disk, control_plane(2))
    );
    let file = try_choose(&lost, Some(&new), &RestoreRequest::default()).unwrap();
    assert_eq!((file.revision, file.onto), (Some(42), control_plane(1)));
    assert!(
        file.loss.contains("nothing that is still on a disk"),
        "{}",
        file.loss
    );
    let request = RestoreRequest {
        onto: Some("shop/cp/3"),
        ..RestoreRequest::default()
    };
    let onto = try_choose(&lost, Some(&old), &request).unwrap();
    assert_eq!((onto.revision, onto.onto), (Some(17), control_plane(3)));
    assert!(onto.loss.contains("--survivor shop/cp/2"), "{}", onto.loss);
    let request = RestoreRequest {
        survivor: Some("shop/cp/1"),
        ..RestoreRequest::default()
    };
    let first = try_choose(&lost, Some(&new), &request).unwrap();
    assert_eq!(
        (first.source, first.revision),
        (EtcdRestoreSource::Disk, Some(40))
    );
    let loss = "2 revisions that are on the disk of shop/cp/2";
    assert!(first.loss.contains(loss), "{}", first.loss);
}

#[test]
fn restore_prefers_a_machine_that_has_etcd() {
    // The orchestrator has recreated the first node, which could not join.
    let mut lost = surveyed(&[Some((false, None)), Some((false, Some(9)))]);
    lost[0].member = Ok(SurvivingMember::default());
    let request = RestoreRequest {
        has_snapshot: true,
        ..RestoreRequest::default()
    };
    let done = try_choose(&lost, Some(&snapshot(5)), &request).unwrap();
    assert_eq!(done.onto, control_plane(2));
}

#[test]
fn restore_refuses_without_any_data() {
    let empty = surveyed(&[Some((false, None)), Some((false, None))]);
    assert!(try_choose(&empty, None, &RestoreRequest::default()).is_err());
    let none = surveyed(&[]);
    assert!(try_choose(&none, Some(&snapshot(1)), &RestoreRequest::default()).is_err());
    let request = RestoreRequest {
        onto: Some("shop/cp/1"),
        ..RestoreRequest::default()
    };
    let why = try_choose(&empty, None, &request).unwrap_err();
    assert!(why.contains("--snapshot"), "{why}");
    let unknown = RestoreRequest {
        onto: Some("shop/cp/9"),
        ..RestoreRequest::default()
    };
    let why = try_choose(&empty, Some(&snapshot(1)), &unknown).unwrap_err();
    assert!(why.contains("choose one of shop/cp/1, shop/cp/2"), "{why}");
}

#[test]
fn advice_on_missing_data_leads_to_a_choice() {
    let (disks, file) = (surveyed(&[Some((false, None))]), snapshot(1));
    let request = |has_snapshot, onto, survivor| RestoreRequest {
        has_snapshot,
        survivor,
        onto,
        ..RestoreRequest::default()
    };
    let (first, unknown) = (Some("shop/cp/1"), Some("shop/cp/9"));
    let cases = [
        (
            request(false, None, None),
            "give a snapshot with --snapshot",
            request(true, None, None),
        ),
        (
            request(false, first, None),
            "give one with --snapshot",
            request(true, first, None),
        ),
        (
            request(false, first, None),
            "--survivor in place of --first-node",
            request(false, None, first),
        ),
        (
            request(true, unknown, None),
            "choose one of shop/cp/1",
            request(true, first, None),
        ),
    ];
    let run = |request: &RestoreRequest<'_>| {
        try_choose(&disks, request.has_snapshot.then_some(&file), request)
    };
    for (wrong, advice, right) in cases {
        let why = run(&wrong).unwrap_err();
        assert!(why.contains(advice), "{why}");
        assert_eq!(run(&right).unwrap().onto, control_plane(1));
    }
}
