use super::*;
use quorate_manifest::manifest::{BudgetRule, PodAmount};
use quorate_manifest::time::Span;
use quorate_placement::{Namespaces, NodeSelector, ResourceList, TaintEffect, label};
use serde_json::{Value, json};

fn read(text: &str) -> Result<Objects, ReadError> {
    let mut objects = Objects::default();
    objects.read(&mut text.as_bytes()).map(|()| objects)
}

fn spec(spec: Value) -> PodSpec {
    let pod = pod_from_json(json!({"spec": spec}).to_string().as_bytes());
    (*pod.unwrap().spec).clone()
}

fn cpu(amount: &str) -> Value {
    json!({"resources": {"requests": {"cpu": amount}}})
}

fn sidecar(amount: &str) -> Value {
    json!({"restartPolicy": "Always", "resources": {"requests": {"cpu": amount}}})
}

#[test]
fn requests_are_the_most_that_a_pod_needs_at_any_time() {
    let limit = json!({"resources": {"limits": {"cpu": 2}}});
    let whole = json!({"requests": {"cpu": "3"}});
    let limited = json!({"limits": {"cpu": "4"}});
    for (pod, milli) in [
        (json!({"containers": [cpu("100m"), cpu("0.2")]}), 300),
        (json!({"containers": [limit]}), 2_000),
        (
            json!({"initContainers": [cpu("1"), cpu("2")], "containers": [cpu("1")]}),
            2_000,
        ),
        (
            json!({"initContainers": [sidecar("1")], "containers": [cpu("1")]}),
            2_000,
        ),
        (
            json!({"initContainers": [sidecar("1"), cpu("3")], "containers": [cpu("1")]}),
            4_000,
        ),
        (
            json!({"initContainers": [cpu("3"), sidecar("1")], "containers": [cpu("1")]}),
            3_000,
        ),
        (
            json!({"containers": [cpu("1")], "overhead": {"cpu": "250m"}}),
            1_250,
        ),
        (
            json!({"containers": [cpu("1")], "resources": whole, "overhead": {"cpu": "1"}}),
            4_000,
        ),
        (
            json!({"containers": [cpu("1")], "resources": limited}),
            1_000,
        ),
        (json!({"containers": [{}], "resources": limited}), 4_000),
    ] {
        let requests = spec(pod.clone()).template.requests;
        assert_eq!(requests.get(ResourceList::CPU), milli, "{pod}");
    }
}

#[test]
fn shrinking_container_requests_its_allocated_resources() {
    let status = json!({"containerStatuses": [{"allocatedResources": {"cpu": "2"}}]});
    let pod = json!({"spec": {"containers": [cpu("1")]}, "status": status});
    let pod = pod_from_json(pod.to_string().as_bytes()).unwrap();
    assert_eq!(pod.spec.template.requests.get(ResourceList::CPU), 2_000);
}

#[test]
fn ports_tolerations_and_nulls_are_read_as_kubernetes_does() {
    let template = spec(json!({
        "hostNetwork": true, "nodeSelector": null,
        "containers": [{"ports": [{"containerPort": 53, "protocol": "UDP", "hostIP": "0.0.0.0"}]}],
        "tolerations": [{"operator": "Exists"}, {"key": "a", "effect": "NoExecute", "tolerationSeconds": -1}],
    }))
    .template;
    assert_eq!(
        (template.host_ports[0].port, &template.host_ports[0].ip),
        (53, &None)
    );
    let [all, one] = &template.tolerations[..] else {
        panic!("{template:?}");
    };
    assert_eq!(*all, quorate_placement::Toleration::default());
    let read = (one.value.as_deref(), one.effect, one.seconds);
    assert_eq!(read, (Some(""), Some(TaintEffect::NoExecute), Some(0)));
}

