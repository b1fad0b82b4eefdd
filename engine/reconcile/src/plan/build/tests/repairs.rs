//! Broken machines are started or restarted first, then replaced a few at a time, but never during an outage.

use super::data::{break_machine, lose, removed};
use super::*;
use quorate_model::call::MachineState;
use quorate_model::observation::Revival;
use quorate_model::resource::ResourceId;

#[test]
fn machine_that_its_provider_shows_as_failed_stays_while_its_node_is_ready() {
    let manifest = small_cluster(1, 3);
    let mut observed = built(&manifest);
    break_machine(&mut observed, "w/1", Some(MachineState::Error));
    assert_eq!(removed(&planned(&manifest, &observed)), ["shop/w/1"]);
    for node in &mut view(&mut observed).nodes {
        node.ready = true;
    }
    assert!(block_reason(&planned(&manifest, &observed), "shop/w/1").contains("but it is running"));
}

#[test]
fn stopped_machines_are_started_all_at_once() {
    let manifest = small_cluster(1, 3);
    let mut observed = built(&manifest);
    let names = ["cp/1", "w/1", "w/2", "w/3"];
    for name in names {
        break_machine(&mut observed, name, Some(MachineState::Stopped));
    }
    observed.cluster = Some(Err(retryable("no control plane")));
    let expected = names.map(|name| [format!("start shop/{name}"), format!("await shop/{name}")]);
    assert_eq!(titles(&planned(&manifest, &observed)), expected.concat());
}

#[test]
fn spot_machines_are_replaced_without_a_start_and_without_limits() {
    let mut manifest = small_cluster(1, 4);
    manifest.spec.node_pools[1].spot = true;
    let mut observed = built(&manifest);
    break_machine(&mut observed, "w/1", Some(MachineState::Stopped));
    for name in ["w/2", "w/3", "w/4"] {
        lose(&mut observed, name);
    }
    observed.history.revivals.clear();
    assert_eq!(removed(&planned(&manifest, &observed)).len(), 4);
}

#[test]
fn unreachable_machine_is_restarted_before_it_is_replaced() {
    let manifest = small_cluster(1, 2);
    let mut observed = built(&manifest);
    lose(&mut observed, "w/1");
    let machine = ResourceId::new("shop/w/1");
    let mut after = |revival| {
        observed.history.revivals.insert(machine.clone(), revival);
        planned(&manifest, &observed)
    };
    assert_eq!(titles(&after(Revival::Due)), ["restart shop/w/1"]);
    assert_eq!(titles(&after(Revival::Booting)), [""; 0]);
    assert_eq!(removed(&after(Revival::Failed)), ["shop/w/1"]);
}

#[test]
fn node_is_not_restarted_while_only_the_cluster_could_say_that_it_works() {
    let manifest = small_cluster(1, 2);
    let mut observed = built(&manifest);
    lose(&mut observed, "cp/1");
    observed.history.revivals.clear();
    observed.cluster = Some(Err(retryable("no ssh")));
    assert_eq!(titles(&planned(&manifest, &observed)), [""; 0]);
}

#[test]
fn worker_whose_node_was_deleted_joins_again() {
    let manifest = small_cluster(1, 2);
    let mut observed = built(&manifest);
    let nodes = &mut view(&mut observed).nodes;
    nodes.retain(|it| it.machine.as_str() != "shop/w/2");
    let plan = planned(&manifest, &observed);
    assert_eq!(titles(&plan), ["update shop/w/2/worker"]);
}

#[test]
fn node_of_a_lost_control_plane_is_deleted_only_after_its_member() {
    let manifest = small_manifest(&[("cp", "a", 3, &["control-plane"])]);
    let mut observed = built(&manifest);
    lose(&mut observed, "cp/3");
    view(&mut observed).members[2].healthy = false;
    let plan = planned(&manifest, &observed);
    let removal = "remove-member shop/cp/3/etcd";
    assert_requires(&plan, "delete shop/cp/3/control-plane", removal);
}

