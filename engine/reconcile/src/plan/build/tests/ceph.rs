//! Workarounds for Rook: restarts for new workers, and moves of monitors.

use super::data::break_machine;
use super::*;
use quorate_fixtures::with_data;
use quorate_model::resource::ResourceId;

const RESTART: &str = "update shop/rook-operator";
const MOVE: &str = "update shop/w/3/monitor";

#[test]
fn rook_restarts_after_new_workers_have_joined_and_before_old_ones_are_evacuated() {
    let old = with_data(Some("rook-ceph"), &[("w", 3)]);
    let plan = planned(&with_other_machines(&old), &built(&old));
    for number in 4..=6 {
        let join = format!("create shop/w/{number}/worker");
        assert_follows(&plan, RESTART, &join);
    }
    assert_follows(&plan, "evacuate shop/w/1/storage", RESTART);

    let mut observed = built(&old);
    break_machine(&mut observed, "w/2", None);
    let plan = planned(&old, &observed);
    assert_follows(&plan, RESTART, "create shop/w/2/worker");
}

#[test]
fn rook_restarts_for_a_worker_that_has_joined_earlier_only_if_it_has_disks() {
    let mut manifest = with_data(Some("rook-ceph"), &[("w", 3), ("bare", 1)]);
    manifest.spec.node_pools[2].disks.clear();
    for (machine, expected) in [("shop/w/2", &[RESTART][..]), ("shop/bare/1", &[])] {
        let mut observed = built(&manifest);
        view(&mut observed).data.details.without_osd = [ResourceId::new(machine)].into();
        assert_eq!(titles(&planned(&manifest, &observed)), expected);
    }
}

#[test]
fn monitor_moves_only_when_nothing_else_is_to_be_done() {
    let manifest = with_data(Some("rook-ceph"), &[("w", 4)]);
    let mut observed = built(&manifest);
    view(&mut observed).data.details.monitor_to_move = Some(ResourceId::new("shop/w/3"));
    assert_eq!(titles(&planned(&manifest, &observed)), [MOVE]);
    let plan = planned(&with_other_machines(&manifest), &observed);
    assert!(!titles(&plan).contains(&MOVE.to_owned()));
}
