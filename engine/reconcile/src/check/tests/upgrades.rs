//! Tests that nodes are upgraded one at a time, each after a drain.

use super::*;
use crate::quorum::MemberChange;

#[test]
fn plan_upgrades_control_planes_one_by_one_then_workers() {
    let old = three_clouds();
    let version = old.spec.kubernetes.as_ref().unwrap().version.clone();
    let (major, minor) = version.split_once('.').unwrap();
    let minor: u32 = minor.split('.').next().unwrap().parse().unwrap();
    let new = with_version(&old, &format!("{major}.{}.0", minor + 1));
    let mut observed = built_cluster(&old);
    let plan = run(&desired(&new), &mut observed);
    let find = |verb: Verb, kind: Kind| {
        let steps = plan.steps.iter().enumerate();
        let fits = steps.filter(|(_, step)| step.verb == verb && step.kind == kind);
        fits.map(|(at, _)| at as u32).collect::<Vec<_>>()
    };
    let control_planes = find(Verb::Update, Kind::ControlPlane);
    assert_eq!(control_planes.len(), 3, "{:#?}", titles(&plan));
    let later = |at: u32, before: u32| plan.steps[at as usize].after.contains(&before);
    for pair in control_planes.windows(2) {
        let move_leader = find(Verb::MoveLeader, Kind::EtcdMember);
        let between = move_leader.iter().find(|at| later(pair[1], **at));
        assert!(later(*between.unwrap(), pair[0]), "{:#?}", titles(&plan));
    }
    let guarded = |at: &u32| {
        let change = plan.steps[*at as usize].change.as_ref();
        matches!(change, Some(MemberChange::Restart(_)))
    };
    assert!(
        control_planes.iter().all(guarded),
        "the quorum guard is asked for each"
    );
    let drains = find(Verb::Drain, Kind::Worker);
    let workers = find(Verb::Update, Kind::Worker);
    assert_eq!(drains.len(), workers.len());
    assert!(drains.iter().all(|at| later(*at, control_planes[2])));
    assert!(
        workers
            .iter()
            .all(|at| drains.iter().any(|drain| later(*at, *drain))),
        "workers are drained before their upgrade"
    );
    assert_eq!(remaining(&desired(&new), &observed), [""; 0]);
    // A version that is too far ahead, or older, is refused with a reason.
    for version in [format!("{major}.{}.0", minor + 3), version] {
        let plan = super::plan(&desired(&with_version(&old, &version)), &observed);
        assert_eq!(titles(&plan), [""; 0], "{version}");
        assert_blocks_with(&plan, "the control plane runs");
    }
}

#[test]
fn check_reports_a_new_minor_version_without_a_drain() {
    let old = three_clouds();
    let observed = built_cluster(&old);
    let mut plan = plan(&desired(&with_version(&old, "1.36.0")), &observed);
    assert_eq!(check(&plan, &observed, VERSION, &POLICY), []);
    let drains = plan
        .steps
        .iter_mut()
        .filter(|step| step.verb == Verb::Drain);
    drains.for_each(|step| step.verb = Verb::Read);
    let problems = check(&plan, &observed, VERSION, &POLICY);
    assert_eq!(problems.len(), observed.cluster().unwrap().nodes.len());
    let named = |problem: &Problem| problem.text.contains("does not wait for drain shop/");
    assert!(problems.iter().all(named), "{problems:#?}");
}

#[test]
fn control_plane_node_that_lost_its_member_is_drained_before_it_joins_with_a_new_version() {
    let old = three_clouds();
    let new = desired(&with_version(&old, "1.36.0"));
    let whole = plan(&new, &built_cluster(&old));
    let mut observed = built_cluster(&old);
    let machine = ResourceId::new("shop/control-gcp/1");
    // Remove the member at every point of the upgrade before this node is upgraded.
    let own = machine.child("control-plane");
    for step in whole.steps.iter().take_while(|step| step.resource != own) {
        execute_step(step, &new, &mut observed);
        let mut returned = observed.clone();
        let members = &mut view(&mut returned).members;
        members.retain(|member| member.machine != machine);
        for (at, member) in members.iter_mut().enumerate() {
            member.leader = at == 0;
        }
        let plan = run(&new, &mut returned);
        let at = |title: String| at(&plan, &title);
        let join = &plan.steps[at(format!("add-learner {machine}/etcd"))];
        assert!(join.after.contains(&(at(format!("drain {own}")) as u32)));
        assert_eq!(remaining(&new, &returned), [""; 0]);
    }
}

#[test]
fn control_plane_node_that_lost_its_member_does_not_join_with_a_blocked_taint() {
    let mut observed = built_cluster(&three_clouds());
    let members = &mut view(&mut observed).members;
    members.retain(|it| it.machine.pool() != "control-gcp");
    let mut new = three_clouds();
    let mut pools = new.spec.node_pools.iter_mut();
    let pool = pools.find(|pool| pool.name == "control-gcp").unwrap();
    pool.taints = serde_json::from_str(r#"[{"key": "own", "effect": "NoExecute"}]"#).unwrap();
    // The observation has no pods, which blocks the taint.
    let plan = run(&desired(&new), &mut observed);
    assert!(plan.steps.iter().all(|it| it.verb != Verb::AddLearner));
    assert_blocks_with(&plan, "is blocked");
}
