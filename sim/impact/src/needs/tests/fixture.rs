//! Dumps for tests, written workload by workload.

use crate::assess::assess_in;
use crate::assessor::Detail;
use crate::{Assessment, Baseline, Check, GateScope, Hit, LossOptions, LossVerdict, assess};
use quorate_kubernetes::Objects;
use quorate_placement::label;
use serde_json::{Value, json};
use std::collections::BTreeSet;

/// The zone of a node is the first letter of the last part of its name.
fn zone(node: &str) -> String {
    format!("us-east1-{}", &node.rsplit('-').next().unwrap()[..1])
}

/// Applies a JSON merge patch.
pub(crate) fn merge(into: &mut Value, patch: &Value) {
    let Some(fields) = patch.as_object() else {
        return into.clone_from(patch);
    };
    for (key, value) in fields {
        merge(&mut into[key], value);
    }
    if let Some(fields) = into.as_object_mut() {
        fields.retain(|_, it| !it.is_null());
    }
}

/// Parses labels such as `a=1,b=2`.
fn labels(text: &str) -> Value {
    let pairs = text.split(',').filter_map(|it| it.split_once('='));
    pairs.collect()
}

/// `kind` includes the API version, and `path` may include a namespace.
pub(crate) fn object(kind: &str, path: &str, spec: Value) -> Value {
    let (api_version, kind) = kind.rsplit_once('/').unwrap();
    let (namespace, name) = path.split_once('/').unwrap_or(("", path));
    let mut object = json!({"apiVersion": api_version, "kind": kind, "metadata": {"namespace": namespace, "name": name}});
    merge(&mut object, &json!({"spec": spec}));
    object
}

/// A `Mutating` or `Validating` webhook configuration without webhooks.
pub(crate) fn webhook_configuration(kind: &str, name: &str) -> Value {
    let kind = format!("admissionregistration.k8s.io/v1/{kind}WebhookConfiguration");
    object(&kind, name, Value::Null)
}

pub(crate) fn read(all: &[Value]) -> Objects {
    let mut objects = Objects::default();
    objects
        .read(&mut json!(all).to_string().as_bytes())
        .unwrap();
    objects
}

/// A controller as a chart renders it. Its container and its image are named after it.
#[derive(Clone)]
pub(crate) struct App(pub(crate) Value);

pub(crate) fn app(kind: &str, path: &str) -> App {
    let name = path.split_once('/').unwrap().1;
    let template = json!({"metadata": {"labels": {"app": name}}, "spec": {"containers": [{"name": name, "image": name}]}});
    let spec = json!({"selector": {"matchLabels": {"app": name}}, "template": template});
    App(object(kind, path, spec))
}

pub(crate) fn deployment(path: &str) -> App {
    app("apps/v1/Deployment", path)
}

pub(crate) fn stateful(path: &str) -> App {
    app("apps/v1/StatefulSet", path)
}

impl App {
    pub(crate) fn with(mut self, spec: Value) -> Self {
        merge(&mut self.0["spec"], &spec);
        self
    }

    pub(crate) fn pod(self, spec: Value) -> Self {
        self.with(json!({"template": {"spec": spec}}))
    }

    pub(crate) fn labels(self, text: &str) -> Self {
        self.with(json!({"template": {"metadata": {"labels": labels(text)}}}))
    }

    pub(crate) fn declare(self, key: &str, value: &str) -> Self {
        self.with(json!({"template": {"metadata": {"annotations": {format!("quorate.dev/{key}"): value}}}}))
    }

    pub(crate) fn cpu(mut self, cores: u32) -> Self {
        self.0["spec"]["template"]["spec"]["containers"][0]["resources"] =
            json!({"requests": {"cpu": cores}});
        self
    }

    pub(crate) fn disks(self) -> Self {
        self.with(json!({"volumeClaimTemplates": [{"metadata": {"name": "data"}}]}))
    }

    pub(crate) fn image(self, image: &str) -> Self {
        self.pod(json!({"containers": [{"name": "main", "image": image}]}))
    }

    /// Pins the app to the zone of a node.
    pub(crate) fn beside(self, node: &str) -> Self {
        self.pod(json!({"nodeSelector": {label::ZONE: zone(node)}}))
    }