#[test]
fn unsupported_scheduling_rules_are_reported() {
    for (pod, rule) in [
        (
            json!({"schedulerName": "volcano"}),
            "it uses the scheduler volcano",
        ),
        (
            json!({"schedulingGates": [{"name": "a"}]}),
            "it has scheduling gates",
        ),
        (
            json!({"resourceClaims": [{"name": "a"}]}),
            "it has resource claims",
        ),
        (
            json!({"workloadRef": {"name": "a"}}),
            "it is scheduled in a group",
        ),
        (
            json!({"runtimeClassName": "kata"}),
            "it uses the RuntimeClass kata",
        ),
        (
            json!({"tolerations": [{"operator": "Gt"}]}),
            "it has a toleration that compares numbers",
        ),
        (
            json!({"priorityClassName": "high"}),
            "its PriorityClass high is missing",
        ),
        (
            json!({"volumes": [{"persistentVolumeClaim": {"claimName": "a"}}]}),
            "its PersistentVolumeClaim a or the bound PersistentVolume is missing",
        ),
    ] {
        assert_eq!(Objects::default().resolve(&spec(pod)).unknown_rules, [rule]);
    }
    let ordinary =
        json!({"schedulerName": "default-scheduler", "runtimeClassName": "a", "priority": 0});
    assert!(spec(ordinary).unknown_rules.is_empty());
}

const CHART: &str = "
{apiVersion: scheduling.k8s.io/v1, kind: PriorityClass, metadata: {name: high}, value: 7}
---
{apiVersion: v1, kind: Namespace, metadata: {name: team, labels: {tier: db}}}
---
{apiVersion: v1, kind: PersistentVolumeClaim, metadata: {name: data}, spec: {volumeName: pv}}
---
{apiVersion: v1, kind: PersistentVolume, metadata: {name: pv, labels: {topology.kubernetes.io/zone: a}}}
---
{apiVersion: serving.knative.dev/v1, kind: Service, metadata: {name: other}, spec: 1}
---
{apiVersion: v1, kind: Secret, metadata: hunter2, data: {password: hunter2}}
---
apiVersion: batch/v1
kind: CronJob
metadata: {name: nightly}
spec:
  jobTemplate:
    spec:
      parallelism: 3
      backoffLimit: 0
      template:
        spec:
          priorityClassName: high
          volumes: [{name: data, persistentVolumeClaim: {claimName: data}}]
          affinity:
            podAffinity:
              preferredDuringSchedulingIgnoredDuringExecution:
              - {weight: 5, podAffinityTerm: {topologyKey: zone, namespaceSelector: {}}}
            podAntiAffinity:
              requiredDuringSchedulingIgnoredDuringExecution:
              - {topologyKey: zone, namespaces: [a], namespaceSelector: {matchLabels: {tier: db}}}
";

#[test]
fn template_gets_priority_namespaces_and_volumes_from_other_objects() {
    let objects = read(CHART).unwrap();
    let ((kind, name), job) = objects.controllers.first_key_value().unwrap();
    assert_eq!(format!("{kind} {name}"), "CronJob default/nightly");
    assert_eq!(
        (job.line, job.replicas, job.retry),
        (14, 3, JobRetry::Within(0))
    );
    let PodSpec {
        template,
        unknown_rules,
        ..
    } = objects.resolve(&job.pod);
    assert_eq!((template.priority, unknown_rules), (7, Vec::new()));
    assert_eq!(
        template.volume_affinity,
        [NodeSelector::label(label::ZONE, "a")]
    );
    assert_eq!(
        template.pod_affinity.preferred[0].term.namespaces,
        Namespaces::All
    );
    let named = Namespaces::Named(["a", "team"].map(str::to_owned).into());
    assert_eq!(template.pod_anti_affinity.required[0].namespaces, named);
}

#[test]
fn secrets_and_other_kinds_leave_no_trace() {
    let objects = read(CHART).unwrap();
    assert!(objects.services.is_empty());
    assert!(!format!("{objects:?}").contains("hunter2"));
    assert!(!Kind::dump_command().contains("secret"));
}

