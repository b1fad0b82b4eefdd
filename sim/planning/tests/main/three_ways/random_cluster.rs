//! Random clusters whose verdicts follow from the placement of their pods, whatever the scheduler chooses next.

use crate::kubernetes_fixtures::{controller, object, pool, selector, webhook};
use quorate_model::random::{SeededRng, shuffle};
use quorate_placement::label;
use serde_json::{Value, json};

const WORKLOADS: [&str; 5] = ["policy", "large", "web", "cart", "store"];

fn one_of<T: Copy>(rng: &mut SeededRng, of: &[T]) -> T {
    of[rng.below(of.len() as u64) as usize]
}

/// If two pools share a zone, the loss of one pool takes down only part of that zone.
pub(super) fn random_pools(rng: &mut SeededRng) -> [Value; 3] {
    [
        pool("one", "a", 1 + rng.below(4)),
        pool("two", one_of(rng, &["a", "b"]), 1 + rng.below(2)),
        pool("three", one_of(rng, &["b", "c"]), 1 + rng.below(2)),
    ]
}

/// Only `large` can run out of capacity: each node fits one of its pods.
pub(super) fn random_objects(rng: &mut SeededRng, workers: u64) -> Vec<Value> {
    let mut admitted = WORKLOADS.to_vec();
    admitted.retain(|name| *name == "web" || rng.chance(0.5));
    let mut objects = webhook(one_of(rng, &["Fail", "Fail", "Ignore"]), &admitted).to_vec();
    for name in WORKLOADS {
        let (kind, replicas, cpu) = match name {
            "policy" => {
                let kinds = ["Deployment", "Deployment", "StatefulSet", "DaemonSet"];
                (one_of(rng, &kinds), 1 + rng.below(2), "10m")
            }
            "large" => ("Deployment", workers - rng.below(3), "2500m"),
            "store" => ("StatefulSet", 1 + rng.below(5), "10m"),
            _ => ("Deployment", 1 + rng.below(4), "10m"),
        };
        let mut workload = controller(kind, name, replicas, cpu);
        if kind == "StatefulSet" {
            let needs = if name == "store" {
                one_of(rng, &["majority", "majority", "1"])
            } else {
                "1"
            };
            workload["metadata"]["annotations"] = json!({"quorate.dev/needs": needs});
        }
        if kind != "DaemonSet" {
            if name != "large" {
                add_rules(
                    rng,
                    name,
                    replicas,
                    &mut workload["spec"]["template"]["spec"],
                );
            }
            objects.extend(random_budget(rng, name, replicas));
        }
        objects.push(workload);
    }
    objects
}

/// Gives the workloads priorities. `rival` takes the nodes that `large` leaves free, so one of the two
/// preempts the other after a loss.
pub(super) fn add_priorities(rng: &mut SeededRng, workers: u64, objects: &mut Vec<Value>) {
    let large = workload_named(objects, "large")["spec"]["replicas"].as_u64();
    let free = workers - large.expect("a number");
    let mut names = WORKLOADS.to_vec();
    if free > 0 {
        objects.push(controller("Deployment", "rival", free, "2500m"));
        objects.extend(random_budget(rng, "rival", free));
        names.push("rival");
    }
    let mut values = [-5, 0, 10, 100, 1_000, 10_000];
    shuffle(&mut values, rng);
    for (name, value) in names.into_iter().zip(values) {
        workload_named(objects, name)["spec"]["template"]["spec"]["priorityClassName"] =
            name.into();
        objects.push(
            json!({"apiVersion": "scheduling.k8s.io/v1", "kind": "PriorityClass",
            "metadata": {"name": name}, "value": value}),
        );
    }
}

/// Gives local volumes to `store`, and to `cart` if it has one pod.
pub(super) fn add_volumes(objects: &mut Vec<Value>) {
    let spec =
        json!({"accessModes": ["ReadWriteOnce"], "resources": {"requests": {"storage": "1Gi"}}});
    workload_named(objects, "store")["spec"]["volumeClaimTemplates"] =
        json!([{"metadata": {"name": "data"}, "spec": spec}]);
    let cart = &mut workload_named(objects, "cart")["spec"];
    if cart["replicas"] == 1 {
        cart["template"]["spec"]["volumes"] =
            json!([{"name": "data", "persistentVolumeClaim": {"claimName": "cart"}}]);
        objects.push(object("v1", "PersistentVolumeClaim", "cart", &spec));
    }
}

fn workload_named<'a>(objects: &'a mut [Value], name: &str) -> &'a mut Value {
    let mut workloads = objects
        .iter_mut()
        .filter(|it| it["apiVersion"] == "apps/v1");
    workloads
        .find(|it| it["metadata"]["name"] == name)
        .expect("a workload")
}

fn add_rules(rng: &mut SeededRng, name: &str, replicas: u64, pod: &mut Value) {
    let key = one_of(rng, &[label::ZONE, label::HOSTNAME]);
    let is_on_worker = json!({"key": label::CONTROL_PLANE, "operator": "DoesNotExist"});
    let required = "requiredDuringSchedulingIgnoredDuringExecution";
    match rng.below(3) {
        0 => {
            pod["affinity"]["nodeAffinity"][required] =
                json!({"nodeSelectorTerms": [{"matchExpressions": [is_on_worker]}]});
            pod["topologySpreadConstraints"] = json!([{
                "topologyKey": key, "maxSkew": 1, "labelSelector": selector(name),
                "whenUnsatisfiable": one_of(rng, &["DoNotSchedule", "DoNotSchedule", "ScheduleAnyway"]),
                "nodeTaintsPolicy": one_of(rng, &["Honor", "Ignore"])}]);
        }
        1 if replicas <= 2 => {
            pod["affinity"]["podAntiAffinity"][required] =
                json!([{"topologyKey": key, "labelSelector": selector(name)}]);
        }
        _ => {}
    }
    if rng.chance(0.3) {
        pod["tolerations"] = json!([{"key": label::UNREACHABLE, "operator": "Exists",
            "effect": "NoExecute", "tolerationSeconds": one_of(rng, &[20, 120])}]);
    }
}

fn random_budget(rng: &mut SeededRng, name: &str, replicas: u64) -> Option<Value> {
    let mut spec = match rng.below(5) {
        0 => json!({"minAvailable": 1 + rng.below(replicas)}),
        1 => json!({"minAvailable": "75%"}),
        2 => json!({"maxUnavailable": 1}),
        _ => return None,
    };
    spec["selector"] = selector(name);
    Some(object("policy/v1", "PodDisruptionBudget", name, &spec))
}
