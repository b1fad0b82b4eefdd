//! What is restored, and when it is refused.

use super::*;
use quorate_model::call::{ApiError, ErrorClass};
use std::path::PathBuf;

fn control_plane(number: u32) -> ResourceId {
    ResourceId::new(format!("shop/cp/{number}"))
}

/// Control planes 1, 2, ...: None for one that cannot be reached; for others whether it has a
/// leader, and its revision.
fn found(all: &[Option<(bool, Option<u64>)>]) -> Vec<SurveyedMachine> {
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

fn chosen(
    found: &[SurveyedMachine],
    snapshot: Option<&StoredSnapshot>,
    wish: &RestoreRequest<'_>,
) -> Result<RestoreChoice, String> {
    choose(&RestoreSources { found, snapshot }, wish).map_err(|error| error.to_string())
}

#[test]
fn restore_refuses_while_a_quorum_is_alive() {
    let alive = found(&[
        Some((false, Some(9))),
        Some((true, Some(9))),
        Some((true, None)),
    ]);
    let old = snapshot(5);
    let why = chosen(&alive, Some(&old), &RestoreRequest::default()).unwrap_err();
    assert!(why.contains("shop/cp/2 has a leader"), "{why}");
    assert!(why.contains("add --despite-quorum --snapshot"), "{why}");
    let wish = RestoreRequest {
        despite_quorum: true,
        snapshot: true,
        ..RestoreRequest::default()
    };
    let done = chosen(&alive, Some(&old), &wish).unwrap();
    assert_eq!(done.source, EtcdRestoreSource::Snapshot("s.db".into()));
    assert!(done.loss.contains("4 revisions"), "{}", done.loss);
}

#[test]
fn restore_asks_to_name_unreachable_machines() {
    let lost = found(&[Some((false, Some(9))), None, None]);
    let why = chosen(&lost, None, &RestoreRequest::default()).unwrap_err();
    assert!(
        why.contains("--lost-node shop/cp/2 --lost-node shop/cp/3"),
        "{why}"
    );
    let gone = ["shop/cp/2".to_owned(), "shop/cp/3".to_owned()];
    let wish = RestoreRequest {
        gone: &gone,
        ..RestoreRequest::default()
    };
    let done = chosen(&lost, None, &wish).unwrap();
    assert_eq!(done.gone, [control_plane(2), control_plane(3)]);
    assert_eq!(
        (done.source, done.revision),
        (EtcdRestoreSource::Disk, Some(9))
    );
    for name in ["shop/cp/1", "shop/cp/7"] {
        let gone = [name.to_owned()];
        let wish = RestoreRequest {
            gone: &gone,
            ..RestoreRequest::default()
        };
        assert!(chosen(&lost, None, &wish).unwrap_err().contains(name));
    }
}

#[test]
fn restore_takes_the_most_recent_data_by_default() {
    let lost = found(&[
        Some((false, Some(40))),
        Some((false, Some(42))),
        Some((false, None)),
    ]);
    let (old, new) = (snapshot(17), snapshot(42));
    let disk = chosen(&lost, Some(&old), &RestoreRequest::default()).unwrap();
    assert_eq!(
        (disk.source, disk.onto),
        (EtcdRestoreSource::Disk, control_plane(2))
    );
    let file = chosen(&lost, Some(&new), &RestoreRequest::default()).unwrap();
    assert_eq!((file.revision, file.onto), (Some(42), control_plane(1)));
    assert!(
        file.loss.contains("nothing that is still on a disk"),
        "{}",
        file.loss
    );
    let wish = RestoreRequest {
        onto: Some("shop/cp/3"),
        ..RestoreRequest::default()
    };
    let onto = chosen(&lost, Some(&old), &wish).unwrap();
    assert_eq!((onto.revision, onto.onto), (Some(17), control_plane(3)));
    assert!(onto.loss.contains("--survivor shop/cp/2"), "{}", onto.loss);
    let wish = RestoreRequest {
        survivor: Some("shop/cp/1"),
        ..RestoreRequest::default()
    };
    let first = chosen(&lost, Some(&new), &wish).unwrap();
    assert_eq!(
        (first.source, first.revision),
        (EtcdRestoreSource::Disk, Some(40))
    );
    assert!(
        first
            .loss
            .contains("2 revisions that are on the disk of shop/cp/2"),
        "{}",
        first.loss
    );
}

#[test]
fn restore_prefers_a_machine_that_has_etcd() {
    // The orchestrator has made the first one again, and it could not join.
    let mut lost = found(&[Some((false, None)), Some((false, Some(9)))]);
    lost[0].member = Ok(SurvivingMember::default());
    let wish = RestoreRequest {
        snapshot: true,
        ..RestoreRequest::default()
    };
    let done = chosen(&lost, Some(&snapshot(5)), &wish).unwrap();
    assert_eq!(done.onto, control_plane(2));
}

#[test]
fn restore_refuses_without_any_data() {
    let empty = found(&[Some((false, None)), Some((false, None))]);
    assert!(chosen(&empty, None, &RestoreRequest::default()).is_err());
    let none = found(&[]);
    assert!(chosen(&none, Some(&snapshot(1)), &RestoreRequest::default()).is_err());
    let wish = RestoreRequest {
        onto: Some("shop/cp/1"),
        ..RestoreRequest::default()
    };
    assert!(
        chosen(&empty, None, &wish)
            .unwrap_err()
            .contains("--snapshot")
    );
    let unknown = RestoreRequest {
        onto: Some("shop/cp/9"),
        ..RestoreRequest::default()
    };
    let why = chosen(&empty, Some(&snapshot(1)), &unknown).unwrap_err();
    assert!(why.contains("choose one of shop/cp/1, shop/cp/2"), "{why}");
}

#[test]
fn advice_on_missing_data_leads_to_a_choice() {
    let (disks, file) = (found(&[Some((false, None))]), snapshot(1));
    let wish = |snapshot, onto, survivor| RestoreRequest {
        snapshot,
        survivor,
        onto,
        ..RestoreRequest::default()
    };
    let (first, unknown) = (Some("shop/cp/1"), Some("shop/cp/9"));
    let cases = [
        (
            wish(false, None, None),
            "give a snapshot with --snapshot",
            wish(true, None, None),
        ),
        (
            wish(false, first, None),
            "give one with --snapshot",
            wish(true, first, None),
        ),
        (
            wish(false, first, None),
            "--survivor in place of --first-node",
            wish(false, None, first),
        ),
        (
            wish(true, unknown, None),
            "choose one of shop/cp/1",
            wish(true, first, None),
        ),
    ];
    let run = |wish: &RestoreRequest<'_>| chosen(&disks, wish.snapshot.then_some(&file), wish);
    for (wrong, advice, right) in cases {
        let why = run(&wrong).unwrap_err();
        assert!(why.contains(advice), "{why}");
        assert_eq!(run(&right).unwrap().onto, control_plane(1));
    }
}
