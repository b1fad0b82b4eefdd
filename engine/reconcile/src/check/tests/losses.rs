//! Plans for a cluster that is partly lost or unreachable.

use super::*;

#[test]
fn plan_removes_a_lost_member_before_its_replacement() {
    let manifest = three_clouds();
    let desired = desired(&manifest);
    let mut observed = built_cluster(&manifest);
    let lost = ResourceId::new("shop/control-gcp/1");
    resources_at(&mut observed, "gcp").retain(|m| m.id != lost);
    observed
        .machines
        .insert(lost.clone(), Err(retryable("no ssh")));
    for member in &mut view(&mut observed).members {
        member.healthy &= member.machine != lost;
    }
    for node in &mut view(&mut observed).nodes {
        node.ready &= node.machine != lost;
    }
    let plan = run(&desired, &mut observed);
    let at = |title: &str| at(&plan, title);
    assert!(at("remove-member shop/control-gcp/1/etcd") < at("create shop/control-gcp/1"));
    assert!(at("create shop/control-gcp/1") < at("add-learner shop/control-gcp/1/etcd"));
    assert_eq!(
        plan.steps[0].tolerance.map(|s| (s.voters, s.healthy)),
        Some((2, 2))
    );
}

#[test]
fn plan_blocks_control_planes_while_a_member_is_unhealthy() {
    let mut manifest = three_clouds();
    let mut observed = built_cluster(&manifest);
    let kubernetes = manifest.spec.kubernetes.as_mut().unwrap();
    kubernetes.cert_sans.push("kube.example.com".to_owned());
    view(&mut observed).members[1].healthy = false;
    let plan = plan(&desired(&manifest), &observed);
    let touched = plan
        .steps
        .iter()
        .any(|step| step.kind == Kind::ControlPlane);
    assert!(!touched, "{:#?}", titles(&plan));
    assert_blocks_with(&plan, "healthy");
}

#[test]
fn plan_blocks_resources_of_an_unreachable_provider() {
    let manifest = three_clouds();
    let desired = desired(&manifest);
    let mut observed = built_cluster(&manifest);
    break_provider(&mut observed, "aws");
    assert_eq!(
        remaining(&desired, &observed),
        [""; 0],
        "its machines still answer"
    );
    for (machine, report) in &mut observed.machines {
        if machine.as_str().contains("aws") {
            *report = Err(retryable("503"));
        }
    }
    let plan = plan(&desired, &observed);
    assert_eq!(titles(&plan), [""; 0]);
    assert_blocks_with(&plan, "the API of aws");
}

#[test]
fn plan_keeps_links_while_a_machine_cannot_be_removed() {
    let manifest = three_clouds();
    let desired = desired(&manifest);
    let mut observed = built_cluster(&manifest);
    let list = resources_at(&mut observed, "htz");
    let machine = list.iter().find(|observed| observed.kind == Kind::Machine);
    let mut stray = machine.expect("it was built").clone();
    stray.id = ResourceId::new("shop/workers-htz/99");
    list.push(stray.clone());
    let link_updates = |plan: &Plan| {
        let dormant = |step: &&Step| step.until == Some(crate::plan::WaitCondition::MeshChanged);
        plan.steps.iter().filter(dormant).count()
    };
    let leaves = plan(&desired, &observed);
    assert_eq!(link_updates(&leaves), desired.topology.nodes.len());
    observed.cluster = Some(Err(retryable("refused")));
    let stays = plan(&desired, &observed);
    assert_eq!(
        titles(&stays),
        [""; 0],
        "such a plan would be complete at once, again and again"
    );
    assert!(stays.blocked.iter().any(|it| it.resource == stray.id));
}

#[test]
fn unreachable_control_plane_keeps_its_data_while_the_cluster_is_down() {
    let manifest = three_clouds();
    let mut observed = built_cluster(&manifest);
    let error = retryable("no answer");
    let unreachable = ["shop/control-gcp/1", "shop/lb-htz/1"].map(ResourceId::new);
    for machine in &unreachable {
        observed
            .machines
            .insert(machine.clone(), Err(error.clone()));
        observed.history.lost.insert(machine.clone());
        let revivals = &mut observed.history.revivals;
        revivals.insert(machine.clone(), quorate_model::observation::Revival::Failed);
    }
    observed.history.initialised = true;
    observed.cluster = Some(Err(error));
    let plan = plan(&desired(&manifest), &observed);
    let deletes = |machine: &ResourceId| titles(&plan).contains(&format!("delete {machine}"));
    assert_eq!(unreachable.each_ref().map(deletes), [false, true]);
    assert!(plan.blocked.iter().any(|it| it.resource == unreachable[0]));
}

#[test]
fn member_of_a_machine_that_was_created_again_is_replaced() {
    let manifest = three_clouds();
    let mut observed = built_cluster(&manifest);
    let new = ResourceId::new("shop/control-gcp/1");
    let cluster = view(&mut observed);
    for member in &mut cluster.members {
        member.healthy = member.machine != new;
        member.leader = member.machine.as_str() == "shop/control-htz/1";
    }
    let changes = |observed: &Observation| {
        let mut titles = titles(&plan(&desired(&manifest), observed));
        titles.retain(|title| title.ends_with("/etcd"));
        titles
    };
    assert_eq!(changes(&observed), [""; 0], "with its data it may return");
    let report = report_of(&mut observed, &new);
    let installed = &mut report.installed;
    installed.retain(|(kind, _)| !matches!(kind, Kind::EtcdMember | Kind::ControlPlane));
    let verbs = ["remove-member", "add-learner", "promote"];
    assert_eq!(
        changes(&observed),
        verbs.map(|verb| format!("{verb} {new}/etcd"))
    );
    let mut learning = observed.clone();
    let cluster = view(&mut learning);
    for member in &mut cluster.members {
        member.learner = member.machine == new;
    }
    assert_eq!(changes(&learning), changes(&observed), "so is a learner");
    // Without a quorum nothing is installed on the machine, so the next plan still sees that it is new.
    for member in &mut view(&mut observed).members {
        member.healthy = member.leader;
    }
    assert_eq!(titles(&plan(&desired(&manifest), &observed)), [""; 0]);
}