    pub(crate) fn in_zone_a(self) -> Self {
        self.beside("a")
    }
}

#[derive(Clone)]
pub(crate) struct Dump(pub(crate) Vec<Value>);

/// The nodes a1, a2, b1 and c1, without a cloud.
pub(crate) fn small() -> Dump {
    Dump::new().nodes("a1 a2 b1 c1", "", "")
}

impl Dump {
    /// Creates a dump with only the objects that make it count as complete.
    pub(crate) fn new() -> Self {
        let mut class = object("storage.k8s.io/v1/StorageClass", "disk", Value::Null);
        class["volumeBindingMode"] = "WaitForFirstConsumer".into();
        class["metadata"]["annotations"] =
            labels("storageclass.kubernetes.io/is-default-class=true");
        let finished = |path| {
            let mut pod = object("v1/Pod", path, json!({}));
            pod["status"] = json!({"phase": "Succeeded"});
            pod
        };
        let hooks = |kind| webhook_configuration(kind, "none");
        Self(vec![class, hooks("Mutating"), hooks("Validating")])
            .service("default/kubernetes", "")
            .and(finished("system/setup"))
            .and(finished("default/setup"))
    }

    pub(crate) fn and(mut self, object: Value) -> Self {
        self.0.push(object);
        self
    }

    /// Adds nodes with 4 cores each.
    pub(crate) fn nodes(mut self, names: &str, cloud: &str, more_labels: &str) -> Self {
        for name in names.split(' ') {
            let spec = json!({"providerID": format!("{cloud}:///{name}")});
            let mut node = object("v1/Node", name, spec);
            let location = format!("{}={},{}={name}", label::ZONE, zone(name), label::HOSTNAME);
            node["metadata"]["labels"] = labels(&format!("{location},{more_labels}"));
            node["status"] = json!({"allocatable": {"cpu": 4, "pods": 110}, "conditions": [{"type": "Ready", "status": "True"}]});
            self.0.push(node);
        }
        self
    }

    /// Adds the app with a pod on each node. A pod may have additional labels: `a1:role=primary b1`.
    pub(crate) fn run(mut self, App(mut app): App, nodes: &str) -> Self {
        let text = |it: &Value| it.as_str().unwrap().to_owned();
        let [namespace, name] = ["namespace", "name"].map(|field| text(&app["metadata"][field]));
        let kind = text(&app["kind"]);
        let mut owner = json!({"apiVersion": app["apiVersion"], "kind": kind, "name": name, "controller": kind != "Pod"});
        let mut template = app["spec"]["template"].clone();
        if kind == "Deployment" || kind == "Rollout" {
            template["metadata"]["labels"][if kind == "Rollout" {
                "rollouts-pod-template-hash"
            } else {
                "pod-template-hash"
            }] = "5d9".into();
            let mut set = object(
                "apps/v1/ReplicaSet",
                &format!("{namespace}/{name}-5d9"),
                json!({"template": template, "selector": app["spec"]["selector"]}),
            );
            set["metadata"]["ownerReferences"] = json!([owner]);
            owner = json!({"apiVersion": "apps/v1", "kind": "ReplicaSet", "name": set["metadata"]["name"], "controller": true});
            self.0.push(set);
        }
        for (at, place) in nodes.split(' ').enumerate() {
            let (node, own) = place.split_once(':').unwrap_or((place, ""));
            let spec = json!({"nodeName": node, "priority": 0});
            let mut pod = object("v1/Pod", &format!("{namespace}/{name}-{at}"), spec);
            merge(&mut pod, &template);
            let metadata = json!({"labels": labels(own), "ownerReferences": [owner]});
            merge(&mut pod["metadata"], &metadata);
            pod["status"] = json!({"conditions": [{"type": "Ready", "status": "True"}]});
            if !node.is_empty() && app["spec"]["volumeClaimTemplates"].is_array() {
                let claim = format!("data-{name}-{at}");
                merge(&mut pod["spec"], &mount(&claim));
                self = self.disk(&format!("{namespace}/{claim}"), node);
            }
            self.0.push(pod);
        }
        app["metadata"]["uid"] = "1".into();
        if kind != "DaemonSet" {
            app["spec"]["replicas"] = nodes.split(' ').count().into();
        }
        if app["apiVersion"] == "apps/v1" || kind == "Rollout" || kind == "ReplicationController" {
            self.0.push(app);
        }
        self
    }

