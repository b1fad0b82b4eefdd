//! Databases on local volumes: how their machines are removed, upgraded and blocked.

use super::data::{break_machine, removed, upgraded};
use super::*;
use quorate_fixtures::with_data;
use quorate_model::call::{MachineState, ReplicaState, ReplicaView, RetainedVolumes, Verb};
use serde_json::json;

/// Three workers, each with a replica. The primary is on the first.
pub(super) fn with_database() -> Manifest {
    let mut manifest = with_data(None, &[("w", 3)]);
    let data = json!({"size": "60Gi", "replication": {"lag": "0s", "failover": "30s"}});
    let workloads = json!([{"name": "db", "replicas": 3, "data": data}]);
    manifest.spec.workloads = serde_json::from_value(workloads).unwrap();
    manifest
}

fn replica(observed: &mut Observation, number: usize) -> &mut ReplicaView {
    &mut view(observed).data.databases[0].replicas[number - 1]
}

fn cordon(observed: &mut Observation, number: usize, state: ReplicaState) {
    replica(observed, number).state = state;
    let machine = replica(observed, number).machine.clone();
    let mut nodes = view(observed).nodes.iter_mut();
    let node = nodes.find(|node| node.machine == machine).unwrap();
    (node.drained, node.schedulable) = (true, false);
}

#[test]
fn budget_of_the_primary_blocks_no_drain_that_follows_a_switchover() {
    use quorate_model::call::{BlockingBudget, BudgetCause};
    let old = with_database();
    let mut observed = built(&old);
    let machine = replica(&mut observed, 1).machine.clone();
    let budgets = [BudgetCause::Primary, BudgetCause::Never].map(|cause| BlockingBudget {
        name: "default/db".to_owned(),
        cause,
    });
    let mut nodes = view(&mut observed).nodes.iter_mut();
    nodes.find(|it| it.machine == machine).unwrap().budgets = budgets.to_vec();
    let plan = planned(&with_other_machines(&old), &observed);
    let named: Vec<_> = plan.steps.iter().flat_map(|it| &it.budgets).collect();
    assert_eq!(named, [&budgets[1]]);
}

#[test]
fn replicas_are_replaced_one_at_a_time_and_the_primary_last() {
    let old = with_database();
    let plan = planned(&with_other_machines(&old), &built(&old));
    assert_eq!(plan.blocked, []);
    assert_eq!(removed(&plan), ["shop/w/2", "shop/w/3", "shop/w/1"]);
    let order = [
        "switch-over shop/w/2/replicas",
        "retire shop/w/2/replicas",
        "read shop/w/2/replicas",
        "update shop/w/2/retained-volumes",
        "drain shop/w/2/worker",
        "delete shop/w/2",
        "switch-over shop/w/3/replicas",
    ];
    for pair in order.windows(2) {
        assert_requires(&plan, pair[1], pair[0]);
    }
    assert_follows(&plan, order[0], "create shop/w/6/worker");
    let mut effects = plan.steps.iter().flat_map(|step| &step.data);
    assert!(effects.all(|it| it.lost.is_empty() && it.interrupted.is_empty()));
}

#[test]
fn started_move_is_finished_first() {
    let old = with_database();
    for state in [ReplicaState::Retiring, ReplicaState::Retired] {
        let mut observed = built(&old);
        cordon(&mut observed, 3, state);
        let plan = planned(&with_other_machines(&old), &observed);
        assert_eq!(removed(&plan), ["shop/w/3", "shop/w/2", "shop/w/1"]);
        assert_requires(&plan, "delete shop/w/3", "read shop/w/3/replicas");
        let stays = titles(&planned(&old, &observed));
        let finishes = stays.contains(&"retire shop/w/3/replicas".to_owned());
        assert_eq!(finishes, state == ReplicaState::Retiring, "{stays:?}");
    }
}

#[test]
fn no_replica_moves_while_the_node_of_another_is_not_ready() {
    let old = with_database();
    let mut observed = built(&old);
    break_machine(&mut observed, "w/3", Some(MachineState::Stopped));
    replica(&mut observed, 3).state = ReplicaState::Unknown;
    let plan = planned(&with_other_machines(&old), &observed);
    assert_eq!(removed(&plan), [""; 0]);
    assert!(block_reason(&plan, "shop/w/2").contains("a replica on shop/w/3, which is not ready"));
    at(&plan, "start shop/w/3");
}