#[test]
fn many_unreachable_machines_are_an_outage_although_another_one_responds() {
    let mut manifest = small_cluster(1, 4);
    let mut observed = built(&manifest);
    for name in ["w/1", "w/2", "w/3"] {
        lose(&mut observed, name);
    }
    let plan = planned(&manifest, &observed);
    assert_eq!(titles(&plan), [""; 0]);
    assert!(
        block_reason(&plan, "shop/w/1")
            .starts_with("3 of the 5 machines at a are unreachable: this counts as an outage")
    );

    // The manifest sets the outage threshold and the number of concurrent replacements.
    manifest.spec.repair.max_unhealthy = 3;
    let plan = planned(&manifest, &observed);
    assert_eq!(removed(&plan), ["shop/w/1", "shop/w/2"]);
    assert!(block_reason(&plan, "shop/w/3").contains("maxConcurrent is 2"));
    manifest.spec.repair.max_concurrent = 0;
    assert_eq!(titles(&planned(&manifest, &observed)), [""; 0]);

    // In a large cluster, three broken machines are not an outage.
    let large = small_cluster(1, 20);
    let mut observed = built(&large);
    for name in ["w/1", "w/2", "w/3"] {
        lose(&mut observed, name);
    }
    assert_eq!(removed(&planned(&large, &observed)).len(), 2);
}

#[test]
fn machines_of_an_interrupted_deletion_are_no_outage_and_have_no_repair_limit() {
    let manifest = small_cluster(1, 5);
    let mut observed = built(&manifest);
    let machines = ["shop/w/1", "shop/w/2", "shop/w/3"];
    for name in ["w/1", "w/2", "w/3"] {
        break_machine(&mut observed, name, Some(MachineState::Error));
    }
    assert_eq!(titles(&planned(&manifest, &observed)), [""; 0]);

    for listed in observed.providers.values_mut().flatten().flatten() {
        listed.partly_deleted = listed.state == MachineState::Error;
    }
    assert_eq!(removed(&planned(&manifest, &observed)), machines);

    // They do not delay the repair of another machine.
    lose(&mut observed, "w/4");
    assert_eq!(removed(&planned(&manifest, &observed)).len(), 4);
}

#[test]
fn partly_deleted_nodes_stay_while_the_cluster_may_need_their_data() {
    let manifest = small_cluster(1, 3);
    let mut observed = built(&manifest);
    for name in ["cp/1", "w/1", "w/2", "w/3"] {
        break_machine(&mut observed, name, Some(MachineState::Error));
    }
    for listed in observed.providers.values_mut().flatten().flatten() {
        listed.partly_deleted = listed.state == MachineState::Error;
    }
    observed.cluster = Some(Err(retryable("no control plane")));
    let plan = planned(&manifest, &observed);
    assert_eq!(titles(&plan), [""; 0]);
    assert!(block_reason(&plan, "shop/cp/1").contains("may need the etcd data"));
    assert!(block_reason(&plan, "shop/w/1").contains("last replica"));
}

#[test]
fn outage_is_seen_across_providers_and_stops_no_repair_beside_a_lost_one() {
    let worker = |name, provider| (name, provider, 2, &["worker"][..]);
    let control = ("cp", "a", 1, &["control-plane"][..]);
    let manifest = small_manifest(&[
        control,
        worker("x", "a"),
        worker("y", "b"),
        worker("z", "c"),
    ]);
    let plan = |lost: [&str; 3]| {
        let mut observed = built(&manifest);
        lost.into_iter().for_each(|name| lose(&mut observed, name));
        planned(&manifest, &observed)
    };
    let spread = plan(["x/1", "y/1", "z/1"]);
    assert!(block_reason(&spread, "shop/y/1").starts_with("3 of the 7 machines of the cluster"));
    assert_eq!(removed(&plan(["x/1", "z/1", "z/2"])), ["shop/x/1"]);
}
