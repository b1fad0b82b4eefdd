//! Objects as Helm charts render them.

use super::*;

fn object(api_version: &str, kind: &str, name: &str, spec: &Value) -> Value {
    json!({"apiVersion": api_version, "kind": kind, "metadata": {"name": name}, "spec": spec})
}

fn deployment(name: &str, spec: &Value) -> Value {
    let pod = json!({"containers": [{"name": "c"}]});
    controller("Deployment", name, spec, &pod)
}

fn keys(manifest: &Manifest) -> Vec<String> {
    let unknowns = manifest.spec.unknowns();
    unknowns.into_iter().map(|it| it.key).collect()
}

#[test]
fn limit_ranges_rollouts_and_scalers_decide_on_the_pods() {
    let limits = json!({"limits": [{"type": "Container", "defaultRequest": {"cpu": 1}}]});
    let rollout = json!({"replicas": 10, "workloadRef": {"apiVersion": "apps/v1", "kind": "Deployment", "name": "a"}});
    let scaler = json!({"scaleTargetRef": {"name": "b"}, "minReplicaCount": 7});
    let objects = [
        object("v1", "LimitRange", "defaults", &limits),
        deployment("a", &json!({"replicas": 0})),
        object("argoproj.io/v1alpha1", "Rollout", "a", &rollout),
        deployment("b", &json!({})),
        object("keda.sh/v1alpha1", "ScaledObject", "b", &scaler),
        deployment("c", &json!({})),
    ];
    let (manifest, codes) = imported(&json!([{"name": "c", "replicas": 4}]), &objects);
    assert_eq!(codes, [""; 0]);
    let pods = ["a", "b", "c"]
        .map(|it| named(&manifest, it))
        .map(|it| (it.replicas, it.requests.cpu.0));
    assert_eq!(pods, [(10, 1_000), (7, 1_000), (4, 1_000)]);
}

#[test]
fn known_software_and_annotations_say_how_many_pods_are_needed() {
    let pod = json!({"containers": [{"name": "rabbitmq", "image": "bitnami/rabbitmq:4.1", "readinessProbe": {"initialDelaySeconds": 90}}]});
    let mut set = controller("StatefulSet", "queue", &json!({"replicas": 5}), &pod);
    let (manifest, _) = with_objects(&[set.clone()]);
    let queue = named(&manifest, "queue");
    assert_eq!(
        (queue.quorum(), queue.ready_delay().as_secs()),
        (Some(3), 90)
    );
    for (key, value, needed, unknown) in [
        ("needs", "80%", 4, 0),
        ("ephemeral", "true", 0, 0),
        ("needs", "most", 0, 1),
        ("rto", "1m", 3, 1),
        ("failover", "5m", 3, 1),
    ] {
        set["metadata"]["annotations"] = json!({format!("quorate.dev/{key}"): value});
        let (manifest, _) = with_objects(&[set.clone()]);
        let found = (
            named(&manifest, "queue").needed_pods(&[]),
            keys(&manifest).len(),
        );
        assert_eq!(found, (needed, unknown), "{key}: {value}");
    }
}

#[test]
fn shared_budget_keeps_its_name_and_counts_all_its_pods() {
    let objects = [
        deployment("stable", &json!({"replicas": 4})),
        deployment("canary", &json!({"replicas": 1})),
        object(
            "policy/v1",
            "PodDisruptionBudget",
            "all",
            &json!({"minAvailable": 2, "selector": {}}),
        ),
    ];
    let (manifest, _) = with_objects(&objects);
    for (name, min_available) in [("stable", 1), ("canary", 0)] {
        let workload = named(&manifest, name);
        assert_eq!(workload.budgets()[0].name, "default/all");
        assert_eq!(
            (workload.disruption_budget(), workload.needed_pods(&[])),
            (min_available, 1)
        );
    }
}