#[test]
fn replica_whose_successor_has_no_node_is_blocked_unless_workers_join() {
    let old = with_database();
    let mut observed = built(&old);
    for number in 1..=3 {
        replica(&mut observed, number).no_successor = Some("each node has one".to_owned());
    }
    let mut smaller = old.clone();
    smaller.spec.node_pools[1].count = Some(2);
    let plan = planned(&smaller, &observed);
    assert_eq!(titles(&plan), [""; 0]);
    assert_contains(&plan.blocked[0].reason, "no node can take a new replica");
    let replacement = planned(&with_other_machines(&old), &observed);
    assert_eq!(removed(&replacement).len(), 3);
}

#[test]
fn upgrade_switches_the_primary_away_and_takes_one_replica_at_a_time() {
    let old = with_database();
    let mut new = upgraded(&old);
    kubernetes(&mut new).upgrade.max_unavailable = 2;
    let plan = planned(&new, &built(&old));
    let switchover = "switch-over shop/w/2/replicas";
    assert_requires(&plan, "drain shop/w/2/worker", switchover);
    assert_requires(&plan, switchover, "update shop/w/1/worker");
    assert!(plan.steps.iter().all(|step| step.verb != Verb::Retire));
}

#[test]
fn worker_that_was_left_drained_is_upgraded_before_the_others() {
    let old = with_database();
    for (state, is_first_drained) in [
        (ReplicaState::Unknown, false),
        (ReplicaState::Current, false),
        (ReplicaState::Unknown, true),
    ] {
        let mut observed = built(&old);
        cordon(&mut observed, 3, state);
        if is_first_drained {
            cordon(&mut observed, 1, ReplicaState::Primary);
        }
        let plan = planned(&upgraded(&old), &observed);
        assert!(
            block_reason(&plan, "shop/w/1/worker").contains("shop/w/3, which is already drained")
        );
        at(&plan, "update shop/w/3/worker");
    }
}

#[test]
fn switchover_waits_until_a_removed_control_plane_node_is_gone() {
    let old = with_database();
    let mut new = with_other_machines(&old);
    new.spec.node_pools[0].machine_type = Some("cx53".to_owned());
    let plan = planned(&new, &built(&old));
    let pause = "await shop/w/2/replicas";
    assert_follows(&plan, pause, "delete shop/cp/1");
    assert_requires(&plan, "switch-over shop/w/2/replicas", pause);
}

#[test]
fn check_refuses_a_move_that_skips_one_of_its_steps() {
    let old = with_database();
    let observed = built(&old);
    let valid = planned(&with_other_machines(&old), &observed);
    for (title, problem) in [
        (
            "switch-over shop/w/3/replicas",
            "does not wait for switch-over",
        ),
        ("retire shop/w/3/replicas", "does not wait for retire"),
        (
            "read shop/w/3/replicas",
            "is refused: the node has a database replica",
        ),
    ] {
        let mut plan = valid.clone();
        let step = &mut plan.steps[at(&valid, title)];
        (step.verb, step.until, step.data) = (Verb::Read, None, None);
        let found = problems(&plan, &observed, &old, 1);
        assert_contains(&found.join("\n"), problem);
    }
}

#[test]
fn database_without_a_readiness_probe_blocks_its_machines() {
    let old = with_database();
    let mut observed = built(&old);
    view(&mut observed).data.databases[0].lacks_readiness_probe = true;
    let plan = planned(&with_other_machines(&old), &observed);
    assert_eq!(removed(&plan), [""; 0]);
    assert!(block_reason(&plan, "shop/w/2").contains("has no readiness probe"));
}

#[test]
fn machine_that_is_desired_again_gets_its_replica_back_unless_the_successor_is_current() {
    let [rollback, release] = [
        "update shop/w/3/replicas",
        "update shop/w/3/retained-volumes",
    ];
    let old = with_database();
    let mut observed = built(&old);
    let successor = ReplicaView {
        name: replica(&mut observed, 3).name.clone(),
        ..replica(&mut observed, 2).clone()
    };
    cordon(&mut observed, 3, ReplicaState::Retired);
    replica(&mut observed, 3).retained = Some(RetainedVolumes::Returnable);
    assert_requires(&planned(&old, &observed), release, rollback);

    replica(&mut observed, 2).state = ReplicaState::CatchingUp;
    assert!(
        block_reason(&planned(&old, &observed), "shop/w/3/replicas").contains("is catching up")
    );

    replica(&mut observed, 2).state = ReplicaState::Current;
    view(&mut observed).data.databases[0]
        .replicas
        .push(successor);
    let plan = planned(&old, &observed);
    at(&plan, release);
    assert!(!titles(&plan).contains(&rollback.to_owned()));
}
