//! One machine's part in restoring etcd. The adapter's tests do the same with a real etcd.

use crate::interruptions::{assert_state, interrupted, resume, state};
use crate::model::Machine;
use crate::procedures::*;
use quorate_model::call::ErrorClass::{Busy, Retryable};
use quorate_node::RestoreAction::{CopyDisk, MoveAside, Prepare, Replace, Start, Stop, Upload};
use quorate_node::{Component, EtcdPaths, NodeResult, RestoreAction, paths};

fn act(machine: &mut Machine, action: &RestoreAction) -> NodeResult {
    let (manifest, paths) = (manifest(VERSION), EtcdPaths::of("ab"));
    run(quorate_node::restore(
        node(machine, &manifest),
        &paths,
        action,
        "https://10.88.0.1:2380",
    ))
    .map(drop)
}

#[test]
fn each_action_survives_every_interruption_and_keeps_the_old_data() {
    for (actions, data) in [
        (
            vec![Upload("s.db".into()), Prepare, Stop, Replace, Start],
            "restored snapshot as restored-ab",
        ),
        (
            vec![Stop, CopyDisk, Prepare, Replace, Start],
            "restored data as restored-ab",
        ),
        (vec![Stop, MoveAside], ""),
    ] {
        let mut machine = control_plane(&manifest(VERSION));
        for action in &actions {
            let start = machine.clone();
            act(&mut machine, action).unwrap();
            for (case, mut cut) in interrupted(&start, |it| act(it, action)) {
                let case = format!("{action:?}: {case}");
                resume(&mut cut, |it| act(it, action), &case);
                assert_state(&cut, &state(&machine), &case);
            }
        }
        for file in ["snap/db", "wal/0"] {
            assert_eq!(
                machine.read(&format!("{}/{file}", paths::ETCD_MEMBER)),
                data
            );
            assert_eq!(
                machine.read(&format!("{}/ab/member-before/{file}", paths::RESTORE)),
                "data"
            );
        }
        let alone = "--initial-cluster-state=new\n    - --initial-cluster=shop-cp-1=https://10.88.0.1:2380\n";
        assert_eq!(
            machine.read(&Component::Etcd.path()).contains(alone),
            !data.is_empty()
        );
        let end = state(&machine);
        actions.iter().for_each(|it| act(&mut machine, it).unwrap());
        assert_state(&machine, &end, "a repetition of all actions");
    }
}

#[test]
fn no_action_is_taken_before_those_that_it_needs() {
    let mut machine = control_plane(&manifest(VERSION));
    let before = machine.files().clone();
    assert_fails(act(&mut machine, &Prepare), Retryable, "not uploaded yet");
    assert_fails(
        act(&mut machine, &Replace),
        Retryable,
        "not been prepared yet",
    );
    assert_fails(
        act(&mut machine, &Start),
        Retryable,
        "not been restored yet",
    );
    for action in [CopyDisk, MoveAside] {
        assert_fails(act(&mut machine, &action), Busy, "still running");
    }
    assert_eq!(*machine.files(), before);
    act(&mut machine, &Upload("s.db".into())).unwrap();
    act(&mut machine, &Prepare).unwrap();
    assert_fails(act(&mut machine, &Replace), Busy, "still running");
}