    pub(crate) fn volume(self, claim: &str, spec: Value) -> Self {
        let name = claim.replace('/', "-");
        let bound = json!({"volumeName": name});
        self.and(object("v1/PersistentVolume", &name, spec))
            .and(object("v1/PersistentVolumeClaim", claim, bound))
    }

    pub(crate) fn disk(self, claim: &str, node: &str) -> Self {
        let term = json!({"matchExpressions": [{"key": label::ZONE, "operator": "In", "values": [zone(node)]}]});
        self.volume(claim, json!({"accessModes": ["ReadWriteOnce"], "nodeAffinity": {"required": {"nodeSelectorTerms": [term]}}}))
    }

    pub(crate) fn service(self, path: &str, selector: &str) -> Self {
        let spec = json!({"selector": labels(selector)});
        self.and(object("v1/Service", path, spec))
    }

    pub(crate) fn headless(self, path: &str, selector: &str) -> Self {
        let spec = json!({"clusterIP": "None", "selector": labels(selector)});
        self.and(object("v1/Service", path, spec))
    }

    pub(crate) fn budget(self, path: &str, selector: &str, field: &str, pods: u32) -> Self {
        let spec = json!({"selector": {"matchLabels": labels(selector)}, field: pods});
        self.and(object("policy/v1/PodDisruptionBudget", path, spec))
    }

    /// Adds a webhook that fails closed for all pods, served by the app with this name.
    pub(crate) fn webhook(self, path: &str) -> Self {
        let (namespace, name) = path.split_once('/').unwrap();
        let mut hook = webhook_configuration("Validating", name);
        hook["webhooks"] = json!([{"name": format!("{name}.example.com"), "clientConfig": {"service": {"namespace": namespace, "name": name}},
            "rules": [{"apiGroups": [""], "apiVersions": ["v1"], "operations": ["CREATE"], "resources": ["pods"]}]}]);
        self.and(hook).service(path, &format!("app={name}"))
    }

    /// Adds the CloudNativePG Cluster `db/orders`, with the primary on the first node.
    pub(crate) fn cloudnative_pg(self, nodes: &str, operator: &str) -> Self {
        let roles = nodes.split(' ').enumerate().map(|(at, node)| {
            let role = if at == 0 { "primary" } else { "replica" };
            format!("{node}:cnpg.io/instanceRole={role}")
        });
        let cluster = app("postgresql.cnpg.io/v1/Cluster", "db/orders")
            .labels("cnpg.io/cluster=orders,cnpg.io/podRole=instance");
        let primary = "cnpg.io/cluster=orders,cnpg.io/instanceRole=primary";
        self.run(cluster.disks(), &Vec::from_iter(roles).join(" "))
            .service("db/orders-rw", primary)
            .service(
                "db/orders-ro",
                "cnpg.io/cluster=orders,cnpg.io/instanceRole=replica",
            )
            .budget("db/orders-primary", primary, "minAvailable", 1)
            .run(
                deployment("cnpg-system/operator").labels("app.kubernetes.io/name=cloudnative-pg"),
                operator,
            )
    }

    /// Adds the Strimzi Kafka `kafka/events`, with a node pool for each pod.
    pub(crate) fn kafka(mut self, brokers: &str, controllers: &str) -> Self {
        for (role, nodes) in [("broker", brokers), ("controller", controllers)] {
            for node in nodes.split(' ') {
                let path = format!("kafka/events-{role}-{node}");
                let labels = format!("strimzi.io/cluster=events,strimzi.io/{role}-role=true");
                let pool = app("core.strimzi.io/v1beta2/StrimziPodSet", &path);
                self = self.run(pool.labels(&labels).disks(), node);
            }
        }
        let (all, brokers) = ("strimzi.io/cluster=events", "strimzi.io/broker-role=true");
        self.service("kafka/events-kafka-bootstrap", brokers)
            .budget("kafka/events-kafka", all, "minAvailable", 5)
    }