#[test]
fn webhook_is_a_dependency_or_is_reported_as_unknown() {
    for (field, value, is_dependency, is_unknown) in [
        ("failurePolicy", json!("Fail"), true, false),
        ("failurePolicy", json!("Ignore"), false, false),
        (
            "objectSelector",
            json!({"matchLabels": {"app": "other"}}),
            false,
            false,
        ),
        (
            "namespaceSelector",
            json!({"matchLabels": {"team": "a"}}),
            false,
            true,
        ),
        (
            "clientConfig",
            json!({"service": {"namespace": "a", "name": "b"}}),
            false,
            true,
        ),
    ] {
        let mut hook = json!({"name": "pods.example.com", "clientConfig": {"service": {"namespace": "default", "name": "policy"}},
                              "rules": [{"apiGroups": [""], "apiVersions": ["v1"], "operations": ["CREATE"], "resources": ["pods"]}]});
        hook[field] = value;
        let objects = [
            default_controller("DaemonSet", "policy"),
            object(
                "v1",
                "Service",
                "policy",
                &json!({"selector": {"app": "policy"}}),
            ),
            json!({"apiVersion": "admissionregistration.k8s.io/v1", "kind": "ValidatingWebhookConfiguration",
                   "metadata": {"name": "policy"}, "webhooks": [hook]}),
        ];
        let (manifest, _) = with_objects(&objects);
        let mut hooks = named(&manifest, "cart").webhooks().iter();
        assert_eq!(
            hooks.any(|it| named(&manifest, &it.backends[0]).is_daemon_set()),
            is_dependency,
            "{hook}"
        );
        assert_eq!(
            keys(&manifest) == ["webhook/pods.example.com"],
            is_unknown,
            "{hook}"
        );
    }
}

#[test]
fn unsimulated_pods_are_reported_unless_an_entry_describes_them() {
    let database = |name| object("example.com/v1", "Database", name, &json!({"instances": 2}));
    let mut test = object("v1", "Pod", "test", &json!({}));
    test["metadata"]["annotations"] = json!({"helm.sh/hook": "test"});
    let on_host = json!({"containers": [{"name": "c", "volumeMounts": [{"name": "v", "mountPath": "/data"}]}],
                         "volumes": [{"name": "v", "hostPath": {"path": "/srv/db"}}]});
    let objects = [
        database("a"),
        database("b"),
        database("c"),
        test,
        object("v1", "Pod", "bare", &json!({})),
        controller("Deployment", "files", &json!({}), &on_host),
    ];
    let (manifest, _) = imported(
        &json!([{"name": "b", "replicas": 2}, {"name": "c", "replicas": 3}]),
        &objects,
    );
    assert_eq!(
        keys(&manifest),
        [
            "workload/files",
            "custom-resource/Database.example.com default/a",
            "replicas/Database.example.com default/c 2 as 3",
            "pod/default/bare"
        ]
    );
}

#[test]
fn services_may_select_labels_that_pods_get_at_run_time() {
    for (selector, selects) in [
        (json!({"statefulset.kubernetes.io/pod-name": "db-2"}), true),
        (json!({"statefulset.kubernetes.io/pod-name": "db-3"}), false),
        (json!({"app": "db", "vault-active": "true"}), true),
        (json!({"app": "bd", "vault-active": "true"}), false),
    ] {
        let objects = [
            controller("StatefulSet", "db", &json!({"replicas": 3}), &json!({})),
            object("v1", "Service", "s", &json!({"selector": selector})),
        ];
        let (_, codes) = with_objects(&objects);
        assert_eq!(
            codes.contains(&"service-without-pods"),
            !selects,
            "{selector}"
        );
    }
}

#[test]
fn class_of_the_provider_with_all_workers_is_evaluated() {
    for (class, is_evaluated) in [("longhorn-aws", true), ("longhorn-htz", false)] {
        let spec = json!({"volumeClaimTemplates": [claim(Some(class))]});
        let (manifest, _) = with_objects(&[controller("StatefulSet", "db", &spec, &json!({}))]);
        assert_eq!(keys(&manifest).is_empty(), is_evaluated, "{class}");
    }
}

#[test]
fn gateway_may_have_pods_that_are_not_simulated() {
    let gateway = json!({"apiVersion": "gateway.networking.k8s.io/v1", "kind": "Gateway", "metadata": {"name": "a"}});
    let (manifest, _) = with_objects(&[gateway]);
    assert_eq!(
        keys(&manifest),
        ["custom-resource/Gateway.gateway.networking.k8s.io"]
    );
}
