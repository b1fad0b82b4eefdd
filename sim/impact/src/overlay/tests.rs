use super::overlay;
use crate::needs::tests::fixture::*;
use crate::{Assessment, LossOptions, LossVerdict, assess};
use quorate_kubernetes::Objects;
use serde_json::{Value, json};

fn changed(dump: &Dump, change: &[Value]) -> Objects {
    let mut objects = read(&dump.0);
    overlay(&mut objects, read(change));
    objects.pods.retain(|_, it| !it.is_finished);
    objects
}

fn assessed(dump: &Dump, change: &[Value]) -> Assessment {
    let mut objects = read(&dump.0);
    let overlaid = overlay(&mut objects, read(change));
    let mut found = assess(&objects, &LossOptions::default());
    overlaid.add_to(&mut found);
    found
}

fn verdict(dump: &Dump, change: App) -> LossVerdict {
    assessed(dump, &[change.0]).verdict
}

fn web(replicas: u32) -> App {
    deployment("shop/web").with(json!({"replicas": replicas}))
}

#[test]
fn changed_and_new_workloads_are_evaluated() {
    let dump = small().run(web(3), "a1 b1 c1");
    let found = assessed(
        &dump,
        &[web(2).in_zone_a().0, deployment("new/api").in_zone_a().0],
    );
    expect(
        &found,
        &["zone-a Deployment shop/web", "zone-a Deployment new/api"],
    );
    assert_eq!(found.pods, 3);
    expect(
        &assessed(&small().run(web(2).in_zone_a(), "a1 a2"), &[web(2).0]),
        &[],
    );
}

#[test]
fn new_image_moves_no_pod() {
    let change = web(3)
        .labels("version=2")
        .pod(json!({"containers": [{"image": "web:2"}]}));
    let objects = changed(&small().run(web(3), "a1 a1 a1"), &[change.0]);
    let pods = objects.pods.values().map(|it| {
        (
            it.node.as_deref(),
            it.spec.template.labels["version"].as_str(),
        )
    });
    assert_eq!(Vec::from_iter(pods), [(Some("a1"), "2"); 3]);
}

#[test]
fn autoscaler_owns_the_replicas() {
    let scaler = |min: u32| {
        let target = json!({"apiVersion": "apps/v1", "kind": "Deployment", "name": "web"});
        let spec = json!({"scaleTargetRef": target, "minReplicas": min, "maxReplicas": 9});
        object("autoscaling/v2/HorizontalPodAutoscaler", "shop/web", spec)
    };
    let dump = small().run(web(3), "a1 b1 c1");
    let without_replicas = deployment("shop/web").cpu(1);
    assert_eq!(changed(&dump, &[without_replicas.0]).pods.len(), 3);
    assert_eq!(changed(&dump, &[web(0).0]).pods.len(), 0);
    let dump = dump.and(scaler(2));
    assert_eq!(changed(&dump, &[web(1).0]).pods.len(), 3);
    assert_eq!(changed(&dump, &[scaler(5)]).pods.len(), 5);
}

#[test]
fn pods_that_fit_nowhere_fail_unless_a_pool_grows() {
    let found = assessed(&small(), &[web(6).cpu(3).0]);
    assert_eq!(found.verdict, LossVerdict::DoesNotSurvive);
    expect_cause(&found, "node-a1", "web", "has 2 pending pods");
    let dump = Dump::new().nodes("a1 b1", "aws", "karpenter.sh/nodepool=all");
    assert_eq!(verdict(&dump, web(6).cpu(3)), LossVerdict::Unknown);
    let found = assessed(
        &dump.and(object("karpenter.sh/v1/NodePool", "all", json!({}))),
        &[web(6).cpu(3).0],
    );
    assert_eq!((found.nodes, found.verdict), (6, LossVerdict::Survives));
}

#[test]
fn pods_that_may_not_start_are_unknown() {
    let gated = web(4).pod(json!({"schedulingGates": [{"name": "wait"}]}));
    assert_eq!(verdict(&small(), gated), LossVerdict::Unknown);
    let quota = object("v1/ResourceQuota", "shop/all", json!({"hard": {"pods": 3}}));
    let found = assessed(&small().and(quota), &[web(4).0]);
    expect_cause(&found, "node-a1", "web", "exceed the ResourceQuota");
}

#[test]
fn injected_sidecars_keep_their_requests() {
    let mut dump = small().run(web(1).cpu(1), "a1");
    let pod = dump
        .0
        .iter_mut()
        .find(|it| it["metadata"]["name"] == "web-0")
        .unwrap();
    pod["spec"]["containers"]
        .as_array_mut()
        .unwrap()
        .push(json!({"resources": {"requests": {"cpu": 1}}}));
    assert_eq!(verdict(&dump, web(1).cpu(3)), LossVerdict::Survives);
    assert_eq!(verdict(&dump, web(1).cpu(4)), LossVerdict::DoesNotSurvive);
}

#[test]
fn volumes_stay_in_their_zones_and_new_ones_get_one() {
    let etcd = || stateful("db/etcd").disks();
    let dump = Dump::new()
        .nodes("a1 a2 b1 b2", "aws", "")
        .run(etcd(), "a1 a2 b1");
    expect(
        &assessed(&dump, &[etcd().cpu(3).0]),
        &["zone-a StatefulSet db/etcd"],
    );
    let found = assessed(&dump, &[stateful("shop/ledger").disks().0]);
    let stranded = found.losses.iter().filter(|it| {
        it.stranded_claims
            .contains(&"shop/data-ledger-0".to_owned())
    });
    assert_eq!(stranded.count(), 1);
}

#[test]
fn daemon_set_uses_capacity_on_the_nodes_that_it_selects() {
    let objects = changed(
        &small(),
        &[app("apps/v1/DaemonSet", "logs/agent").in_zone_a().0],
    );
    assert_eq!(
        Vec::from_iter(objects.pods.values().map(|it| it.node.as_deref())),
        [Some("a1"), Some("a2")]
    );
}

#[test]
fn what_is_not_evaluated_is_named() {
    let dump = small().run(web(1), "a1").cloudnative_pg("a1 b1 c1", "b1");
    let database = |instances: u32| {
        let spec = json!({"instances": instances});
        object("postgresql.cnpg.io/v1/Cluster", "db/orders", spec)
    };
    for (change, words) in [
        (deployment("/web").0, "`--overlay-namespace shop`"),
        (database(1), "its operator"),
        (object("v1/Pod", "shop/bare", json!({})), "no controller"),
    ] {
        let found = assessed(&dump, &[change]);
        assert_eq!(found.verdict, LossVerdict::Unknown);
        assert!(
            found.unknowns[0].why.contains(words),
            "{:?}",
            found.unknowns
        );
    }
    let found = assessed(&dump, &[database(3), app("batch/v1/Job", "shop/migrate").0]);
    assert_eq!(found.verdict, LossVerdict::Survives);
    assert!(found.cautions.concat().contains("Job shop/migrate"));
}

#[test]
fn second_namespace_does_not_complete_a_partial_dump() {
    let mut dump = small().run(web(2), "a1 b1");
    dump.0.retain(|it| it["metadata"]["name"] != "setup");
    assert_eq!(verdict(&dump, deployment("new/api")), LossVerdict::Unknown);
}
