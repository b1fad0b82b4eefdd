mod cloud;
mod order;
mod rate_limits;
mod scope;

use super::LossVerdict::{DoesNotSurvive, Survives, Unknown};
use super::*;
use crate::needs::tests::fixture::{assess_checked, read};
use quorate_placement::label;
use serde_json::{Value, json};

/// A node of 4 cores in the zone of its first letter.
fn node(name: &str) -> Value {
    let ready = json!([{"type": "Ready", "status": "True"}]);
    json!({"apiVersion": "v1", "kind": "Node",
        "metadata": {"name": name, "labels": {label::ZONE: &name[..1]}},
        "status": {"allocatable": {"cpu": 4, "pods": 110}, "conditions": ready}})
}

/// A pod of a ReplicaSet, in its own namespace.
fn pod(app: &str, node: &str, mut spec: Value) -> Value {
    let ready = json!([{"type": "Ready", "status": "True"}]);
    let owner =
        json!({"apiVersion": "apps/v1", "kind": "ReplicaSet", "name": app, "controller": true});
    spec["nodeName"] = node.into();
    json!({"apiVersion": "v1", "kind": "Pod", "spec": spec, "status": {"conditions": ready},
        "metadata": {"name": format!("{app}-{node}"), "namespace": app, "labels": {"app": app}, "ownerReferences": [owner]}})
}

/// An object in the namespace of its own name. `kind` includes the API version.
fn object(kind: &str, name: &str, spec: Value) -> Value {
    let (api_version, kind) = kind.rsplit_once('/').unwrap();
    json!({"apiVersion": api_version, "kind": kind, "metadata": {"name": name, "namespace": name}, "spec": spec})
}

/// A pod of `web` without requests.
fn web(node: &str) -> Value {
    pod("web", node, json!({}))
}

fn cpu(cores: u32, priority: i32) -> Value {
    json!({"priority": priority, "containers": [{"resources": {"requests": {"cpu": cores}}}]})
}

fn webhooks(kind: &str, webhooks: &[Value]) -> Value {
    let kind = format!("{kind}WebhookConfiguration");
    json!({"apiVersion": "admissionregistration.k8s.io/v1", "kind": kind, "metadata": {"name": webhooks.len().to_string()}, "webhooks": webhooks})
}

/// A webhook for all pods, and its Service, which selects the pods of `gate`.
fn gate_webhook() -> [Value; 2] {
    let hook = json!({"name": "h", "clientConfig": {"service": {"namespace": "gate", "name": "gate"}},
        "rules": [{"apiGroups": [""], "operations": ["CREATE"], "resources": ["pods"]}]});
    let spec = json!({"selector": {"app": "gate"}});
    [
        webhooks("Mutating", &[hook]),
        object("v1/Service", "gate", spec),
    ]
}

fn etcd_node(name: &str) -> Value {
    let mut node = node(name);
    node["metadata"]["labels"]["node-role.kubernetes.io/etcd"] = "".into();
    node
}

fn assessed_with(all: &[Value], change: impl FnOnce(&mut LossOptions)) -> Assessment {
    let mut options = LossOptions {
        seeds: 1..=3,
        ignored: vec!["*other".to_owned()],
        ..LossOptions::default()
    };
    change(&mut options);
    assess_checked(&read(all), &options)
}

fn assessed(all: &[Value]) -> Assessment {
    assessed_with(all, |_| ())
}

/// Returns these objects with the nodes `a1`, `a2` and `b1`, and everything that makes a dump complete.
fn complete(more: &[Value]) -> Vec<Value> {
    let mut all = ["a1", "a2", "b1"].map(node).to_vec();
    all.extend([
        webhooks("Mutating", &[]),
        webhooks("Validating", &[]),
        pod("other", "b1", json!({})),
        pod("another", "b1", json!({})),
    ]);
    [&all, more].concat()
}

fn cluster(more: &[Value]) -> Assessment {
    assessed(&complete(more))
}

#[track_caller]
fn expect<'a>(
    found: &'a Assessment,
    name: &str,
    verdict: LossVerdict,
    cause: &str,
) -> &'a LossResult {
    let loss = found.losses.iter().find(|loss| loss.name == name).unwrap();
    let has_cause = loss.hits.iter().any(|hit| hit.cause.contains(cause));
    assert!(loss.verdict == verdict && has_cause, "{loss:#?}");
    loss
}

