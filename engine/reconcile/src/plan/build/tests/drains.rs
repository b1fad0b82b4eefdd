//! Pods move away before a kubelet is upgraded, and before a node is removed.

use super::*;
use quorate_model::call::{BlockingBudget, BudgetCause};
use quorate_model::resource::ResourceId;

fn drains(plan: &Plan) -> Vec<String> {
    let mut titles = titles(plan);
    titles.retain(|title| title.starts_with("drain "));
    titles
}

#[test]
fn control_planes_are_drained_one_by_one_before_a_new_minor_version() {
    let old = small_cluster(3, 1);
    let plan = planned(&with_version(&old, "1.36.3"), &built(&old));
    for number in 1..=3 {
        let machine = format!("shop/cp/{number}");
        let drain = format!("drain {machine}/control-plane");
        let move_leader = format!("move-leader {machine}/etcd");
        assert_requires(&plan, &drain, &format!("update {machine}/host"));
        assert_requires(&plan, &move_leader, &drain);
        let update = format!("update {machine}/control-plane");
        assert_requires(&plan, &update, &move_leader);
    }
    for (later, earlier) in [
        ("drain shop/cp/2/control-plane", "shop/cp/1/control-plane"),
        ("drain shop/cp/3/control-plane", "shop/cp/2/control-plane"),
        ("drain shop/w/1/worker", "shop/cp/3/control-plane"),
    ] {
        assert_requires(&plan, later, &format!("update {earlier}"));
    }

    // A patch release leaves the pods on control plane nodes running.
    let plan = planned(&with_version(&old, "1.35.3"), &built(&old));
    assert_eq!(drains(&plan), ["drain shop/w/1/worker"]);
}

#[test]
fn control_plane_with_workloads_is_drained_once_and_before_its_update() {
    let old = small_manifest(&[("n", "a", 3, &["control-plane", "worker"])]);
    for version in ["1.35.3", "1.36.3"] {
        let plan = planned(&with_version(&old, version), &built(&old));
        let machines = [1, 2, 3].map(|number| format!("shop/n/{number}/control-plane"));
        assert_eq!(
            drains(&plan),
            machines.clone().map(|id| format!("drain {id}"))
        );
        for id in machines {
            assert_requires(&plan, &format!("update {id}"), &format!("drain {id}"));
        }
    }
}

#[test]
fn control_plane_is_drained_before_it_is_removed() {
    let pool = |name, provider| (name, provider, 1, &["control-plane"][..]);
    let old = small_manifest(&[pool("one", "a"), pool("two", "b"), pool("old", "c")]);
    let new = small_manifest(&[pool("one", "a"), pool("two", "b"), pool("new", "c")]);
    let plan = planned(&new, &built(&old));
    let drain = "drain shop/old/1/control-plane";
    assert_eq!(drains(&plan), [drain]);
    assert_requires(&plan, drain, "create shop/new/1/control-plane");
    assert_requires(&plan, "delete shop/old/1", drain);
}

#[test]
fn unreachable_leader_hands_over_before_its_member_is_removed() {
    let pool = |name, provider| (name, provider, 1, &["control-plane"][..]);
    let old = small_manifest(&[pool("one", "a"), pool("two", "b"), pool("old", "c")]);
    let new = small_manifest(&[pool("one", "a"), pool("two", "b"), pool("new", "c")]);
    let mut observed = built(&old);
    let unreachable = ResourceId::new("shop/old/1");
    for member in &mut view(&mut observed).members {
        member.leader = member.machine == unreachable;
    }
    let error = retryable("it does not answer");
    observed.machines.insert(unreachable, Err(error));
    let plan = planned(&new, &observed);
    let removal = "remove-member shop/old/1/etcd";
    assert_requires(&plan, removal, "move-leader shop/old/1/etcd");
    assert_eq!(
        drains(&plan),
        ["drain shop/old/1/control-plane"],
        "its node is ready"
    );
}

#[test]
fn drain_names_the_budgets_that_would_block_it() {
    let old = small_cluster(1, 2);
    let mut observed = built(&old);
    let budget = BlockingBudget {
        name: "default/db".to_owned(),
        cause: BudgetCause::Never,
    };
    let mut nodes = view(&mut observed).nodes.iter_mut();
    let node = nodes.find(|node| node.machine.as_str() == "shop/w/2");
    node.unwrap().budgets.push(budget.clone());

    let plan = planned(&with_version(&old, "1.35.3"), &observed);
    let named = Vec::from_iter(plan.steps.iter().filter(|step| !step.budgets.is_empty()));
    assert_eq!(named.len(), 1);
    assert_eq!(named[0].title(), "drain shop/w/2/worker");
    assert_eq!(named[0].budgets, [budget]);
    assert_eq!(titles(&planned(&old, &observed)), [""; 0]);
}

/// A plan that moves this many workers to another pool.
fn replacement_plan(workers: u32) -> Plan {
    let with_pool = |pool: &str| {
        small_manifest(&[
            ("cp", "a", 1, &["control-plane"]),
            (pool, "a", workers, &["worker"]),
        ])
    };
    planned(&with_pool("new"), &built(&with_pool("old")))
}

