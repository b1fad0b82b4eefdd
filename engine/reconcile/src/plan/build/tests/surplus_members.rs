//! Members of etcd that are no longer desired, while others are not healthy or cannot join.

use super::*;
use quorate_model::resource::ResourceId;

/// Returns the members that a scale-down from five to three removes, in order. All machines respond; `cp/3` is leader.
fn removed(unhealthy: &[&str]) -> Vec<String> {
    let members = |count| small_manifest(&[("cp", "a", count, &["control-plane"])]);
    let mut observed = built(&members(5));
    for member in &mut view(&mut observed).members {
        let name = member.machine.as_str().trim_start_matches("shop/");
        (member.healthy, member.leader) = (!unhealthy.contains(&name), name == "cp/3");
    }
    let titles = titles(&planned(&members(3), &observed));
    let removed = titles.iter().filter_map(|title| {
        let machine = title
            .strip_prefix("remove-member ")?
            .strip_suffix("/etcd")?;
        Some(machine.to_owned())
    });
    let removed: Vec<String> = removed.collect();
    for machine in ["shop/cp/4", "shop/cp/5"].map(str::to_owned) {
        let is_deleted = titles.contains(&format!("delete {machine}"));
        assert_eq!(is_deleted, removed.contains(&machine), "{titles:#?}");
    }
    removed
}

#[test]
fn surplus_members_stay_while_the_quorum_needs_them() {
    assert_eq!(removed(&["cp/1"]), ["shop/cp/4", "shop/cp/5"]);
    assert_eq!(removed(&["cp/1", "cp/2"]), [""; 0]);
}

#[test]
fn unhealthy_surplus_member_goes_before_a_healthy_one() {
    assert_eq!(removed(&["cp/1", "cp/5"]), ["shop/cp/5", "shop/cp/4"]);
}

#[test]
fn old_member_stays_while_its_replacement_cannot_be_created() {
    let control = |pool, provider, count| (pool, provider, count, &["control-plane"][..]);
    let old = small_manifest(&[control("cp", "a", 1), control("old", "a", 2)]);
    let new = small_manifest(&[
        control("cp", "a", 1),
        control("new", "a", 1),
        control("far", "b", 1),
    ]);
    let mut observed = built(&old);
    break_provider(&mut observed, "b");
    let mut changes = titles(&planned(&new, &observed));
    changes.retain(|title| title.starts_with("promote") || title.starts_with("remove-member"));
    assert_eq!(
        changes,
        ["promote shop/new/1/etcd", "remove-member shop/old/1/etcd"]
    );
}

#[test]
fn learner_that_lags_is_promoted_once_it_has_caught_up() {
    let manifest = small_manifest(&[("cp", "a", 3, &["control-plane"])]);
    let mut observed = built(&manifest);
    let mut members = view(&mut observed).members.iter_mut();
    let new = members.find(|member| !member.leader).unwrap();
    (new.learner, new.healthy) = (true, false);
    let promotion = format!("promote {}/etcd", new.machine);
    assert_eq!(titles(&planned(&manifest, &observed)), [promotion]);
}

#[test]
fn lost_member_is_not_added_again_while_a_learner_is_unreachable() {
    let cluster = small_manifest(&[("cp", "a", 4, &["control-plane"])]);
    let mut observed = built(&cluster);
    let [lost, learner] = ["shop/cp/1", "shop/cp/4"].map(ResourceId::new);
    observed
        .machines
        .retain(|id, _| ![&lost, &learner].contains(&id));
    let listed = resources_at(&mut observed, "a");
    listed.retain(|it| it.id != lost);
    let view = view(&mut observed);
    view.nodes
        .retain(|it| ![&lost, &learner].contains(&&it.machine));
    (view.members[0].healthy, view.members[0].leader) = (false, false);
    view.members[1].leader = true;
    (view.members[3].healthy, view.members[3].learner) = (false, true);
    let titles = titles(&planned(&cluster, &observed));
    assert!(titles.contains(&"remove-member shop/cp/1/etcd".to_owned()));
    assert!(!titles.contains(&"add-learner shop/cp/1/etcd".to_owned()));
}

/// Plans the move of all control plane nodes to provider `b` while `old/2` is unreachable.
fn plan_with_unreachable_member(
    count: u32,
    change: impl Fn(&mut Observation, &ResourceId),
) -> Plan {
    let control = |pool, provider| small_manifest(&[(pool, provider, count, &["control-plane"])]);
    let (mut observed, unreachable) = (built(&control("old", "a")), ResourceId::new("shop/old/2"));
    observed.machines.remove(&unreachable);
    view(&mut observed).members[1].healthy = false;
    change(&mut observed, &unreachable);
    planned(&control("new", "b"), &observed)
}

const REMOVE_OLD_2: &str = "remove-member shop/old/2/etcd";

#[test]
fn unreachable_member_stays_until_a_new_machine_is_ready() {
    let plan = plan_with_unreachable_member(3, |_, _| {});
    assert_requires(&plan, REMOVE_OLD_2, "create shop/new/1/links");
    assert!(at(&plan, REMOVE_OLD_2) < at(&plan, "add-learner shop/new/1/etcd"));

    let plan = plan_with_unreachable_member(3, |observed, _| break_provider(observed, "b"));
    assert!(!titles(&plan).contains(&REMOVE_OLD_2.to_owned()));
}

#[test]
fn member_that_cannot_save_the_quorum_is_removed_immediately() {
    let lost = plan_with_unreachable_member(3, |observed, unreachable| {
        observed.history.lost.insert(unreachable.clone());
    });
    let gone = plan_with_unreachable_member(3, |observed, unreachable| {
        resources_at(observed, "a").retain(|it| it.id != *unreachable);
    });
    for plan in [lost, gone, plan_with_unreachable_member(4, |_, _| {})] {
        assert_eq!(plan.steps[at(&plan, REMOVE_OLD_2)].after, [0u32; 0]);
    }
}

#[test]
fn broken_member_on_a_running_machine_is_removed_before_the_first_learner_joins() {
    let control = |pool| small_manifest(&[(pool, "a", 3, &["control-plane"])]);
    let mut observed = built(&control("old"));
    view(&mut observed).members[1].healthy = false;
    let plan = planned(&control("new"), &observed);
    assert!(at(&plan, REMOVE_OLD_2) < at(&plan, "add-learner shop/new/1/etcd"));
}