#[test]
fn pod_recovers_after_detection_taint_toleration_and_startup() {
    let found = cluster(&[web("a1")]);
    expect(&found, "node-a1", Survives, "recovers after 6m25s");
    expect(&found, "zone-a", Survives, "recovers after 6m35s");
    assert_eq!(found.verdict, Survives);
    let stays = |seconds: Value| {
        let own = json!({"tolerations": [{"operator": "Exists", "tolerationSeconds": seconds}]});
        cluster(&[pod("web", "a1", own)])
    };
    let found = stays(Value::Null);
    expect(&found, "node-a1", DoesNotSurvive, "indefinitely");
    let long = json!({"key": label::UNREACHABLE, "operator": "Exists", "effect": "NoExecute", "tolerationSeconds": 900});
    let found = cluster(&[pod("web", "a1", json!({"tolerations": [long]}))]);
    expect(&found, "node-a1", DoesNotSurvive, "16m25s, later than 10m");
}

#[test]
fn only_known_controllers_replace_a_pod() {
    for (api_version, kind, verdict, cause) in [
        (
            "apps/v1",
            "StatefulSet",
            DoesNotSurvive,
            "until the lost Node is deleted",
        ),
        (
            "example.com/v1",
            "StatefulSet",
            Unknown,
            "StatefulSet.example.com",
        ),
        ("batch/v1", "Job", Unknown, "lacks its Job"),
    ] {
        let mut db = pod("db", "a1", json!({}));
        db["metadata"]["ownerReferences"] =
            json!([{"apiVersion": api_version, "kind": kind, "controller": true}]);
        expect(&cluster(&[db]), "node-a1", verdict, cause);
    }
}

#[test]
fn volume_stays_attached_and_is_stranded_with_its_zone() {
    let spec = json!({"accessModes": ["ReadWriteOnce"]});
    let mut volume = object("v1/PersistentVolume", "pv", spec);
    volume["metadata"]["labels"] = json!({label::ZONE: "a"});
    let claim = object(
        "v1/PersistentVolumeClaim",
        "db",
        json!({"volumeName": "pv"}),
    );
    let spec = json!({"volumes": [{"persistentVolumeClaim": {"claimName": "db"}}]});
    let db = pod("db", "a1", spec);
    let found = cluster(&[volume.clone(), claim.clone(), db.clone()]);
    expect(&found, "node-a1", DoesNotSurvive, "stays attached");
    assert_eq!(
        expect(&found, "zone-a", DoesNotSurvive, "no other node").stranded_claims,
        ["db/db"]
    );
    volume["spec"]["csi"] = json!({"driver": "driver.longhorn.io"});
    let found = cluster(&[volume, claim, db]);
    expect(&found, "node-b1", Unknown, "longhorn");
}

#[test]
fn replacement_needs_capacity_or_preempts() {
    let with = |priority| {
        cluster(&[
            pod("web", "a1", cpu(3, priority)),
            pod("low", "b1", cpu(3, 0)),
        ])
    };
    let found = with(0);
    assert_eq!(
        expect(&found, "zone-a", DoesNotSurvive, "1 lacks CPU").waiting[0].pods,
        1
    );
    expect(
        &with(9),
        "zone-a",
        DoesNotSurvive,
        "low/low loses its only pod: it is preempted",
    );
}

#[test]
fn lost_zone_still_counts_for_a_spread_and_a_budget_raises_the_need() {
    let selector = json!({"matchLabels": {"app": "web"}});
    let spread = json!({"topologySpreadConstraints": [{"maxSkew": 1, "topologyKey": label::ZONE,
        "whenUnsatisfiable": "DoNotSchedule", "labelSelector": selector}]});
    let mut all = vec![pod("web", "a1", spread.clone()), pod("web", "b1", spread)];
    assert_eq!(cluster(&all).verdict, Survives);
    let spec = json!({"maxUnavailable": 0, "selector": selector});
    all.push(object("policy/v1/PodDisruptionBudget", "web", spec));
    let found = assessed_with(&complete(&all), |it| it.strict_budgets = true);
    expect(
        &found,
        "zone-a",
        DoesNotSurvive,
        "would violate its topology spread",
    );
    assert_eq!(found.blocked_drains[0].nodes, ["a1", "b1"]);
}

#[test]
fn partly_lost_zone_evicts_nothing() {
    let mut all = ["a3", "a4"].map(node).to_vec();
    for unreachable in &mut all {
        unreachable["status"]["conditions"] = json!([]);
    }
    all.push(web("a1"));
    let found = cluster(&all);
    expect(&found, "node-a1", DoesNotSurvive, "while 3 of the 4 nodes");
}