    pub(crate) fn assess(&self) -> Assessment {
        self.assess_with(&LossOptions::default())
    }

    pub(crate) fn assess_with(&self, options: &LossOptions) -> Assessment {
        assess_checked(&read(&self.0), options)
    }
}

/// Assesses the objects, and checks that the shorter assessment in the trial of a patch finds the same hits.
pub(crate) fn assess_checked(objects: &Objects, options: &LossOptions) -> Assessment {
    let full = assess(objects, options);
    let short = assess_in(Detail::Hits, objects, options);
    for loss in &full.losses {
        let same = short.losses.iter().find(|it| it.name == loss.name).unwrap();
        let hits = loss.hits.iter().map(|it| Hit {
            otherwise: None,
            ..it.clone()
        });
        assert_eq!(same.hits, Vec::from_iter(hits), "{}", loss.name);
    }
    full
}

/// Whether a baseline with a node entry and a zone entry for each of these subjects accepts all findings.
pub(crate) fn accepts(subjects: &[&str], found: &Assessment) -> bool {
    let entries = subjects.iter().flat_map(|subject| {
        ["node", "zone"].map(|failure| json!({"subject": subject, "failure": failure, "recovery": "never", "reason": "known"}))
    });
    let text = json!({"version": "1", "accepted": Vec::from_iter(entries)}).to_string();
    let findings = Check::default().findings(found);
    assert!(!findings.is_empty());
    let baseline = Baseline::read(&text).unwrap();
    let baseline = baseline.with_stable_subjects(found.stable_subjects.clone(), &findings);
    let scope = GateScope {
        is_complete: true,
        has_unknowns: false,
    };
    let comparison = baseline.compare(&findings, scope);
    findings.iter().all(|it| comparison.reason(it).is_some())
}

pub(crate) fn mount(claim: &str) -> Value {
    json!({"volumes": [{"name": "data", "persistentVolumeClaim": {"claimName": claim}}]})
}

/// Asserts which subjects do not survive a required loss: `zone-a Deployment shop/web`, with `?` if unknown.
#[track_caller]
pub(crate) fn expect(found: &Assessment, expected: &[&str]) {
    let (mut all, mut causes) = (BTreeSet::new(), Vec::new());
    for loss in found.losses.iter().filter(|it| it.required) {
        let name = loss.name.replace("us-east1-", "");
        for hit in &loss.hits {
            let mark = match hit.verdict {
                LossVerdict::Survives => continue,
                LossVerdict::Unknown => "?",
                LossVerdict::DoesNotSurvive => "",
            };
            all.insert(format!("{name} {}{mark}", hit.subject));
            causes.push(&hit.cause);
        }
    }
    let expected: BTreeSet<_> = expected.iter().map(ToString::to_string).collect();
    assert_eq!(all, expected, "{causes:#?}");
}

/// Asserts the verdict of one subject after one loss.
#[track_caller]
pub(crate) fn expect_verdict(found: &Assessment, loss: &str, name: &str, verdict: LossVerdict) {
    assert_eq!(hit(found, loss, name).verdict, verdict);
}

/// Asserts the recovery time of one subject after one loss.
#[track_caller]
pub(crate) fn expect_seconds(found: &Assessment, loss: &str, name: &str, seconds: u64) {
    assert_eq!(hit(found, loss, name).back_after_seconds, Some(seconds));
}

/// Asserts that the cause for one subject after one loss contains these words.
#[track_caller]
pub(crate) fn expect_cause(found: &Assessment, loss: &str, name: &str, words: &str) {
    let cause = &hit(found, loss, name).cause;
    assert!(cause.contains(words), "{cause}");
}

#[track_caller]
pub(crate) fn hit<'a>(found: &'a Assessment, loss: &str, name: &str) -> &'a Hit {
    let mut losses = found.losses.iter();
    let loss = losses.find(|it| it.name.replace("us-east1-", "") == loss);
    let mut hits = loss.unwrap().hits.iter();
    hits.find(|it| it.subject.ends_with(name)).unwrap()
}