#[test]
fn every_drain_waits_for_all_new_nodes() {
    for workers in [2, 110] {
        let plan = replacement_plan(workers);
        let titles = titles(&plan);
        let indices = |of: &str| {
            let steps = (0u32..)
                .zip(&titles)
                .filter(|(_, title)| title.starts_with(of));
            let workers = steps.filter(|(_, title)| title.ends_with("/worker"));
            workers.map(|(index, _)| index).collect::<Vec<u32>>()
        };
        let (joins, drains) = (indices("create shop/new"), indices("drain shop/old"));
        assert_eq!([joins.len(), drains.len()], [workers as usize; 2]);
        for drain in drains {
            let drain = &plan.steps[drain as usize];
            let before = drain.after.iter().chain(&drain.settled);
            let mut ended: Vec<u32> = before.copied().collect();
            for step in ended.clone() {
                ended.extend(&plan.steps[step as usize].settled);
            }
            let all = joins.iter().all(|join| ended.contains(join));
            assert!(all, "{} of {workers}", drain.title());
        }
    }
}

#[test]
fn dependencies_grow_no_faster_than_the_machines_that_are_replaced() {
    let dependencies = |workers| {
        let steps = replacement_plan(workers).steps.into_iter();
        let counts = steps.map(|step| step.after.len() + step.settled.len());
        counts.sum::<usize>()
    };
    let (some, twice) = (dependencies(110), dependencies(220));
    assert!(twice < some * 5 / 2, "{some}, then {twice}");
}

/// A cluster with a worker at each of three providers, each with pods.
fn three_pools() -> (Manifest, Observation) {
    let cluster = small_manifest(&[
        ("cp", "a", 3, &["control-plane"]),
        ("x", "a", 1, &["worker"]),
        ("y", "b", 1, &["worker"]),
        ("z", "c", 1, &["worker"]),
    ]);
    let mut observed = built(&cluster);
    for node in &mut view(&mut observed).nodes {
        node.pods = 2;
    }
    (Manifest::clone(&cluster), observed)
}

#[test]
fn upgrade_drains_few_workers_of_all_pools_and_never_all() {
    let (old, observed) = three_pools();
    let mut new = with_version(&old, "1.35.3");
    let plan = planned(&new, &observed);
    assert_requires(&plan, "drain shop/y/1/worker", "update shop/x/1/worker");
    assert_requires(&plan, "drain shop/z/1/worker", "update shop/y/1/worker");

    kubernetes(&mut new).upgrade.max_unavailable = 5;
    let plan = planned(&new, &observed);
    assert_requires(&plan, "drain shop/z/1/worker", "update shop/x/1/worker");
    let first = at(&plan, "update shop/x/1/worker") as u32;
    let second = find_step(&plan, "drain shop/y/1/worker");
    assert!(!second.after.contains(&first));
}

#[test]
fn removed_workers_are_drained_one_at_a_time() {
    let (old, observed) = three_pools();
    let plan = planned(&with_other_machines(&old), &observed);
    let [x, y, z] = ["x", "y", "z"].map(|pool| at(&plan, &format!("drain shop/{pool}/1/worker")));
    assert!(plan.steps[y].settled.contains(&(x as u32)));
    assert!(plan.steps[z].settled.contains(&(y as u32)));
}

#[test]
fn last_worker_that_works_is_neither_upgraded_nor_removed() {
    let (old, mut observed) = three_pools();
    for at in [4, 5] {
        let node = &mut view(&mut observed).nodes[at];
        node.ready = false;
        let machine = node.machine.clone();
        observed.machines.remove(&machine);
    }
    let mut smaller = old.clone();
    smaller.spec.node_pools.remove(1);
    for new in [with_version(&old, "1.35.3"), smaller] {
        let plan = planned(&new, &observed);
        assert_eq!(drains(&plan), [""; 0]);
        assert_blocks_with(&plan, "another worker node can take its pods");
    }
}

#[test]
fn node_that_was_left_drained_is_uncordoned() {
    for (at, update) in [
        (0, "update shop/cp/1/control-plane"),
        (3, "update shop/x/1/worker"),
    ] {
        let (cluster, mut observed) = three_pools();
        let node = &mut view(&mut observed).nodes[at];
        (node.schedulable, node.drained) = (false, true);
        let plan = planned(&cluster, &observed);
        assert_eq!(titles(&plan).last().map(String::as_str), Some(update));
    }
}

#[test]
fn workers_keep_their_minor_version_while_a_control_plane_does() {
    let (old, mut observed) = three_pools();
    view(&mut observed).members[2].healthy = false;
    let drains_for = |version| drains(&planned(&with_version(&old, version), &observed));
    assert_eq!(drains_for("1.36.0"), [""; 0]);
    assert_eq!(drains_for("1.35.3").len(), 3);
}

#[test]
fn surge_node_stays_while_a_node_reports_its_old_version() {
    let mut cluster = small_cluster(1, 2);
    let mut observed = built(&cluster);
    view(&mut observed).nodes[1].version = "v1.35.1".to_owned();
    cluster.spec.node_pools[1].count = Some(1);
    kubernetes(&mut cluster).upgrade.max_surge = 1;
    let plan = planned(&cluster, &observed);
    assert_eq!(titles(&plan), [""; 0]);
    assert_eq!(plan.blocked[0].resource.as_str(), "shop/w/1/worker");
}

#[test]
fn node_of_a_machine_that_is_gone_and_not_desired_is_deleted() {
    let (mut cluster, mut observed) = three_pools();
    cluster.spec.node_pools.pop();
    view(&mut observed).nodes[5].ready = false;
    observed.machines.remove(&ResourceId::new("shop/z/1"));
    observed.providers.insert("c".to_owned(), Ok(Vec::new()));
    let plan = planned(&cluster, &observed);
    assert!(titles(&plan).contains(&"delete shop/z/1/worker".to_owned()));
}
