//! Tests of the rule for database replicas.

use super::*;
use crate::data_guard::tests::{cluster, worker};
use Disruption::{Destroy, Interrupt, Retire, SwitchOver};
use quorate_model::call::{ClusterView, VolumeReplicaState, VolumeReplicaView, VolumeSystem};

/// A cluster with the database `shop/db`, which should have three replicas and needs two to write. Each letter is a
/// worker, numbered from 1, with the `P`rimary or a replica that is `C`urrent, `L`agging or `U`nknown. `x` is a replica
/// on a node that is not ready, `r` is being retired, `R` is retired, and `-` is a worker without a replica.
pub(crate) fn database(workers: &str) -> ClusterView {
    let nodes = workers.replace(['r', 'R'], "d");
    let mut view = cluster(VolumeSystem::Local, (1, 0), &nodes);
    let volume = view.data.volumes.remove(0);
    view.data.nodes.clear();
    let mut replicas = Vec::new();
    for (number, letter) in (1..).zip(workers.chars()) {
        let state = match letter {
            'P' => ReplicaState::Primary,
            'C' => ReplicaState::Current,
            'L' => ReplicaState::CatchingUp,
            'U' | 'x' => ReplicaState::Unknown,
            'r' => ReplicaState::Retiring,
            'R' => ReplicaState::Retired,
            _ => continue,
        };
        view.data.volumes.push(VolumeView {
            name: format!("pv-{number}"),
            claims: vec![format!("shop/db-{number}")],
            replicas: vec![VolumeReplicaView {
                machine: worker(number),
                state: VolumeReplicaState::Good,
            }],
            ..volume.clone()
        });
        replicas.push(ReplicaView {
            name: format!("db-{number}"),
            machine: worker(number),
            volumes: vec![format!("pv-{number}")],
            state,
            no_successor: None,
            retained: None,
        });
    }
    view.data.databases.push(DatabaseView {
        name: "shop/db".to_owned(),
        desired: 3,
        needed: 2,
        unsettled: None,
        primary: None,
        lacks_readiness_probe: false,
        pod_problem: None,
        replicas,
    });
    view
}

/// The guard's verdicts on a switchover, a drain, a replica's retirement and a deletion, all for the first worker.
fn verdicts(view: &ClusterView, approval: &VolumeConsent) -> String {
    let verdict = |disruption| match DataGuard::of(view).allow(&worker(1), disruption, approval) {
        Ok(_) => "yes",
        Err(refusal) if refusal.needs_new_plan() => "plan",
        Err(refusal) if refusal.is_transient() => "wait",
        Err(_) => "no",
    };
    [SwitchOver, Interrupt, Retire, Destroy]
        .map(verdict)
        .join(" ")
}

#[test]
fn replica_is_removed_only_while_all_others_are_current() {
    for (workers, expected) in [
        ("CPC", "yes yes yes plan"),
        ("PCC", "yes plan plan plan"),
        ("UPC", "yes yes yes plan"),
        ("CPL", "wait wait wait plan"),
        ("CPU", "wait wait wait plan"),
        ("CP-", "wait wait wait plan"),
        ("CPr", "wait wait wait plan"),
        ("CPR", "wait wait wait plan"),
        ("CPRC", "yes yes yes plan"),
        ("CPx", "no no no plan"),
        ("xPC", "yes yes no plan"),
        ("rPC", "yes yes yes plan"),
        ("rPL", "yes yes wait plan"),
        ("RPC", "yes yes yes wait"),
        ("RPCL", "yes yes yes wait"),
        ("RPCC", "yes yes yes yes"),
    ] {
        let found = verdicts(&database(workers), &VolumeConsent::default());
        assert_eq!(found, expected, "{workers}");
    }
}

#[test]
fn replica_stays_while_its_database_is_unsettled_or_its_successor_has_no_node() {
    let none = VolumeConsent::default();
    let mut view = database("CPC");
    view.data.databases[0].unsettled = Some("a switchover is in progress".to_owned());
    assert_eq!(verdicts(&view, &none), "wait wait wait plan");
    let mut view = database("CPC");
    view.data.databases[0].replicas[0].no_successor = Some("2 nodes have one".to_owned());
    assert_eq!(verdicts(&view, &none), "yes yes wait plan");
    assert_eq!(
        view.data.databases[0]
            .reason_not_to_retire(&worker(1))
            .unwrap(),
        "no node can take a new replica of the database shop/db: 2 nodes have one"
    );
}

#[test]
fn primary_whose_pod_is_not_ready_is_not_retired() {
    for workers in ["UCC", "LCC"] {
        let mut view = database(workers);
        view.data.databases[0].primary = Some("db-1".to_owned());
        let found = verdicts(&view, &VolumeConsent::default());
        assert_eq!(found, "wait wait wait plan", "{workers}");
    }
}

#[test]
fn writes_stop_only_with_permission_which_does_not_retire_a_replica() {
    let mut approval = VolumeConsent::default();
    let mut view = database("CP");
    view.data.databases[0].desired = 2;
    assert_eq!(verdicts(&view, &approval), "yes no no plan");
    approval.may_interrupt.push("shop/db-*".to_owned());
    assert_eq!(verdicts(&view, &approval), "yes yes yes plan");
    assert_eq!(verdicts(&database("CPL"), &approval), "yes yes wait plan");
}

#[test]
fn machine_with_two_replicas_is_drained_only_with_permission() {
    let (mut view, mut approval) = (database("CCP"), VolumeConsent::default());
    let database = &mut view.data.databases[0];
    (database.needed, database.replicas[1].machine) = (1, worker(1));
    assert_eq!(verdicts(&view, &approval), "yes no yes plan");
    approval.may_interrupt.push("shop/db-*".to_owned());
    assert_eq!(verdicts(&view, &approval), "yes yes yes plan");
}

#[test]
fn two_replicas_on_one_machine_go_one_at_a_time_and_the_primary_last() {
    let mut view = database("PCC");
    let database = &mut view.data.databases[0];
    database.replicas[1].machine = worker(1);
    assert_eq!(database.next_to_retire(&worker(1)).unwrap().name, "db-2");
    database.replicas[1].state = ReplicaState::Retired;
    assert_eq!(
        database.reason_not_to_retire(&worker(1)).unwrap(),
        "the database shop/db lacks a replica"
    );
}

#[test]
fn volume_that_is_no_replica_keeps_the_machine_and_does_not_advise_the_annotation() {
    let mut view = database("RPCC");
    view.data.databases[0].replicas[0].volumes.clear();
    let refusal = DataGuard::of(&view).allow(&worker(1), Destroy, &VolumeConsent::default());
    let text = refusal.unwrap_err().with_remedy(&worker(1));
    assert!(
        text.starts_with("the node has the last replica of shop/db-1"),
        "{text}"
    );
    assert!(!text.contains("quorate.dev/replicas-needed"), "{text}");
}
