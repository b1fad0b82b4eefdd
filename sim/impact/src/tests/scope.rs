//! Which losses are evaluated and required, and what is reported about the others.

use super::cloud::{disk_at, in_cloud, member};
use super::*;
use quorate_kubernetes::Kind;

#[test]
fn region_includes_zones_and_nodes() {
    let all = in_cloud(&[(label::REGION, "eu")], &[web("a1")]);
    let found = assessed_with(&all, |it| it.survive = vec![LossKind::Region]);
    assert_eq!(found.losses.iter().filter(|it| it.required).count(), 6);
}

#[test]
fn providers_are_lost_one_at_a_time_although_they_share_a_zone_name() {
    let pinned = json!({"nodeSelector": {"quorate.dev/provider": "a"}});
    let mut all = complete(&[web("b1"), pod("db", "a1", pinned)]);
    for (node, provider) in all.iter_mut().zip(["a", "a", "b"]) {
        node["metadata"]["labels"] = json!({label::ZONE: "lab", "quorate.dev/provider": provider});
    }
    let found = assessed_with(&all, |it| it.survive = vec![LossKind::Provider]);
    assert!(expect(&found, "provider-a", DoesNotSurvive, "").required);
    expect(&found, "provider-b", Survives, "recovers after");
    assert!(found.losses.iter().all(|it| it.kind != LossKind::Zone));
    let by_default = assessed(&all);
    assert!(!expect(&by_default, "provider-a", DoesNotSurvive, "").required);
    let cautions = by_default.cautions.concat();
    assert!(!cautions.contains("every workload is down"));
}

#[test]
fn providers_of_claudie_are_known() {
    let mut all = complete(&[web("b1")]);
    for (node, provider) in all.iter_mut().zip(["a", "a", "b"]) {
        node["metadata"]["labels"]["claudie.io/provider-instance"] = provider.into();
    }
    let found = assessed_with(&all, |it| it.survive = vec![LossKind::Provider]);
    assert!(expect(&found, "provider-b", Survives, "recovers after").required);
}

#[test]
fn single_zone_and_unready_node_are_named() {
    let mut all = complete(&[web("a1")]);
    all[2]["status"]["conditions"] = json!([]);
    let cautions = assessed(&all).cautions.join("\n");
    assert!(
        cautions.contains("in the zone a.") && cautions.contains("b1 (zone b)"),
        "{cautions}"
    );
}

#[test]
fn partial_dump_does_not_pass_even_if_no_pod_has_to_move() {
    let pods = [web("a1"), web("b1")];
    assert_eq!(
        assessed(&[["a1", "b1"].map(node), pods.clone()].concat()).verdict,
        Unknown
    );
    let service = object("v1/Service", "default", json!({}));
    assert_eq!(
        assessed(&[node("a1"), node("b1"), web("a1"), web("b1"), service]).verdict,
        Unknown
    );
    let mut objects = read(&complete(&pods));
    assert_eq!(assess(&objects, &LossOptions::default()).verdict, Survives);
    objects.record_denied(Kind::PodDisruptionBudget);
    let found = assess(&objects, &LossOptions::default());
    assert_eq!(
        (found.verdict, &*found.unknowns[0].subject),
        (Unknown, "poddisruptionbudgets")
    );
}

#[test]
fn further_seeds_are_tried_where_pods_compete() {
    let all = complete(&[pod("web", "a1", cpu(3, 0)), pod("api", "a2", cpu(3, 0))]);
    let down = |seeds| {
        let found = assessed_with(&all, |it| it.seeds = seeds);
        let hits = expect(&found, "zone-a", DoesNotSurvive, "lacks CPU")
            .hits
            .iter();
        hits.filter(|it| it.verdict == DoesNotSurvive).count()
    };
    assert_eq!((down(1..=1), down(1..=8)), (1, 2));
}

/// Returns the number of hits of the loss of zone a, which must fail with this cause.
#[track_caller]
fn failed_hits(found: &Assessment, cause: &str) -> usize {
    expect(found, "zone-a", DoesNotSurvive, cause).hits.len()
}

#[test]
fn ignored_workload_still_preempts() {
    let all = complete(&[pod("web", "a1", cpu(3, 9)), pod("low", "b1", cpu(3, 0))]);
    let found = assessed_with(&all, |it| it.ignored = vec!["web".to_owned()]);
    assert_eq!(failed_hits(&found, "preempted"), 1);
}

fn assess_upgrade(more: &[Value]) -> Assessment {
    let mut all = in_cloud(&[("quorate.dev/pool", "main")], more);
    for node in &mut all[..3] {
        node["metadata"]["labels"]["disks/node"] = node["metadata"]["name"].clone();
    }
    assessed_with(&all, |it| it.survive = vec![LossKind::Upgrade])
}

