//! Calls that a policy of the account denies.

use super::test_cluster::{TestCluster, manifest, undone_steps};
use crate::seam::EngineExit;
use quorate_manifest::time::{Span, Time};
use quorate_model::call::{ApiError, ErrorClass, MachineState};
use quorate_model::resource::ResourceId;

const NETWORK: &str = "create shop/network.a/fsn1";
const FIREWALL: &str = "create shop/firewall.a/fsn1";

fn with_errors(errors: &[(&str, ErrorClass)]) -> TestCluster {
    let mut cluster = TestCluster::default();
    for (call, class) in errors {
        let error = ApiError::new(*class, format!("the cause is {class}"));
        cluster.errors.insert((*call).to_owned(), error);
    }
    cluster
}

fn count(calls: &[String], call: &str) -> usize {
    calls.iter().filter(|it| *it == call).count()
}

fn failures(exit: EngineExit) -> Vec<(String, ErrorClass)> {
    let undone = undone_steps(exit).into_iter();
    undone.map(|(step, error)| (step, error.class)).collect()
}

#[test]
fn denied_network_ends_its_firewall_and_the_apply_within_seconds() {
    let mut cluster = with_errors(&[(NETWORK, ErrorClass::Policy), (FIREWALL, ErrorClass::Busy)]);
    let failed = failures(cluster.apply(&manifest(2, &[])));
    let expected = [NETWORK, FIREWALL].map(|it| (it.to_owned(), ErrorClass::Policy));
    assert_eq!(failed, expected);
    assert_eq!(count(&cluster.mutations(), NETWORK), 1);
    assert!(cluster.now.since(Time::ZERO) < Span::from_secs(20));
}

#[test]
fn only_a_permanent_failure_ends_the_wait_of_a_network_or_firewall() {
    for (failing, waiting, class, waits) in [
        (NETWORK, FIREWALL, ErrorClass::Quota, false),
        (FIREWALL, NETWORK, ErrorClass::Invalid, false),
        (NETWORK, FIREWALL, ErrorClass::Unknown, true),
    ] {
        let mut cluster = with_errors(&[(failing, class), (waiting, ErrorClass::Busy)]);
        cluster.apply(&manifest(1, &[]));
        let has_waited = cluster.now.since(Time::ZERO) >= Span::from_secs(600);
        assert_eq!(has_waited, waits, "{class}");
    }
}

#[test]
fn rounds_for_other_failures_do_not_repeat_a_denied_call() {
    let (denied, other) = ("create shop/w/1", "create shop/w/2");
    let mut cluster = with_errors(&[(denied, ErrorClass::Policy), (other, ErrorClass::Quota)]);
    let failed = failures(cluster.apply(&manifest(2, &[])));
    assert!(failed.contains(&(denied.to_owned(), ErrorClass::Policy)));
    let calls = cluster.mutations();
    assert_eq!((count(&calls, denied), count(&calls, other)), (1, 4));
}

#[test]
fn service_repeats_a_denied_call_every_five_minutes() {
    let denied = "create shop/w/1";
    let mut cluster = with_errors(&[(denied, ErrorClass::Policy)]);
    let calls = cluster.run_service(&manifest(2, &[]), 800);
    assert_eq!(count(&calls, denied), 3, "{calls:?}");
}

#[test]
fn denied_list_is_reported_once_and_not_repeated() {
    let list = "list shop/provider.a";
    let mut cluster = with_errors(&[(list, ErrorClass::Policy)]);
    let failed = failures(cluster.apply(&manifest(3, &[])));
    assert_eq!(failed, [("provider.a".to_owned(), ErrorClass::Policy)]);
    assert_eq!(cluster.calls.len(), 1);
}

#[test]
fn repair_keeps_a_machine_whose_successor_is_denied() {
    let manifest = manifest(4, &[]);
    let mut cluster = TestCluster::built(&manifest);
    let machine = ResourceId::new("shop/w/2");
    cluster.resources.get_mut(&machine).unwrap().state = MachineState::Error;
    cluster.unreachable_hosts.insert(machine);
    cluster.terminates_new_machines = true;
    let calls = cluster.run_service(&manifest, 280);
    let repairs = ["delete shop/w/2", "create shop/w/2"].map(|it| count(&calls, it));
    assert_eq!(repairs, [1, 1], "{calls:?}");

    cluster.terminates_new_machines = false;
    cluster.unreachable_hosts.clear();
    assert_eq!(cluster.apply(&manifest), EngineExit::Converged);
}

#[test]
fn machine_that_the_provider_has_terminated_is_created_again_by_the_next_apply() {
    let manifest = manifest(1, &[]);
    let mut cluster = with_errors(&[("await shop/w/1", ErrorClass::Policy)]);
    cluster.apply(&manifest);
    cluster.resources.remove(&ResourceId::new("shop/w/1"));
    cluster.apply(&manifest);
    assert_eq!(count(&cluster.mutations(), "create shop/w/1"), 1);
}