#[test]
fn error_names_its_object() {
    let text =
        "\n\n{apiVersion: v1, kind: Node, metadata: {name: a}, status: {capacity: {cpu: 2GB}}}";
    assert_eq!(
        read(text).unwrap_err().to_string(),
        "line 3: Node a: `2GB` is not a valid quantity"
    );
}

#[test]
fn start_is_observed_only_without_restarts() {
    let start = |restarts: u32| {
        let since =
            |name, time| json!({"type": name, "status": "True", "lastTransitionTime": time});
        let pod = json!({"status": {"containerStatuses": [{"restartCount": restarts}], "conditions": [
            since("PodScheduled", "2026-05-01T10:00:50Z"), since("Ready", "2026-05-01T10:01:07Z")]}});
        pod_from_json(pod.to_string().as_bytes())
            .unwrap()
            .startup_time
    };
    assert_eq!([start(0), start(1)], [Some(Span::from_secs(17)), None]);
}

#[test]
fn pools_of_managed_clusters_are_found() {
    for key in [
        "eks.amazonaws.com/nodegroup",
        "cloud.google.com/gke-nodepool",
        "kubernetes.azure.com/agentpool",
        "karpenter.sh/nodepool",
    ] {
        let text =
            format!("{{apiVersion: v1, kind: Node, metadata: {{name: a, labels: {{{key}: p}}}}}}");
        assert_eq!(read(&text).unwrap().nodes["a"].pool(), Some("p"));
    }
}

#[test]
fn webhook_rules_match_as_in_the_api_server() {
    for (operation, resource, scope, expected) in [
        ("CREATE", "pods", "*", (true, false)),
        ("'*'", "'*'", "*", (true, true)),
        ("'*'", "'*/*'", "Namespaced", (true, false)),
        ("CREATE", "pods/*", "*", (true, false)),
        ("CREATE", "pods/eviction", "*", (false, false)),
        ("UPDATE", "pods", "*", (false, false)),
    ] {
        let rule = format!(
            "{{apiGroups: [''], operations: [{operation}], resources: [{resource}], scope: '{scope}'}}"
        );
        let kind =
            "apiVersion: admissionregistration.k8s.io/v1\nkind: MutatingWebhookConfiguration";
        let objects = read(&format!("{kind}\nwebhooks: [{{rules: [{rule}]}}]")).unwrap();
        let webhook = &objects.webhooks.values().next().unwrap()[0].scope;
        assert_eq!(
            (webhook.admits_pods, webhook.admits_nodes),
            expected,
            "{rule}"
        );
        assert!(webhook.fails_closed);
    }
}

#[test]
fn percentages_of_budgets_are_rounded_up() {
    for (rule, pods, healthy) in [
        (BudgetRule::MinAvailable(PodAmount::Percent(50)), 7, 4),
        (BudgetRule::MaxUnavailable(PodAmount::Percent(10)), 3, 2),
        (BudgetRule::MaxUnavailable(PodAmount::Count(5)), 3, 0),
    ] {
        assert_eq!(rule.desired_healthy(pods), healthy);
    }
}

#[test]
fn objects_are_distinguished_from_manifests_and_scenarios() {
    let secret = "apiVersion: v1\nkind: Secret\n---\n";
    let database = "apiVersion: postgresql.cnpg.io/v1\nkind: Cluster\n";
    for objects in [
        CHART,
        secret,
        database,
        r#"{"items": [{"apiVersion": "dump.quorate.dev/v1", "kind": "DumpInfo"}]}"#,
        r#"{"apiVersion": "v1", "items": [{"ap"#,
    ] {
        assert!(are_objects(objects.as_bytes()), "{objects}");
    }
    for other in [
        "",
        "[1, 2]",
        "kind: Scenario\n",
        "apiVersion: v1\nkind: cluster\n",
        r#"{"apiVersion": "quorate.dev/v1", "kind": "Clustre"}"#,
        &format!("{secret}a: [\n---\napiVersion: claudie.io/v1beta1\nkind: InputManifest\n"),
    ] {
        assert!(!are_objects(other.as_bytes()), "{other}");
    }
}