#[test]
fn lost_webhook_that_fails_closed_keeps_pods_waiting() {
    let with = |field: &str, value: Value| {
        let [mut hooks, service] = gate_webhook();
        hooks["webhooks"][0][field] = value;
        cluster(&[hooks, service, pod("gate", "a1", json!({})), web("a1")])
    };
    let closed = with("failurePolicy", "Fail".into());
    assert_eq!(
        expect(&closed, "node-a1", DoesNotSurvive, "h fails closed").lost_webhooks,
        ["webhook h"]
    );
    let open = with("failurePolicy", "Ignore".into());
    expect(&open, "node-a1", Survives, "6m25s");
    let only_web = with("objectSelector", json!({"matchLabels": {"app": "web"}}));
    expect(
        &only_web,
        "node-a1",
        Survives,
        "web/web loses its only pod and recovers after 7m05s",
    );
    for (field, value) in [
        ("namespaceSelector", json!({"matchLabels": {"a": "b"}})),
        ("matchConditions", json!([{}])),
    ] {
        expect(&with(field, value), "node-a1", Unknown, "webhook h");
    }
}

#[test]
fn what_is_not_known_never_counts_as_survived() {
    let found = cluster(&[pod("web", "a1", json!({"schedulerName": "volcano"}))]);
    expect(&found, "node-a1", Unknown, "the scheduler volcano");
    let mut all = vec![node("a1"), node("a2"), web("a1")];
    expect(&assessed(&all), "node-a1", Unknown, "one namespace");
    all.push(pod("other", "a2", json!({})));
    let found = assessed(&all);
    expect(
        &found,
        "node-a1",
        Unknown,
        "after 6m25s, but the dump lacks webhook configurations",
    );
    assert!(found.cautions[0].contains("kubectl get nodes,pods,"));
}

#[test]
fn etcd_needs_its_quorum() {
    let found = cluster(&["a3", "a4", "b2"].map(etcd_node));
    expect(&found, "zone-a", DoesNotSurvive, "etcd keeps 1 of 3");
    let steps = opening(&ImpactReport::new(&found, "dump")).about_steps;
    assert!(steps.contains("control plane nodes"));
    let failed = found.losses.iter().filter(|it| it.verdict != Survives);
    assert_eq!(failed.count(), 1);
}

#[test]
fn names_stay_text_in_every_output() {
    let found = cluster(&[pod("<b>\u{1b}\"", "a1", json!({"schedulerName": "a"}))]);
    let report = ImpactReport::new(&found, "dump");
    let page = page(&report, "1", PageUse::Web);
    for text in [
        junit(&report),
        quorate_pages::html_with_opening(&page, &opening(&report)),
        quorate_pages::markdown(&page),
    ] {
        assert!(
            !text.replace("\\<", "").contains("<b>\u{fffd}") && !text.contains('\u{1b}'),
            "{text}"
        );
    }
    let text = summary_text(&found);
    assert!(text.contains("<b>\u{fffd}") && !text.contains('\u{1b}'));
}

#[test]
fn pod_that_an_operator_may_create_uses_capacity() {
    let mut db = pod("db", "a1", cpu(3, 1));
    db["metadata"]["ownerReferences"][0]["apiVersion"] = "example.com/v1".into();
    let found = cluster(&[db, pod("web", "a2", cpu(3, 0))]);
    expect(
        &found,
        "zone-a",
        DoesNotSurvive,
        "web/web loses its only pod: no node can run",
    );
}

#[test]
fn opening_names_a_workload_once_for_its_node_and_its_zone() {
    let stays = json!({"tolerations": [{"operator": "Exists"}]});
    let found = cluster(&[pod("web", "a1", stays)]);
    let verdict = "The cluster does not survive 2 of 5 required failures.";
    assert_eq!(summary(&ImpactReport::new(&found, "dump")).verdict, verdict);
    let opening = opening(&ImpactReport::new(&found, "dump"));
    assert_eq!(opening.answers[1].figure, "Does not recover");
    assert_eq!(opening.steps.len(), 1);
}

fn summary_text(found: &Assessment) -> String {
    let width = quorate_pages::terminal::Width::Unlimited;
    quorate_pages::terminal::summary(&summary(&ImpactReport::new(found, "dump")), width)
}

#[test]
fn advice_to_add_or_spread_replicas_helps() {
    let on = |nodes: &[&str]| {
        let stays = json!({"tolerations": [{"operator": "Exists"}]});
        let pods = nodes.iter().map(|node| pod("web", node, stays.clone()));
        cluster(&Vec::from_iter(pods))
    };
    assert!(summary_text(&on(&["a1"])).contains("Add replicas"));
    assert!(summary_text(&on(&["a1", "a2"])).contains("or spread them"));
    assert_eq!(on(&["a1", "b1"]).verdict, Survives);
}

#[test]
fn advice_to_spread_the_control_plane_helps() {
    let on = |names: [&str; 3]| cluster(&names.map(etcd_node));
    assert!(summary_text(&on(["a3", "a4", "b2"])).contains("spread the control plane"));
    assert_eq!(on(["a3", "b2", "c1"]).verdict, Survives);
}
