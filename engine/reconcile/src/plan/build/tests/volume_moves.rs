//! Machines whose local volumes are copied to other nodes.

use super::data::removed;
use super::*;
use quorate_fixtures::with_data;
use quorate_model::call::{MovePhase, MoveProgress, VolumePlacement};
use quorate_model::resource::ResourceId;

const FIRST: &str = "evacuate shop/w/1/volume-db-0";

fn two_members() -> Manifest {
    let mut manifest = with_data(None, &[("w", 2)]);
    manifest.spec.workloads[0].replicas = 2;
    manifest
}

#[test]
fn members_move_one_at_a_time_and_only_to_machines_that_stay() {
    let old = two_members();
    let plan = planned(&with_other_machines(&old), &built(&old));
    assert_requires(&plan, FIRST, "create shop/w/3/worker");
    assert_requires(&plan, "drain shop/w/1/worker", FIRST);
    assert_requires(&plan, "evacuate shop/w/2/volume-db-1", FIRST);
    assert_eq!(
        plan.volume_moves[0].candidates,
        ["shop/w/3", "shop/w/4"].map(ResourceId::new)
    );
}

#[test]
fn a_volume_that_fits_nowhere_keeps_its_machine_and_blocks_the_replacement() {
    let old = two_members();
    let mut observed = built(&old);
    let nowhere = VolumePlacement {
        nodes: Vec::new(),
        pools: Some(Vec::new()),
    };
    view(&mut observed).data.volume_groups[0].placement = Ok(nowhere);
    let plan = planned(&with_other_machines(&old), &observed);
    assert!(block_reason(&plan, "shop/w/1").contains("no remaining or new node"));
    assert!(block_reason(&plan, "shop/w/3").starts_with("will be created once shop/w/1"));
    assert!(!titles(&plan).contains(&"create shop/w/3".to_owned()));
    assert_eq!(removed(&plan), ["shop/w/2"]);
}

#[test]
fn a_node_that_stays_for_its_volume_stays_in_the_load_balancers() {
    let mut old = three_clouds();
    old.spec.storage = None;
    old.spec.workloads = with_data(None, &[("w", 1)]).spec.workloads;
    let mut observed = built(&old);
    let machine = view(&mut observed).data.volume_groups[0].machine.clone();
    // With pending pods, the new machine is created, so the load balancers' backend lists change.
    view(&mut observed).pending_pods = 1;
    let plan = planned(&with_other_machines(&old), &observed);
    let mut lists = 0;
    for step in &plan.steps {
        if let Some(ResourceSpec::LoadBalancer { forwards }) =
            step.desired.as_ref().map(|it| &it.spec)
        {
            for forward in forwards.iter().filter(|it| !it.api) {
                assert!(
                    forward.backends.iter().any(|it| it.machine == machine),
                    "{}",
                    step.title()
                );
                lists += 1;
            }
        }
    }
    assert!(lists > 0);
}

#[test]
fn an_interrupted_move_waits_for_nothing_and_is_undone_if_its_machine_stays() {
    let old = two_members();
    let mut observed = built(&old);
    let moving = MoveProgress {
        target: ResourceId::new("shop/w/2"),
        phase: MovePhase::Syncing,
    };
    view(&mut observed).data.volume_groups[0].moving = Some(moving);
    assert_eq!(
        titles(&planned(&old, &observed)),
        ["update shop/w/1/volume-db-0"]
    );
    let plan = planned(&with_other_machines(&old), &observed);
    assert!(plan.steps[at(&plan, FIRST)].after.is_empty());
    assert_requires(&plan, "delete shop/w/1", FIRST);
}
