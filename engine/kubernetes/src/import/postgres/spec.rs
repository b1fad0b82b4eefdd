//! The spec of a CloudNativePG Cluster, and the pods and claims that its operator creates from it (`pkg/specs/pods.go`
//! of CloudNativePG 1.30).

use quorate_placement::Labels;
use serde::Deserialize;
use serde_json::{Value, json};

const REQUIRED: &str = "requiredDuringSchedulingIgnoredDuringExecution";
const PREFERRED: &str = "preferredDuringSchedulingIgnoredDuringExecution";

/// The modeled fields.
#[derive(Deserialize, Default, PartialEq)]
#[serde(default, rename_all = "camelCase")]
pub(super) struct ClusterSpec {
    instances: Option<u32>,
    inherited_metadata: InheritedMetadata,
    resources: Value,
    affinity: Affinity,
    topology_spread_constraints: Value,
    priority_class_name: Value,
    scheduler_name: Value,
    pod_security_context: Option<Value>,
    security_context: Option<Value>,
    seccomp_profile: Option<Value>,
    storage: Storage,
    wal_storage: Option<Storage>,
    tablespaces: Vec<Tablespace>,
    postgresql: Postgresql,
    max_sync_replicas: u32,
    /// In seconds.
    pub(super) failover_delay: u32,
    #[serde(rename = "enablePDB")]
    pub(super) enable_pdb: Option<bool>,
}

#[derive(Deserialize, Default, PartialEq)]
#[serde(default)]
struct InheritedMetadata {
    labels: Labels,
    annotations: Value,
}

#[derive(Deserialize, Default, PartialEq)]
#[serde(default, rename_all = "camelCase")]
struct Affinity {
    enable_pod_anti_affinity: Option<bool>,
    pod_anti_affinity_type: String,
    topology_key: String,
    node_selector: Value,
    tolerations: Value,
    #[serde(rename = "nodeAffinity")]
    nodes: Value,
    #[serde(rename = "additionalPodAffinity")]
    extra_affinity: Value,
    #[serde(rename = "additionalPodAntiAffinity")]
    extra_anti_affinity: Value,
}

#[derive(Deserialize, Default, PartialEq)]
#[serde(default, rename_all = "camelCase")]
struct Storage {
    size: Value,
    #[serde(rename = "storageClass")]
    class: Value,
    pvc_template: Value,
}

#[derive(Deserialize, Default, PartialEq)]
#[serde(default)]
struct Tablespace {
    storage: Storage,
}

#[derive(Deserialize, Default, PartialEq)]
#[serde(default)]
struct Postgresql {
    synchronous: Option<Synchronous>,
    parameters: Value,
}

#[derive(Deserialize, Default, PartialEq)]
#[serde(default, rename_all = "camelCase")]
struct Synchronous {
    number: u32,
    data_durability: String,
}

/// What a commit waits for.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Commit {
    /// Only the primary.
    Asynchronous,
    /// The standbys that are ready. If none is ready, writes continue.
    ReadyStandbys,
    /// This many standbys. With fewer, writes stop.
    Standbys(u32),
}

impl ClusterSpec {
    pub(super) fn commit(&self) -> Commit {
        let setting = &self.postgresql.parameters["synchronous_commit"];
        let text = setting.as_str().map_or(setting.to_string(), str::to_owned);
        if ["off", "local", "false", "no", "0"].contains(&text.to_lowercase().as_str()) {
            return Commit::Asynchronous;
        }
        match self.postgresql.synchronous.as_ref() {
            Some(it) if it.number == 0 => Commit::Asynchronous,
            Some(it) if it.data_durability == "preferred" => Commit::ReadyStandbys,
            Some(it) => Commit::Standbys(it.number),
            None if self.max_sync_replicas > 0 => Commit::ReadyStandbys,
            None => Commit::Asynchronous,
        }
    }