#[test]
fn budget_paces_or_blocks_an_upgrade() {
    let mut pods = [web("a1"), web("a1")];
    pods[1]["metadata"]["name"] = "second".into();
    expect(
        &assess_upgrade(&pods),
        "upgrade-main",
        Survives,
        "all 2 pods and recovers after 30s",
    );
    let with = |pods_needed: u32| {
        let spec =
            json!({"minAvailable": pods_needed, "selector": {"matchLabels": {"app": "web"}}});
        let budget = object("policy/v1/PodDisruptionBudget", "web", spec);
        assess_upgrade(&[&pods[..], &[budget]].concat())
    };
    assert_eq!(
        with(1).losses.iter().find(|it| it.required).unwrap().hits,
        []
    );
    let found = with(2);
    expect(&found, "upgrade-main", DoesNotSurvive, "blocks the upgrade");
}

#[test]
fn upgrade_moves_a_zonal_disk_and_loses_every_local_one() {
    let found = assess_upgrade(&member(0, "b1", disk_at(label::ZONE, "b")));
    expect(&found, "upgrade-main", Survives, "after 1m");
    let local = [(0, "a1"), (1, "a2"), (2, "b1")]
        .map(|(at, node)| member(at, node, disk_at("disks/node", node)));
    let found = assess_upgrade(&local.concat());
    expect(&found, "upgrade-main", DoesNotSurvive, "loses all 3 pods");
}

#[test]
fn pod_that_a_webhook_refuses_preempts_nothing() {
    let pods = [pod("gate", "a1", cpu(3, 9)), pod("low", "b1", cpu(3, 0))];
    let found = cluster(&[gate_webhook(), pods].concat());
    assert_eq!(failed_hits(&found, "fails closed"), 1);
}

#[test]
fn preemption_takes_the_youngest_pod_that_no_budget_protects() {
    let mut all = vec![pod("web", "a1", cpu(2, 9))];
    for (app, time) in [
        ("new", "2026-02-01T00:00:00Z"),
        ("old", "2026-01-01T00:00:00Z"),
    ] {
        let mut low = pod(app, "b1", cpu(2, 0));
        let bound = json!({"type": "PodScheduled", "status": "True", "lastTransitionTime": time});
        low["status"]["conditions"]
            .as_array_mut()
            .unwrap()
            .push(bound);
        all.push(low);
    }
    assert_eq!(failed_hits(&cluster(&all), "new/new"), 2);
    let spec = json!({"minAvailable": 1, "selector": {"matchLabels": {"app": "new"}}});
    all.push(object("policy/v1/PodDisruptionBudget", "new", spec));
    assert_eq!(failed_hits(&cluster(&all), "old/old"), 2);
}

#[test]
fn pod_of_a_partly_lost_zone_may_still_preempt() {
    let mut all = ["a3", "a4", "a5"].map(node).to_vec();
    for lost in &mut all {
        lost["metadata"]["labels"]["agentpool"] = "main".into();
    }
    let mut spec = cpu(3, 9);
    spec["nodeSelector"] = json!({label::ZONE: "b"});
    all.extend([pod("web", "a3", spec), pod("low", "b1", cpu(3, 0))]);
    let found = assessed_with(&complete(&all), |it| it.survive = vec![LossKind::Pool]);
    expect(&found, "pool-main", DoesNotSurvive, "evicts no pod");
    expect(
        &found,
        "pool-main",
        DoesNotSurvive,
        "low/low loses its only pod",
    );
}

#[test]
fn deletion_of_a_node_cancels_a_short_toleration() {
    let short = json!({"key": label::UNREACHABLE, "operator": "Exists", "effect": "NoExecute", "tolerationSeconds": 20});
    let all = in_cloud(&[], &[pod("web", "a1", json!({"tolerations": [short]}))]);
    expect(&assessed(&all), "node-a1", Survives, "after 2m30s");
}

#[test]
fn only_pod_of_a_workload_can_be_the_one_of_thousands_left_pending() {
    let mut all = complete(&[pod("mail", "a1", json!({})), web("b1")]);
    // Three pods run on b1, and 2,001 pods are lost.
    all[2]["status"]["allocatable"]["pods"] = 2_003.into();
    all.extend((0..2_000).map(|number| {
        let mut pod = web("a1");
        pod["metadata"]["name"] = format!("web-{number}").into();
        pod
    }));
    let found = assessed_with(&all, |it| it.only = vec!["zone-a".to_owned()]);
    assert_eq!(
        expect(&found, "zone-a", DoesNotSurvive, "mail/mail")
            .waiting
            .len(),
        1
    );
}

#[test]
fn comment_of_one_line_names_a_pattern_that_matches_nothing() {
    let found = assessed_with(&complete(&[]), |it| it.ignored = vec!["kafak".to_owned()]);
    let scope = GateScope {
        is_complete: true,
        has_unknowns: true,
    };
    let check = Check {
        baseline: Baseline::default().compare(&[], scope),
        ..Check::default()
    };
    let text = comment(&ImpactReport::checked(&found, "dump", &[], check));
    assert!(
        text.lines().count() == 1 && text.contains("kafak"),
        "{text}"
    );
}