    /// The spec of a StatefulSet that has the same pods and claims.
    pub(super) fn as_stateful_set(&self, name: &str) -> Value {
        let selector =
            json!({"matchLabels": {"cnpg.io/cluster": name, "cnpg.io/podRole": "instance"}});
        let operator_labels = [
            ("cnpg.io/cluster", name),
            ("cnpg.io/podRole", "instance"),
            ("app.kubernetes.io/name", "postgresql"),
            ("app.kubernetes.io/instance", name),
            ("app.kubernetes.io/component", "database"),
            ("app.kubernetes.io/managed-by", "cloudnative-pg"),
        ];
        let mut labels = self.inherited_metadata.labels.clone();
        labels.extend(operator_labels.map(|(key, value)| (key.to_owned(), value.to_owned())));
        let metadata =
            json!({"labels": labels, "annotations": self.inherited_metadata.annotations});
        let mut claims = vec![self.storage.claim(name)];
        let wal = self.wal_storage.as_ref();
        claims.extend(wal.map(|it| it.claim(&format!("{name}-wal"))));
        let tablespaces = (1..).zip(&self.tablespaces);
        claims.extend(tablespaces.map(|(at, it)| it.storage.claim(&format!("{name}-tbs-{at}"))));
        json!({
            "replicas": self.instances.unwrap_or(1),
            "template": {"metadata": metadata, "spec": self.pod(&selector)},
            "selector": selector,
            "volumeClaimTemplates": claims,
        })
    }

    /// The pod spec. By default, it meets the Pod Security Standard `restricted`.
    fn pod(&self, selector: &Value) -> Value {
        let default = json!({"type": "RuntimeDefault"});
        let profile = self.seccomp_profile.as_ref().unwrap_or(&default);
        let pod_defaults = json!({"runAsNonRoot": true, "seccompProfile": profile});
        let container_defaults =
            json!({"allowPrivilegeEscalation": false, "capabilities": {"drop": ["ALL"]}});
        json!({
            "containers": [{
                "name": "postgres",
                "resources": self.resources,
                "securityContext": with_defaults(self.security_context.as_ref(), container_defaults),
            }],
            "securityContext": with_defaults(self.pod_security_context.as_ref(), pod_defaults),
            "affinity": self.affinity.of_pod(selector),
            "nodeSelector": self.affinity.node_selector,
            "tolerations": self.affinity.tolerations,
            "topologySpreadConstraints": self.topology_spread_constraints,
            "priorityClassName": self.priority_class_name,
            "schedulerName": self.scheduler_name,
        })
    }
}

fn with_defaults(overrides: Option<&Value>, mut defaults: Value) -> Value {
    for (key, value) in overrides.and_then(Value::as_object).into_iter().flatten() {
        defaults[key] = value.clone();
    }
    defaults
}

impl Affinity {
    fn of_pod(&self, selector: &Value) -> Value {
        let terms = |key: &str| {
            self.extra_anti_affinity[key]
                .as_array()
                .cloned()
                .unwrap_or_default()
        };
        let (mut required, mut preferred) = (terms(REQUIRED), terms(PREFERRED));
        let key = match self.topology_key.as_str() {
            "" => "kubernetes.io/hostname",
            key => key,
        };
        let term = json!({"labelSelector": selector, "topologyKey": key});
        match self.pod_anti_affinity_type.as_str() {
            _ if self.enable_pod_anti_affinity == Some(false) => {}
            "required" => required.push(term),
            "" | "preferred" => preferred.push(json!({"weight": 100, "podAffinityTerm": term})),
            _ => {}
        }
        json!({
            "nodeAffinity": self.nodes,
            "podAffinity": self.extra_affinity,
            "podAntiAffinity": {REQUIRED: required, PREFERRED: preferred},
        })
    }
}

impl Storage {
    fn claim(&self, name: &str) -> Value {
        // Helm charts render empty values for the fields that they do not use.
        let first_set = |all: [&Value; 2]| {
            all.into_iter()
                .find(|it| !it.is_null() && **it != "")
                .cloned()
        };
        let template = &self.pvc_template;
        let size = first_set([&self.size, &template["resources"]["requests"]["storage"]]);
        let class = first_set([&self.class, &template["storageClassName"]]);
        let spec = json!({"storageClassName": class, "resources": {"requests": {"storage": size}}});
        json!({"metadata": {"name": name}, "spec": spec})
    }
}
